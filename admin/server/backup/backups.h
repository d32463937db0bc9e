/* The backups of the running scheduler (-backup_dir, -backup_interval, -max_saved_backups). They are written one at
 * a time in libuv's pool, and the oldest ones are removed. A failure is logged and counted, and has no other
 * consequence.
 *
 * Stats: scheduler_backup_success, scheduler_backup_failed. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_BACKUPS_H
#define AURORA_ADMIN_SERVER_BACKUP_BACKUPS_H

#include "core/store/image.h"
#include "core/base/stats.h"

#include <uv.h>

struct backups;

struct backups_config {
    uv_loop_t *loop;
    const char *dir; /* created if it is missing */
    int64_t interval_ms;
    uint32_t max_saved;
    int64_t (*now_ms)(void *arg);
    void *arg;
    struct stats *stats;
};

/* Copies dir. ERR_IO with a line in err_text. Blocks on the folder (start-up only). */
int backups_new(const struct backups_config *c, struct backups **ret, struct buf *err_text);

/* Whether a backup is due: the last one is older than the interval and than the snapshot. The last one is this
 * process's last attempt, even if that failed, or the newest file. If there is none, the interval counts from
 * created_ms. One from the future is forgotten. */
bool backups_due(struct backups *b, int64_t snapshot_ms, int64_t created_ms);

enum backup_purpose {
    BACKUP_OF_SERIES,
    /* Never pruned. A process restores at most once, so its second copy replaces that of the failed attempt. */
    BACKUP_BEFORE_RESTORE,
};

/* Valid during the callback. */
struct backup_outcome {
    int err;          /* that of backup_write(), or ERR_CLOSED */
    const char *name; /* after a success */
    const char *why;  /* after a failure */
};
typedef void backup_cb(struct backup_outcome outcome, void *arg);

/* Writes the image after those that wait already, and takes a reference to it. ERR_FULL if LIMIT_BACKUP_QUEUE are
 * waiting. Otherwise cb, which may be NULL, runs later, once. */
int backups_save(struct backups *b, struct image *image, enum backup_purpose purpose, backup_cb *cb, void *arg);

/* Reads one backup back in the pool, unless that was done recently. Call it regularly. */
void backups_scrub_if_due(struct backups *b);

struct backups_health {
    const char *failure; /* why the last attempt failed, or NULL. Valid until the loop runs again. */
    const char *corrupt; /* the name of a file that could not be read back, or NULL. Valid as long. */
    bool has_written;    /* this process has added one to the series */
    bool is_overdue;     /* none has been written for much longer than the flags ask for */
    int64_t newest_ms;   /* when the newest backup was written, since the epoch; 0: unknown, or there is none */
};
/* From now on, backups are overdue whenever none has been written for this long, by the monotonic clock. */
void backups_expect_within(struct backups *b, uint64_t ms);
/* Does not touch the disk. */
struct backups_health backups_health(const struct backups *b);

/* Drops the backups that wait (ERR_CLOSED) and stops the one that is being written. Then no image is held any more, and
 * cb runs, perhaps before this returns. */
void backups_close(struct backups *b, void (*cb)(void *arg), void *arg);

#endif
