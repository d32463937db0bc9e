/* Runs the leadership state machine (leadership.h) on the event loop: collects its facts from ZooKeeper, the log and
 * the other schedulers, and executes its decisions.
 *
 * An unsafe quorum size makes the process exit, or wait for members that have not responded. Once it leads, a
 * contradiction only keeps out the scheduler that brings it (log/paxos/quorum.h).
 *
 * Without -zk_endpoints there is a single scheduler, which is elected immediately. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_STANDBY_H
#define AURORA_ADMIN_SERVER_CLUSTER_STANDBY_H

#include "admin/server/cluster/lead.h"
#include "admin/server/cluster/replica_changes.h"
#include "admin/server/config/flags.h"
#include "log/stream.h"

struct standby;

struct standby_config {
    uv_loop_t *loop;
    const struct flags *flags; /* borrowed, like all pointers here */
    const char *hostname;      /* advertised, with the port */
    uint16_t http_port;
    uint16_t https_port, thrift_port; /* 0: none */
    struct libprocess *lp;
    struct log *log;
    struct stream *stream;
    struct stats *stats;
    uint64_t seed; /* random */
    /* Nobody else leads. The log is not ours yet. */
    void (*on_elected)(void *arg);
    /* The log is replayed and ours: changes may be acknowledged. */
    void (*on_leading)(void *arg);
    /* Mesos has registered the framework, and clients are sent here. */
    void (*on_active)(void *arg);
    /* Called repeatedly while the group needs to know who reaches Mesos; see standby_master_responded(). */
    void (*probe_mesos)(void *arg);
    /* Called repeatedly in a group; see peers_features(). */
    void (*on_features)(unsigned level, void *arg);
    /* The process must end. Last callback. */
    void (*on_over)(int exit_status, const char *why, void *arg);
    void *arg;
};

/* Connects to ZooKeeper and the log's other replicas, if flags name them. After a failure, which err_text explains, the
 * standby must be closed all the same. */
int standby_new(const struct standby_config *c, struct standby **ret, struct buf *err_text);
/* Begins to follow the log and to seek leadership. A single scheduler calls on_elected() before it returns. */
void standby_start(struct standby *s);
/* The stream has replayed the log and this process is its writer (stream_config.on_ready). */
void standby_replayed(struct standby *s);
/* Whether the driver is connected and the framework's id is durable. */
void standby_set_registered(struct standby *s, bool registered);
void standby_master_responded(struct standby *s);
/* Whether responses and calls to Mesos may leave the process now. Always true before it leads, when it only responds
 * with what needs no leader. */
bool standby_may_release(const struct standby *s);
/* This process leads, and has had its lease recently enough that a request should wait for the next one. */
bool standby_accepts(const struct standby *s);
/* See replica_changes_command(). ERR_UNSUPPORTED: the log has no group. ERR_CLOSED: this process does not lead. */
int standby_change_replicas(struct standby *s, struct reconfigure_goal goal, replica_command_cb *cb, void *arg);
/* Gives up the lease. No callback runs after this call. */
void standby_stop(struct standby *s);
/* Leaves the group of the log's replicas, and then gives up the ZooKeeper session, so that another scheduler can lead.
 * After cb, log and libprocess are not used any more. */
void standby_close(struct standby *s, void (*cb)(void *arg), void *arg);
/* After the loop has ended. */
void standby_free(struct standby *s);

const struct leadership *standby_leadership(const struct standby *s);
/* NULL: a single scheduler. */
struct lead *standby_lead(const struct standby *s);
/* NULL: the only replica of the log. */
struct peers *standby_peers(const struct standby *s);

#endif
