#include "core/base/timers.h"

#include "core/base/buf.h"

#include <assert.h>
#include <stdlib.h>

/* The heap has a copy of each key, so that sifting does not read the timers, which are all over the memory. */
struct timer_entry {
    int64_t due_ms;
    uint64_t seq;
    struct timer *timer;
};

static bool before(const struct timer_entry *a, const struct timer_entry *b)
{
    return a->due_ms != b->due_ms ? a->due_ms < b->due_ms : a->seq < b->seq;
}

static void place(struct timers *ts, uint32_t at, struct timer_entry e)
{
    ts->heap[at] = e;
    e.timer->pos = at + 1;
}

/* These two put e at the free index `at`, or above or below it. */
static void sift_up(struct timers *ts, uint32_t at, struct timer_entry e)
{
    for (; at && before(&e, &ts->heap[(at - 1) / 2]); at = (at - 1) / 2) place(ts, at, ts->heap[(at - 1) / 2]);
    place(ts, at, e);
}

static void sift_down(struct timers *ts, uint32_t at, struct timer_entry e)
{
    for (;;) {
        uint32_t child = 2 * at + 1;
        if (child >= ts->n) break;
        if (child + 1 < ts->n && before(&ts->heap[child + 1], &ts->heap[child])) child++;
        if (!before(&ts->heap[child], &e)) break;
        place(ts, at, ts->heap[child]);
        at = child;
    }
    place(ts, at, e);
}

static void put_first(struct timers *ts, struct timer_entry e)
{
    ts->first_is_free = false;
    sift_down(ts, 0, e);
}

void timers_set(struct timers *ts, struct timer *t, int64_t due_ms)
{
    timers_cancel(ts, t);
    t->due_ms = due_ms;
    struct timer_entry e = { due_ms, ts->seq++, t };
    if (ts->first_is_free) {
        ts->n++;
        put_first(ts, e);
        return;
    }
    ARRAY_GROW(ts->heap, ts->n + 1, ts->cap);
    sift_up(ts, ts->n++, e);
}

void timers_cancel(struct timers *ts, struct timer *t)
{
    if (!t->pos) return;
    if (ts->first_is_free) put_first(ts, ts->heap[ts->n]);
    uint32_t at = t->pos - 1;
    assert(at < ts->n);
    assert(ts->heap[at].timer == t);
    t->pos = 0;
    struct timer_entry last = ts->heap[--ts->n];
    ts->first_is_free = at == 0 && ts->n > 0;
    if (last.timer == t || at == 0) return;
    if (before(&last, &ts->heap[(at - 1) / 2]))
        sift_up(ts, at, last);
    else
        sift_down(ts, at, last);
}

struct timer *timers_first(const struct timers *ts)
{
    if (!ts->n) return NULL;
    if (!ts->first_is_free) return ts->heap[0].timer;
    return ts->heap[ts->n > 1 && before(&ts->heap[2], &ts->heap[1]) ? 2 : 1].timer;
}

int64_t timers_next(const struct timers *ts)
{
    const struct timer *t = timers_first(ts);
    return t ? t->due_ms : INT64_MAX;
}

struct timer *timers_pop(struct timers *ts, int64_t now_ms)
{
    struct timer *t = timers_first(ts);
    if (!t || t->due_ms > now_ms) return NULL;
    timers_cancel(ts, t);
    return t;
}

void timers_release(struct timers *ts)
{
    free(ts->heap);
    *ts = (struct timers){ 0 };
}
