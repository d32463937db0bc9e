/* Carries the replicated log's messages between replicas, over libprocess.
 *
 * "log-replica(1)" receives requests and answers them; "log-network(1)" sends what was learned. Each request to a peer
 * comes from a process of its own, "__req_res__(N)". It ends with the answer, after MESSENGER_TIMEOUT_MS, or when
 * MESSENGER_REQUESTS_MAX younger requests are waiting: by then nobody needs the answer.
 *
 * Java Aurora cannot read stamps, and would store the entries of any log that reach its address. So messages for a peer
 * that reads them go to "log-stamped(1)", a process that Java Aurora does not have. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_MESSENGER_H
#define AURORA_ADMIN_SERVER_CLUSTER_MESSENGER_H

#include "log/group.h"
#include "net/libprocess.h"

#define MESSENGER_REPLICA_ID "log-replica(1)"
#define MESSENGER_TIMEOUT_MS 15000 /* as long as an extended write takes with default flags */
#define MESSENGER_REQUESTS_MAX 256

struct messenger;

struct messenger_config {
    uv_loop_t *loop;
    struct libprocess *lp; /* outlives it */
    struct log *log;       /* outlives it; sends through it from now on */
    struct stats *stats;   /* may be NULL */
    /* A peer, listed or not, has sent its report. */
    void (*on_report)(const struct upid *from, const struct replica_report *r, const struct membership *m, void *arg);
    /* Whether the member at this address is known to read stamps. NULL: none is. */
    bool (*reads_stamps)(const struct upid *to, void *arg);
    /* A peer has responded to a request. May be NULL. */
    void (*on_response)(const struct upid *from, void *arg);
    void *arg;
};

/* ERR_EXISTS: lp has these processes already. */
int messenger_new(const struct messenger_config *c, struct messenger **ret);
/* The log sends nothing from now on, and no callback runs after the call. */
void messenger_close(struct messenger *m);

/* The process id under which peers reach this replica. */
const struct upid *messenger_self(const struct messenger *m);
/* Passes peers' requests to the log. They are dropped before this call. */
void messenger_accept_requests(struct messenger *m);
/* Opens a connection to a peer, or a new one in place of an old one that may be dead. */
void messenger_connect(struct messenger *m, const struct upid *peer, bool anew);
/* Sends a report with this replica's membership. */
void messenger_report(struct messenger *m, const struct upid *to, const struct replica_report *r);

#endif
