/* The leader's changes of the log's membership: those that need no operator, and one operator's command at a time.
 * log/paxos/reconfigure.h decides; this proposes its decisions and reports the result. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_REPLICA_CHANGES_H
#define AURORA_ADMIN_SERVER_CLUSTER_REPLICA_CHANGES_H

#include "admin/server/cluster/peers.h"

/* How long each step of a command waits for replicas that are behind. */
#define REPLICA_COMMAND_WAIT_MS 10000

/* err: 0 once the change is committed; ERR_INVALID: it was rejected; ERR_TIMEOUT: replicas are still behind, and a
 * retry may succeed; ERR_CLOSED: the outcome is unknown. `why` explains an error. */
typedef void replica_command_cb(int err, const char *why, void *arg);

struct replica_changes {
    struct peers *peers; /* set by the caller; borrowed. All other fields start as zero */
    bool proposing;      /* an entry is on its way into the log */
    bool for_command;    /* that entry is a step of the command */
    uint64_t asked_ms;   /* when the replicas were last asked for their reports */

    struct reconfigure_goal goal;
    uint64_t begun_ms;      /* of the command's current step */
    replica_command_cb *cb; /* NULL: there is no command */
    void *arg;
};

/* Call this regularly, but only while this process is the log's writer and holds the lease. If it returns true, write
 * *ret to the log, and call replica_changes_committed() after that has succeeded. */
bool replica_changes_next(struct replica_changes *c, uint64_t now_ms, struct membership *ret);
void replica_changes_committed(struct replica_changes *c);

/* Begins a command. cb is called once, after this call has returned. ERR_BUSY: another command is running. */
int replica_changes_command(struct replica_changes *c, struct reconfigure_goal goal, uint64_t now_ms,
                            replica_command_cb *cb, void *arg);
/* The process no longer leads: ends a command with ERR_CLOSED. */
void replica_changes_stop(struct replica_changes *c);

#endif
