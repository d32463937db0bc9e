#include "admin/server/backup/backups.h"

#include "admin/server/backup/backup_series.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

/* Backups are read back at the rate of one a minute, and on average at most 1 MB a second. */
enum { SCRUB_PAUSE_MS = 60000, SCRUB_BYTES_PER_MS = 1000 };

struct save {
    struct save *next;
    struct image *image;
    enum backup_purpose purpose;
    backup_cb *cb;
    void *arg;
};

struct backups {
    struct backups_config c;
    char *dir;
    int64_t last_ms; /* the last attempt, or the newest file; 0: neither */
    struct save *head;
    uint32_t n;
    struct stat *success, *failed;
    char copy_name[BACKUP_NAME_BYTES]; /* of BACKUP_BEFORE_RESTORE; empty before the first. Only for the pool. */

    /* For backups_health(). */
    char *failure;
    bool has_written;
    int64_t newest_ms;
    uint64_t expected_since_ms, expected_within_ms; /* in the loop's time; 0: none is expected */

    /* For the backup that is being written, the head of the queue. */
    bool writing;
    atomic_bool cancel;
    uv_work_t work;
    uint64_t began_ns;
    int64_t began_ms;
    char name[BACKUP_NAME_BYTES];
    int err, prune_err;
    uint32_t pruned;
    struct buf why, prune_why;

    struct {
        bool is_running;
        uv_work_t work;
        uint64_t next_ms; /* in the loop's time */
        struct backup_scrub in_pool, result;
    } scrub;

    bool closing;
    void (*close_cb)(void *arg);
    void *close_arg;
};

int backups_new(const struct backups_config *c, struct backups **ret, struct buf *err_text)
{
    assert(c->max_saved > 0);
    struct buf why = { 0 };
    int err = backup_folder_open(c->dir, &why);
    if (err) buf_addf(err_text, "flag -backup_dir: %s cannot be used: %s", c->dir, buf_cstr(&why));
    buf_release(&why);
    if (err) return err;
    struct backups *b = xcalloc(1, sizeof(*b));
    b->c = *c;
    b->dir = xstrdup(c->dir);
    backup_series_remove_unfinished(c->dir);
    b->last_ms = backup_series_newest_ms(c->dir, c->now_ms(c->arg));
    b->newest_ms = b->last_ms;
    b->success = stats_int(c->stats, "scheduler_backup_success");
    b->failed = stats_int(c->stats, "scheduler_backup_failed");
    b->work.data = b->scrub.work.data = b;
    *ret = b;
    return 0;
}

bool backups_due(struct backups *b, int64_t snapshot_ms, int64_t created_ms)
{
    /* The clock was set back, so the age of the last backup is unknown. */
    if (b->last_ms > b->c.now_ms(b->c.arg)) b->last_ms = 0;

    return snapshot_ms > b->last_ms &&
           b->c.now_ms(b->c.arg) >= (b->last_ms ? b->last_ms : created_ms) + b->c.interval_ms;
}

void backups_expect_within(struct backups *b, uint64_t ms)
{
    b->expected_since_ms = uv_now(b->c.loop);
    b->expected_within_ms = ms;
}

struct backups_health backups_health(const struct backups *b)
{
    uint64_t waited_ms = uv_now(b->c.loop) - b->expected_since_ms;
    return (struct backups_health){ .failure = b->failure,
                                    .corrupt = b->scrub.result.is_corrupt ? b->scrub.result.name : NULL,
                                    .has_written = b->has_written,
                                    .is_overdue = b->expected_within_ms && waited_ms > b->expected_within_ms,
                                    .newest_ms = b->newest_ms };
}

/* ---------------- writing ---------------- */

static void write_to_series(struct backups *b)
{
    int64_t rank;
    b->err = backup_series_next(b->dir, b->began_ms, b->name, &rank, &b->why);
    if (b->err) return;
    b->err = backup_write(b->dir, b->name, b->head->image, rank, &b->cancel, &b->why);
    if (!b->err) b->err = backup_write_compressed(b->dir, b->name, &b->cancel, &b->why);

    /* Also after a failure, so that a lower -max_saved_backups frees a full disk. */
    b->prune_err = backup_series_prune(b->dir, b->c.max_saved, &b->pruned, &b->prune_why);
}

static void write_copy(struct backups *b)
{
    if (!b->copy_name[0]) backup_series_copy_name(b->dir, b->began_ms, b->copy_name);
    memcpy(b->name, b->copy_name, sizeof(b->name));
    b->err = backup_write(b->dir, b->name, b->head->image, b->began_ms, &b->cancel, &b->why);
}

static void in_pool(uv_work_t *w)
{
    struct backups *b = w->data;
    image_list(b->head->image);
    backup_series_remove_unfinished(b->dir);
    if (b->head->purpose == BACKUP_BEFORE_RESTORE)
        write_copy(b);
    else
        write_to_series(b);
}

static void write_next(struct backups *b);

static void report(struct backups *b)
{
    unsigned long long ms = (uv_hrtime() - b->began_ns) / 1000000;
    free(b->failure);
    b->failure = NULL;
    if (b->err && !b->closing) {
        b->failure = xstrdup(buf_cstr(&b->why));
        stat_add(b->failed, 1);
        logline(LOG_ERROR, "backup-failed", "file=%s/%s reason=\"%s\"", b->dir, b->name, buf_cstr(&b->why));
    } else if (!b->err) {
        b->newest_ms = b->c.now_ms(b->c.arg);
        b->expected_since_ms = uv_now(b->c.loop);
        b->has_written |= b->head->purpose == BACKUP_OF_SERIES;
        stat_add(b->success, 1);
        logline(LOG_INFO, "backup", "file=%s/%s tasks=%u ms=%llu removed=%u", b->dir, b->name, b->head->image->n, ms,
                b->pruned);
    }
    if (b->prune_err)
        logline(LOG_ERROR, "backup-not-removed", "folder=%s reason=\"%s\"", b->dir, buf_cstr(&b->prune_why));
}

/* The backup has left the queue already. */
static void end(struct backups *b, struct save *s, struct backup_outcome outcome)
{
    b->n--;
    image_unref(s->image);
    if (s->cb) s->cb(outcome, s->arg);
    free(s);
}

static void close_if_idle(struct backups *b)
{
    if (b->writing || b->scrub.is_running) return;
    void (*cb)(void *arg) = b->close_cb;
    void *arg = b->close_arg;
    buf_release(&b->why);
    buf_release(&b->prune_why);
    free(b->failure);
    free(b->dir);
    free(b);
    cb(arg);
}

static void after_pool(uv_work_t *w, int status)
{
    struct backups *b = w->data;
    assert(status == 0);
    report(b);
    struct save *s = b->head;
    b->head = s->next;
    end(b, s, (struct backup_outcome){ .err = b->err, .name = b->name, .why = buf_cstr(&b->why) });
    b->writing = false; /* only now, or a backup that the callback starts would change the outcome */
    if (b->closing)
        close_if_idle(b);
    else
        write_next(b);
}

static void write_next(struct backups *b)
{
    if (b->writing || b->closing || !b->head) return;
    b->writing = true;
    b->began_ns = uv_hrtime();
    b->last_ms = b->c.now_ms(b->c.arg);
    b->began_ms = b->last_ms;
    b->name[0] = 0;
    b->pruned = 0;
    b->prune_err = 0;
    buf_reset(&b->why);
    buf_reset(&b->prune_why);
    int rv = uv_queue_work(b->c.loop, &b->work, in_pool, after_pool);
    assert(rv == 0);
}

int backups_save(struct backups *b, struct image *image, enum backup_purpose purpose, backup_cb *cb, void *arg)
{
    assert(!b->closing);
    if (b->n == LIMIT_BACKUP_QUEUE) return ERR_FULL;
    struct save *s = xcalloc(1, sizeof(*s));
    *s = (struct save){ .image = image_ref(image), .purpose = purpose, .cb = cb, .arg = arg };
    LL_APPEND(b->head, s);
    b->n++;
    b->last_ms = b->c.now_ms(b->c.arg);
    write_next(b);
    return 0;
}

/* ---------------- reading back ---------------- */

static void scrub_in_pool(uv_work_t *w)
{
    struct backups *b = w->data;
    backup_series_scrub(b->dir, &b->scrub.in_pool, &b->cancel);
}

static void after_scrub(uv_work_t *w, int status)
{
    struct backups *b = w->data;
    assert(status == 0);
    b->scrub.is_running = false;
    if (b->scrub.in_pool.is_corrupt && !b->scrub.result.is_corrupt)
        logline(LOG_ERROR, "backup-corrupt", "file=%s/%s", b->dir, b->scrub.in_pool.name);
    b->scrub.result = b->scrub.in_pool;

    int64_t pause_ms = MIN(b->c.interval_ms, SCRUB_PAUSE_MS);
    b->scrub.next_ms = uv_now(b->c.loop) + (uint64_t)MAX(pause_ms, b->scrub.result.bytes / SCRUB_BYTES_PER_MS);
    if (b->closing) close_if_idle(b);
}

void backups_scrub_if_due(struct backups *b)
{
    assert(!b->closing);

    /* The first one waits too, because a new leader is busy. */
    if (!b->scrub.next_ms) b->scrub.next_ms = uv_now(b->c.loop) + (uint64_t)MIN(b->c.interval_ms, SCRUB_PAUSE_MS);
    if (b->scrub.is_running || b->writing || uv_now(b->c.loop) < b->scrub.next_ms) return;

    b->scrub.is_running = true;
    int rv = uv_queue_work(b->c.loop, &b->scrub.work, scrub_in_pool, after_scrub);
    assert(rv == 0);
}

/* ---------------- the end ---------------- */

void backups_close(struct backups *b, void (*cb)(void *arg), void *arg)
{
    assert(!b->closing);
    b->closing = true;
    b->close_cb = cb;
    b->close_arg = arg;
    atomic_store(&b->cancel, true);
    struct save **waiting = b->writing ? &b->head->next : &b->head;
    for (struct save *s; (s = *waiting);) {
        *waiting = s->next;
        end(b, s, (struct backup_outcome){ .err = ERR_CLOSED, .why = err_str(ERR_CLOSED) });
    }
    close_if_idle(b);
}
