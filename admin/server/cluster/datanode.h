/* A persistent znode whose data is watched, and replaced by compare-and-set. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_DATANODE_H
#define AURORA_ADMIN_SERVER_CLUSTER_DATANODE_H

#include "zk/session.h"

struct datanode;

struct datanode_config {
    struct zk_session *session; /* outlives it */
    const char *path;           /* created with its parents if missing */
    /* The data: once read, after each change, and again after each connection. Empty in a new znode. */
    void (*on_data)(struct str data, void *arg);
    /* There is no permission. Last callback. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

/* Strings are copied. */
int datanode_new(const struct datanode_config *c, struct datanode **ret);
/* Replaces the data, if it is still what on_data() reported last. cb is called once, later, with 0,
 * ERR_REFUSED (no permission), or ERR_REJECTED or ERR_CLOSED: the data has changed, or that is unknown, and it will
 * be reported again. If the call itself fails, cb is not called. ERR_CLOSED: no data has been reported in this
 * session. ERR_BUSY: a write is under way. */
int datanode_write(struct datanode *n, struct str data, void (*cb)(int err, void *arg), void *arg);
/* When the data that on_data() reported last was written, by ZooKeeper's clock. */
int64_t datanode_modified_ms(const struct datanode *n);
/* The number after the first occurrence of `key`, such as "end=", in the data; 0 if there is none. */
uint64_t datanode_number(struct str data, const char *key, int base);
/* No callback runs after the call. */
void datanode_free(struct datanode *n);

#endif
