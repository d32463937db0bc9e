#include "admin/server/backup/snapshots.h"

#include "core/base/err.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>

struct snapshots {
    struct snapshots_config c;
    struct backups *backups; /* NULL: no -backup_dir */
    struct sched *sched;     /* NULL until snapshots_start() */
    struct stream *stream;
    uv_timer_t timer;
    unsigned open; /* the timer and the backups, until they are closed */
    void (*closed)(void *arg);
    void *closed_arg;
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
    uv_timer_init(c->loop, &s->timer);
    s->timer.data = s;
    *ret = s;
    return 0;
}

static void back_up_if_due(struct snapshots *s)
{
    if (!s->backups || !backups_due(s->backups)) return;
    int err = backup_now(s, NULL, NULL);
    if (err) logline(LOG_ERROR, "backup-failed", "reason=\"%s\"", err_str(err));
}

int snapshot_now(struct snapshots *s, void (*cb)(int err, void *arg), void *arg)
{
    int err = stream_snapshot(s->stream, sched_store(s->sched), cb, arg);
    if (!err) back_up_if_due(s);
    return err;
}

int backup_now(struct snapshots *s, void (*cb)(int err, void *arg), void *arg)
{
    assert(s->backups);
    struct image *image = image_take(sched_store(s->sched), s->c.backups.now_ms(s->c.backups.arg));
    int err = backups_save(s->backups, image, cb, arg);
    image_unref(image);
    return err;
}

bool snapshots_has_backups(const struct snapshots *s)
{
    return s->backups != NULL;
}

/* ---------------- every interval ---------------- */

static void on_written(int err, void *arg)
{
    (void)arg;
    if (err && err != ERR_CLOSED) logline(LOG_WARN, "snapshot-failed", "reason=\"%s\"", err_str(err));
}

static void on_timer(uv_timer_t *t)
{
    struct snapshots *s = t->data;
    int err = snapshot_now(s, on_written, NULL);
    uv_timer_start(t, on_timer, (uint64_t)(err == ERR_BUSY ? SNAPSHOT_RETRY_MS : s->c.interval_ms), 0);
    if (err != ERR_BUSY) on_written(err, NULL);
}

void snapshots_start(struct snapshots *s, struct sched *sched, struct stream *stream)
{
    s->sched = sched;
    s->stream = stream;
    uv_timer_start(&s->timer, on_timer, (uint64_t)s->c.interval_ms, 0);
}

void snapshots_stop(struct snapshots *s)
{
    uv_timer_stop(&s->timer);
}

static void on_part_closed(void *snapshots)
{
    struct snapshots *s = snapshots;
    if (--s->open > 0) return;
    void (*closed)(void *arg) = s->closed;
    void *arg = s->closed_arg;
    free(s);
    closed(arg);
}

static void on_timer_closed(uv_handle_t *h)
{
    on_part_closed(h->data);
}

void snapshots_close(struct snapshots *s, void (*cb)(void *arg), void *arg)
{
    s->closed = cb;
    s->closed_arg = arg;
    s->open = 1 + (s->backups != NULL);
    uv_close((uv_handle_t *)&s->timer, on_timer_closed);
    if (s->backups) backups_close(s->backups, on_part_closed, s);
}
