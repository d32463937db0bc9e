/* The group's quorum record, stored as the data of the log group's znode, where it outlives all processes
 * (log/paxos/quorum.h). Mesos's replicas create the znode without data and read only its children.
 *
 * No data means that there is no record. Other data is refused: it is not ours to replace, and nobody knows what it
 * protects. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_QUORUMNODE_H
#define AURORA_ADMIN_SERVER_CLUSTER_QUORUMNODE_H

#include "log/paxos/quorum.h"
#include "zk/session.h"

struct quorumnode;

struct quorumnode_config {
    struct zk_session *session; /* outlives it */
    const char *path;           /* created with its parents if missing */
    /* The record: once read, after each change, and again after each connection. size 0: there is none. */
    void (*on_record)(const struct quorum_record *r, void *arg);
    /* The data is not a record, or there is no permission. Last callback. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

/* Strings are copied. */
int quorumnode_new(const struct quorumnode_config *c, struct quorumnode **ret);
/* Replaces the record, if it is still the one that on_record() reported last. cb is called once, later, with 0,
 * ERR_REFUSED (no permission), or ERR_REJECTED or ERR_CLOSED: the record has changed, or that is unknown, and it will
 * be reported again. If the call itself fails, cb is not called. ERR_CLOSED: no record has been reported in this
 * session. ERR_BUSY: a write is under way. */
int quorumnode_write(struct quorumnode *n, const struct quorum_record *r, void (*cb)(int err, void *arg), void *arg);
/* No callback runs after the call. */
void quorumnode_free(struct quorumnode *n);

#endif
