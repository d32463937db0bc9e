/* This replica's place in the log's group: it registers in ZooKeeper, follows who else is registered, and takes part in
 * the log once that is known to be safe.
 *
 *   registration   OBSERVING ──► JOINING ──► REGISTERED                 starts again with each ZooKeeper session
 *   role           OBSERVER ──► PARTICIPANT ──► RECORDING ──► LEADER     kept when a session is lost
 *
 * It registers once the quorum size is known to be safe, and becomes a participant once it is registered, the size is
 * still safe, and the group's record has a place for it. After a lost session it stays a member for those that
 * receive its heartbeats; the others send it no requests until it is registered again.
 *
 * To judge the quorum size the members are asked: this replica announces its quorum record, and whoever is asked
 * answers with its own (log/paxos/quorum.h).
 *
 * admin/server/cluster/members.h lists the members; admin/server/cluster/messenger.h carries the messages. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_PEERS_H
#define AURORA_ADMIN_SERVER_CLUSTER_PEERS_H

#include "admin/server/cluster/members.h"
#include "log/log.h"
#include "log/paxos/quorum.h"
#include "net/libprocess.h"

/* A participant without a vote checks this often whether it has got one, which others need to know. */
#define PEERS_VOTE_CHECK_MS 500
/* How much longer than usual a replica waits for silent members before it takes the place of another one. */
#define PEERS_CLAIM_DELAY_MS 8000

struct peers;
struct zk_session;

struct peers_config {
    uv_loop_t *loop;
    struct libprocess *lp;  /* outlives it */
    struct log *log;        /* opened; outlives it; its messages go through here from now on */
    struct zk_session *zk;  /* outlives it; NULL: peers_set() names the members */
    const char *group_path; /* -native_log_zk_group_path */
    unsigned quorum;        /* -native_log_quorum_size */
    struct stats *stats;    /* may be NULL */

    /* The members, an announcement or the group's record have changed, so peers_judge() may have too. May be NULL. */
    void (*on_changed)(void *arg);
    /* A member has responded to a request of the log. May be NULL. */
    void (*on_response)(const struct upid *from, void *arg);
    /* peers_lead() has finished. */
    void (*on_recorded)(void *arg);
    /* The group cannot be used, or not any more. Last callback. May be NULL. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

/* Strings are copied. ERR_EXISTS: lp has such a process already. ERR_INVALID: a quorum beyond LIMIT_LOG_QUORUM. */
int peers_new(const struct peers_config *c, struct peers **ret);
/* Leaves the group. No callback but cb runs after the call, and the log sends nothing from then on. */
void peers_close(struct peers *p, void (*cb)(void *arg), void *arg);

/* Names the members' process ids, with or without this replica's: without ZooKeeper, and for tests. ERR_TOO_BIG. */
int peers_set(struct peers *p, const char *const *pids, unsigned n);
/* The number of members, including this replica. */
unsigned peers_members(const struct peers *p);
/* The process id of another member; i < peers_members() - 1. */
const struct upid *peers_member(const struct peers *p, unsigned i);
/* This replica takes part in the log, and votes. */
bool peers_votes(const struct peers *p);
/* These replicas stay members while they have no znode (members_add_reached()). */
void peers_set_reached(struct peers *p, const struct reached_replica *v, unsigned n);
/* The member is unreachable, so a replica that has its place in the group no longer waits for its announcement. */
void peers_stop_waiting(struct peers *p, const struct upid *pid);
/* Whether what is known of the others allows this replica to lead with its quorum size. why (may be NULL) gets what to
 * set if not; QUORUM_WAITS without a reason: not enough is known yet. */
enum quorum_verdict peers_judge(const struct peers *p, struct buf *why);
/* This process has become the log's writer. Its replica, which has all that was acknowledged, is entered into the
 * group's record; nothing may be acknowledged before on_recorded(). Only with ZooKeeper, and once. */
void peers_lead(struct peers *p);

#endif
