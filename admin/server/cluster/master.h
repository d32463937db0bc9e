/* Finds the leading Mesos master. -mesos_master_address is either its host:port, which is looked up again before each
 * attempt, since a restarted master may have another address; or the ZooKeeper path where masters announce
 * themselves. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_MASTER_H
#define AURORA_ADMIN_SERVER_CLUSTER_MASTER_H

#include "core/base/stats.h"

#include <uv.h>

struct libprocess;
struct master;
struct upid;
struct zk_session;

struct master_config {
    uv_loop_t *loop;
    const char *address; /* host:port or zk://[user:password@]host:port,.../path; checked by settings_from_flags() */
    /* An existing session (may be NULL), used if the path is on the same servers with the same credentials; otherwise
     * a new one is made. Must outlive the master. */
    struct zk_session *session;
    const char *session_endpoints, *session_credentials; /* of that session; credentials may be NULL */
    struct libprocess *lp;                               /* for probes */
    /* The master has responded to master_probe(). after_silence: the probes before got no response. */
    void (*on_response)(bool after_silence, void *arg);
    /* The leading master's process id "master@ip:port"; NULL: there is none. While ZooKeeper is unreachable, the last
     * known master stays. */
    void (*on_master)(const char *pid, void *arg);
    void *arg;
};

/* Strings are copied. Starts the search. ERR_INVALID: the servers cannot be parsed. */
int master_new(const struct master_config *c, struct master **ret);
/* The connection to the master has broken: looks it up again, unless master_found() comes first. */
void master_lost(struct master *m);
void master_found(struct master *m);
/* What on_master() got last; NULL before. */
const char *master_pid(const struct master *m);
/* The masters that ZooKeeper has listed last, or the one at host:port; NULL after them. */
const struct upid *master_registered(const struct master *m, unsigned index);
/* Whether ZooKeeper names the masters. */
bool master_is_elected(const struct master *m);
/* See mesos/master_probe.h. */
void master_probe(struct master *m);
/* No callback runs after the call. */
void master_close(struct master *m);

#endif
