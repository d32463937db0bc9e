#include "admin/server/backup/snapshots.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "net/handles.h"

#include <assert.h>
#include <stdlib.h>

/* How often the ages are checked. The first check waits as long, so that a new leader serves clients first. */
#define CHECK_INTERVAL_MS 500
/* Replaying a byte of the log costs about as much as loading a byte of the state. This ratio of the two therefore
 * bounds the time of a start, and also the share of the work that snapshots take. */
#define LOG_PER_STATE_PERCENT 150
/* A volume must hold two snapshots and the log between them, in pages that may be half empty. */
#define CAPACITY_SHARES 4
/* A backup waits for its interval, and then for a snapshot. It is overdue this long after both have passed. */
#define OVERDUE_MARGIN_MS 600000

struct snapshots {
    struct snapshots_config c;
    struct backups *backups; /* NULL: no -backup_dir */
    struct sched *sched;     /* NULL until snapshots_start() */
    struct stream *stream;
    uv_timer_t *timer;
    bool writing;          /* a snapshot that was due is in progress */
    int64_t started_ms;    /* when this process became the leader, or the clock was set back before that */
    int64_t attempt_ms;    /* when it last began a snapshot that was due */
    uint64_t failed_bytes; /* the log's growth when that failed; 0 after a success */
    int last_err;          /* of the last snapshot that was due */
    int64_t newest_ms;     /* the time of the log's newest snapshot when that one ended */
};

int snapshots_new(const struct snapshots_config *c, struct snapshots **ret, struct buf *err_text)
{
    struct backups *backups = NULL;
    int err = c->backups.dir ? backups_new(&c->backups, &backups, err_text) : 0;
    if (err) return err;
    if (!backups) logline(LOG_WARN, "no-backups", "reason=\"flag -backup_dir is not set\"");
    struct snapshots *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    s->backups = backups;
    s->timer = loop_timer_new(c->loop, s);
    *ret = s;
    return 0;
}

static int64_t now_ms(const struct snapshots *s)
{
    return s->c.backups.now_ms(s->c.backups.arg);
}

/* A time in the future comes from a wrong clock, and must not suspend snapshots until then. */
static int64_t plausible_ms(const struct snapshots *s, int64_t ms)
{
    return ms > now_ms(s) ? s->started_ms : ms;
}

static void back_up_if_due(struct snapshots *s, int64_t snapshot_ms)
{
    if (!s->backups || !backups_due(s->backups, snapshot_ms, plausible_ms(s, stream_growth(s->stream).created_ms)))
        return;
    int err = backup_now(s, BACKUP_OF_SERIES, NULL, NULL);
    if (err) logline(LOG_ERROR, "backup-failed", "reason=\"%s\"", err_str(err));
}

int snapshot_now(struct snapshots *s, void (*cb)(int err, void *arg), void *arg)
{
    int err = stream_snapshot(s->stream, sched_store(s->sched), cb, arg);
    if (!err) back_up_if_due(s, now_ms(s));
    return err;
}

int backup_now(struct snapshots *s, enum backup_purpose purpose, backup_cb *cb, void *arg)
{
    assert(s->backups);
    struct image *image = image_open_all(sched_store(s->sched), now_ms(s));
    int err = backups_save(s->backups, image, purpose, cb, arg);
    image_unref(image);
    return err;
}

bool snapshots_has_backups(const struct snapshots *s)
{
    return s->backups != NULL;
}

struct backups_health snapshots_backups_health(const struct snapshots *s)
{
    if (!s->backups) return (struct backups_health){ 0 };
    return backups_health(s->backups);
}

int snapshots_last_error(const struct snapshots *s)
{
    if (!s->last_err) return 0;

    /* A snapshot that an operator has requested has succeeded since. */
    if (stream_growth(s->stream).snapshot_ms != s->newest_ms) return 0;
    return s->last_err;
}

/* ---------------- when due ---------------- */

static bool is_due_by_size(const struct snapshots *s)
{
    struct stream_growth g = stream_growth(s->stream);
    uint64_t limit = (uint64_t)store_bytes(sched_store(s->sched)) * LOG_PER_STATE_PERCENT / 100;
    if (limit < s->c.min_bytes) limit = s->c.min_bytes;
    if (limit > g.capacity / CAPACITY_SHARES) limit = g.capacity / CAPACITY_SHARES;
    return g.plain_bytes > s->failed_bytes + limit;
}

static bool is_due_by_age(const struct snapshots *s)
{
    struct stream_growth g = stream_growth(s->stream);
    int64_t last_ms = plausible_ms(s, g.snapshot_ms ? g.snapshot_ms : g.created_ms), now = now_ms(s);
    return now - last_ms >= s->c.interval_ms && llabs(now - s->attempt_ms) >= s->c.interval_ms;
}

/* ERR_CLOSED comes from stream_close(), when `arg` may have been freed. */
static void on_written(int err, void *arg)
{
    if (err == ERR_CLOSED) return;
    struct snapshots *s = arg;
    s->writing = false;
    s->last_err = err;
    s->newest_ms = stream_growth(s->stream).snapshot_ms;
    s->failed_bytes = err ? stream_growth(s->stream).plain_bytes : 0;
    if (err) logline(LOG_WARN, "snapshot-failed", "reason=\"%s\"", err_str(err));
}

/* If a snapshot that an operator has requested is in progress, the next check tries again. */
static void on_check(uv_timer_t *t)
{
    struct snapshots *s = t->data;
    if (s->started_ms > now_ms(s)) s->started_ms = now_ms(s);
    bool repairs = stream_growth(s->stream).needs_snapshot && !s->failed_bytes;
    if (!s->writing && (is_due_by_size(s) || is_due_by_age(s) || repairs)) {
        s->writing = snapshot_now(s, on_written, s) == 0;
        if (s->writing) s->attempt_ms = now_ms(s);
    }
    back_up_if_due(s, plausible_ms(s, stream_growth(s->stream).snapshot_ms));
    if (s->backups) backups_scrub_if_due(s->backups);
}

static void check_after(struct snapshots *s, uint64_t ms)
{
    uint64_t period = s->c.interval_ms < CHECK_INTERVAL_MS ? (uint64_t)s->c.interval_ms : CHECK_INTERVAL_MS;
    uv_timer_start(s->timer, on_check, ms < period ? ms : period, period);
}

/* A busy log can fill a small volume between two checks. */
static void on_growth(void *arg)
{
    struct snapshots *s = arg;
    if (!s->writing && is_due_by_size(s)) check_after(s, 0);
}

void snapshots_start(struct snapshots *s, struct sched *sched, struct stream *stream)
{
    s->sched = sched;
    s->stream = stream;
    s->started_ms = now_ms(s);
    uint64_t intervals_ms = (uint64_t)s->c.interval_ms + (uint64_t)s->c.backups.interval_ms;
    if (s->backups) backups_expect_within(s->backups, intervals_ms + OVERDUE_MARGIN_MS);
    stream_watch_growth(stream, on_growth, s);
    check_after(s, CHECK_INTERVAL_MS);
}

void snapshots_stop(struct snapshots *s)
{
    if (uv_is_active((uv_handle_t *)s->timer)) stream_watch_growth(s->stream, NULL, NULL);
    uv_timer_stop(s->timer);
}

void snapshots_close(struct snapshots *s)
{
    loop_handle_free(s->timer);
    if (s->backups)
        backups_close(s->backups, free, s);
    else
        free(s);
}
