#include "log/deflation.h"

#include "log/entry/deflate.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* Unless an entry shrinks to this fraction, inflating it costs each reader more than the smaller write saves. */
#define MIN_FACTOR 4
/* After each failure in a row, twice as many entries are not tried, up to this number. */
#define MAX_SKIPPED 64

struct attempt {
    uv_work_t work;
    struct deflation *deflation; /* NULL: closed */
    struct buf plain, deflated;
    bool owns_plain;
    bool has_shrunk;
};

struct deflation {
    uv_timer_t deadline;
    struct attempt *attempt; /* in the pool; NULL: none */
    deflation_cb cb;
    void *arg;
    unsigned backoff, n_to_skip;
    size_t failed_bytes; /* the largest entry among the failures in a row */
    bool is_awaited;
};

struct deflation *deflation_new(uv_loop_t *loop, deflation_cb cb, void *arg)
{
    struct deflation *d = xcalloc(1, sizeof(*d));
    uv_timer_init(loop, &d->deadline);
    d->deadline.data = d;
    d->cb = cb;
    d->arg = arg;
    return d;
}

static void stop_waiting(struct deflation *d)
{
    d->is_awaited = false;
    uv_timer_stop(&d->deadline);
}

static void on_deadline(uv_timer_t *timer)
{
    struct deflation *d = timer->data;
    stop_waiting(d);
    d->cb(NULL, d->arg);
}

static void deflate_in_pool(uv_work_t *work)
{
    struct attempt *a = work->data;
    int err = deflated_entry_make(&a->plain, &a->deflated);
    a->has_shrunk = !err && a->deflated.len <= a->plain.len / MIN_FACTOR;
}

static unsigned next_backoff(unsigned backoff)
{
    if (!backoff) return 1;
    return backoff < MAX_SKIPPED ? 2 * backoff : MAX_SKIPPED;
}

static void report(struct deflation *d, struct attempt *a)
{
    d->attempt = NULL;
    d->n_to_skip = d->backoff = a->has_shrunk ? 0 : next_backoff(d->backoff);
    d->failed_bytes = a->has_shrunk ? 0 : MAX(d->failed_bytes, a->plain.len);
    if (!d->is_awaited) return;

    stop_waiting(d);
    d->cb(a->has_shrunk ? &a->deflated : NULL, d->arg);
    if (a->has_shrunk) a->deflated = (struct buf){ 0 };
}

static void after_deflating(uv_work_t *work, int status)
{
    struct attempt *a = work->data;
    assert(status == 0);
    if (a->deflation) report(a->deflation, a);
    if (a->owns_plain) buf_release(&a->plain);
    buf_release(&a->deflated);
    free(a);
}

bool deflation_start(struct deflation *d, const struct buf *entry)
{
    assert(!d->is_awaited);
    if (entry->len < DEFLATION_MIN_BYTES) return false;

    /* The pool has not even finished an attempt whose time was up. */
    if (d->attempt) return false;

    /* Entries that do not shrink come in long series. A much larger one has more room for repetition. */
    if (d->n_to_skip && entry->len / 2 <= d->failed_bytes) {
        d->n_to_skip--;
        return false;
    }

    struct attempt *a = d->attempt = xcalloc(1, sizeof(*a));
    a->work.data = a;
    a->deflation = d;
    a->plain = *entry;
    d->is_awaited = true;
    uv_timer_start(&d->deadline, on_deadline, DEFLATION_WAIT_MS, 0);
    int rc = uv_queue_work(d->deadline.loop, &a->work, deflate_in_pool, after_deflating);
    assert(rc == 0);
    return true;
}

bool deflation_is_awaited(const struct deflation *d)
{
    return d->is_awaited;
}

void deflation_release_entry(struct deflation *d, struct buf *entry)
{
    if (!d->attempt || d->attempt->plain.data != entry->data) {
        buf_release(entry);
        return;
    }
    stop_waiting(d);
    d->attempt->owns_plain = true;
    *entry = (struct buf){ 0 };
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void deflation_close(struct deflation *d)
{
    assert(!d->attempt || d->attempt->owns_plain);
    if (d->attempt) d->attempt->deflation = NULL;
    uv_close((uv_handle_t *)&d->deadline, on_closed);
}
