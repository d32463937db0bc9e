/* Writes the scheduler's whole state: into the log when the last snapshot is -dlog_snapshot_interval old or the log has
 * outgrown the state, into a backup when one is due, and both by RPC. Age and size come from the log and the backup
 * files, so they carry over from leader to leader. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_SNAPSHOTS_H
#define AURORA_ADMIN_SERVER_BACKUP_SNAPSHOTS_H

#include "admin/server/backup/backups.h"
#include "core/sched/sched.h"
#include "log/stream.h"

struct snapshots;

struct snapshots_config {
    uv_loop_t *loop;
    int64_t interval_ms;
    uint64_t min_bytes;            /* -dlog_snapshot_min_size */
    struct backups_config backups; /* without a dir there are no backups */
};

/* Opens the folder of backups, which blocks (start-up only). ERR_IO with a line in err_text. */
int snapshots_new(const struct snapshots_config *c, struct snapshots **ret, struct buf *err_text);
/* Begins to write what is due: this process leads, and writes to the stream. */
void snapshots_start(struct snapshots *s, struct sched *sched, struct stream *stream);
/* Writes no more by itself. */
void snapshots_stop(struct snapshots *s);
/* Drops backups that wait to be written. s frees itself once no backup is being written. */
void snapshots_close(struct snapshots *s);

/* Both after snapshots_start() only. cb runs later, once, with 0 or an error. ERR_BUSY: a command is half done, or a
 * snapshot is being written; try again in SNAPSHOT_RETRY_MS. Other errors are final. */
#define SNAPSHOT_RETRY_MS 100
int snapshot_now(struct snapshots *s, void (*cb)(int err, void *arg), void *arg);
int backup_now(struct snapshots *s, enum backup_purpose purpose, backup_cb *cb, void *arg);
bool snapshots_has_backups(const struct snapshots *s);
/* All zero without -backup_dir. Only a leader's backups fail or are overdue. */
struct backups_health snapshots_backups_health(const struct snapshots *s);
/* The error of the last snapshot that was due; 0 once any snapshot has succeeded. */
int snapshots_last_error(const struct snapshots *s);

#endif
