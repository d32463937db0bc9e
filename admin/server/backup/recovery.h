/* Serves the RPC methods on snapshots and backups: snapshot, performBackup, commitRecovery, and those of staged.h.
 * Their calls run one after the other, in order of arrival, on the loop or in libuv's pool; the scheduler goes on
 * meanwhile.
 *
 * commitRecovery first copies the present state to a file. If that fails, nothing is restored.
 *
 * commitRecovery ends this process. From the moment at which the loaded backup goes to the log the scheduler must not
 * be stepped any more (recovery_is_restoring), or what this process still knows of the old state could follow the
 * restored one into the log. The answer leaves once the restored state is durable and the log before it is truncated;
 * the next leader starts with that state. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_RECOVERY_H
#define AURORA_ADMIN_SERVER_BACKUP_RECOVERY_H

#include "admin/server/backup/snapshots.h"
#include "admin/api/rpc/calls.h"
#include "admin/server/cluster/standby.h"

struct recovery;

struct recovery_config {
    uv_loop_t *loop;
    const char *dir; /* -backup_dir or NULL */
    struct str hostname;
    struct sched *sched;
    struct stream *stream;
    struct snapshots *snapshots;
    struct standby *standby;
    /* False: the scheduler takes no commands now, and *why says so to the client. */
    bool (*accepts)(const char **why, void *arg);
    /* The backup is restored and its call answered: the process has to end. */
    void (*on_restored)(void *arg);
    void *arg;
};

struct recovery *recovery_new(const struct recovery_config *c);
bool recovery_serves(const struct method *m);
/* Answers the call of one of these methods. */
void recovery_call(struct recovery *r, struct rpc_call *call);
bool recovery_is_restoring(const struct recovery *r);
/* A restore is copying the present state, or has copied it. A change that is accepted now would be in neither. */
bool recovery_bars_changes(const struct recovery *r);
/* Begins no further call. */
void recovery_stop(struct recovery *r);
/* After the loop has ended; calls that wait are forgotten. NULL is allowed. */
void recovery_free(struct recovery *r);

#endif
