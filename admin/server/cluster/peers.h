/* This replica in the log's group: it registers in ZooKeeper, exchanges reports with the other replicas, and takes part
 * in the log once its flags and its directory agree with them (log/paxos/quorum.h).
 *
 *   registration   OBSERVING ──► JOINING ──► REGISTERED                 starts again with each ZooKeeper session
 *   role           OBSERVER ──► PARTICIPANT ──► RECORDING ──► LEADER     kept when a session is lost
 *
 * ZooKeeper says where replicas are; who votes is in the log (log/group.h). A replica that has lost its session stays a
 * member for those that receive its reports. peers_internal.h shows the parts. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_PEERS_H
#define AURORA_ADMIN_SERVER_CLUSTER_PEERS_H

#include "admin/server/cluster/members.h"
#include "log/group.h"
#include "net/libprocess.h"

/* A removed replica runs this much longer, so that a leader can respond to the command that removed it. */
#define PEERS_REMOVED_MS 1000

struct peers;
struct zk_session;

struct peers_config {
    uv_loop_t *loop;
    struct libprocess *lp;  /* outlives it */
    struct log *log;        /* opened; outlives it; its messages go through here from now on */
    struct zk_session *zk;  /* outlives it; NULL: peers_set() names the members */
    const char *group_path; /* -native_log_zk_group_path */
    const char *cluster;    /* -cluster_name; may be NULL */
    unsigned quorum;        /* -native_log_quorum_size */
    const char *host;       /* advertised, with `port`; NULL: this replica has no name */
    uint16_t port;
    const char *directory; /* of the log; may be NULL if `host` is */
    struct stats *stats;   /* may be NULL */

    /* The members, the membership or the group's record have changed, so peers_judge() may have too. May be NULL. */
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
/* The number of listed members, including this replica. */
unsigned peers_members(const struct peers *p);
/* The process id of another one; i < peers_members() - 1. */
const struct upid *peers_member(const struct peers *p, unsigned i);
/* The last known address of a replica, which may be this one. NULL: there is none. */
const struct upid *peers_address_of(const struct peers *p, uint64_t replica);
/* HOST:PORT of the scheduler with this process id, or "". */
const char *peers_name_of(const struct peers *p, const char *pid);
/* Whether a message from this address belongs to this group: by its log, or else by the sender's registration. */
bool peers_hears(const struct peers *p, const struct upid *from, struct stamp stamp);
/* A member may have missed messages: the log sends its requests again. */
void peers_resend(struct peers *p);
/* The member is unreachable, so a replica that has its place in the group no longer waits for its report. */
void peers_stop_waiting(struct peers *p, const struct upid *pid);

/* This replica takes part in the log, and its votes count. */
bool peers_votes(const struct peers *p);
/* Whether this replica may lead. why (may be NULL) gets what to do if not; QUORUM_WAITS without a reason: not enough is
 * known yet. */
enum quorum_verdict peers_judge(const struct peers *p, struct buf *why);
/* The membership and what its replicas have reported. *ret borrows from p and its log. */
void peers_call_roll(const struct peers *p, struct roll_call *ret);
/* Asks all members to report now. probes_disks: they and this replica also write to their disks. */
void peers_ask_for_reports(struct peers *p, bool probes_disks);
/* The name of a scheduler that runs in this group's path with another log, so that an operator must choose one. NULL:
 * there is none. Valid until the loop runs again. */
/* The level of core/base/group_features.h that every scheduler which could lead supports. */
unsigned peers_features(const struct peers *p);

/* This process has become the log's writer. Its replica, which has all that was acknowledged, is entered into the
 * group's record; nothing may be acknowledged before on_recorded(). Only with ZooKeeper, and once. */
void peers_lead(struct peers *p);
/* This process is the writer and holds the lease: the group's record is made to show
 * that membership, whatever has happened to the record. */
void peers_confirm_lead(struct peers *p);

#endif
