#include "admin/api/events/events.h"

#include "admin/api/events/digest.h"
#include "core/base/text.h"

#include <assert.h>
#include <stdlib.h>

enum { FETCHED_AHEAD = 4 }; /* the oldest events have long left the CPU cache when they are dropped */

/* Events of groups that are not durable yet, or of the large transaction. */
struct queue {
    struct queued {
        struct event *event;
        uint64_t group;
    } * v;
    size_t at, n, cap; /* [at, n) */
};

/* Log entries that are durable, the oldest first. */
struct entries {
    struct entry_written {
        uint64_t group, position; /* its last group */
    } * v;
    uint32_t at, n, cap; /* [at, n) */
};

struct events {
    struct event **ring; /* the oldest is at `first` */
    uint32_t max, first, n;
    size_t bytes, max_bytes;
    struct event_id newest;
    struct event_id lost; /* the newest id up to which events may be missing */
    struct queue appended, prepared;
    struct entries written;
    struct digest *digest;
    void (*on_news)(void *arg);
    void *arg;
    void (*on_published)(void *arg);
    void *published_arg;
};

/* ---------------- ids ---------------- */

void event_id_write(struct event_id id, struct buf *out)
{
    text_i64(out, (int64_t)id.position);
    buf_addc(out, '.');
    text_i64(out, id.index);
}

bool event_id_parse(struct str text, struct event_id *ret)
{
    int64_t position, index;
    if (!text.n || !text_parse_i64(str_cut(&text, '.'), &position) || !text_parse_i64(text, &index)) return false;
    if (position < 0 || index < 0 || index > UINT32_MAX) return false;
    *ret = (struct event_id){ (uint64_t)position, (uint32_t)index };
    return true;
}

/* ---------------- the ring ---------------- */

struct events *events_new(uint32_t max, size_t max_bytes)
{
    struct events *e = xcalloc(1, sizeof(*e));
    e->ring = xcalloc(max, sizeof(struct event *));
    e->max = max;
    e->max_bytes = max_bytes;
    e->digest = digest_new();
    return e;
}

void events_on_published(struct events *e, void (*on_published)(void *arg), void *arg)
{
    e->on_published = on_published;
    e->published_arg = arg;
}

void events_listen(struct events *e, void (*on_news)(void *arg), void *arg)
{
    e->on_news = on_news;
    e->arg = arg;
}

static void tell(struct events *e)
{
    if (e->on_news) e->on_news(e->arg);
}

static void queue_release(struct queue *q)
{
    for (; q->at < q->n; q->at++) free(q->v[q->at].event);
    free(q->v);
    *q = (struct queue){ 0 };
}

void events_free(struct events *e)
{
    if (!e) return;
    for (uint32_t i = 0; i < e->n; i++) free(e->ring[(e->first + i) % e->max]);
    queue_release(&e->appended);
    queue_release(&e->prepared);
    free(e->written.v);
    digest_free(e->digest);
    free(e->ring);
    free(e);
}

static size_t size_of(const struct event *ev)
{
    return sizeof(*ev) + ev->data.n + ev->subject.n;
}

static void drop_oldest(struct events *e)
{
    struct event *ev = e->ring[e->first];
    if (event_id_cmp(ev->id, e->lost) > 0) e->lost = ev->id;
    e->bytes -= size_of(ev);
    e->first = (e->first + 1) % e->max;
    e->n--;
    free(ev);
    __builtin_prefetch(e->ring[(e->first + FETCHED_AHEAD) % e->max]);
}

static void publish(struct events *e, struct event *ev, uint64_t position)
{
    assert(position >= e->newest.position);
    ev->id = (struct event_id){ position, position == e->newest.position ? e->newest.index + 1 : 1 };
    e->newest = ev->id;
    digest_add(e->digest, ev);
    if (e->n == e->max) drop_oldest(e);
    e->ring[(e->first + e->n++) % e->max] = ev;
    e->bytes += size_of(ev);
    while (e->bytes > e->max_bytes) drop_oldest(e);
}

/* ---------------- from other schedulers, and from earlier times ---------------- */

struct replay {
    struct events *events;
    uint64_t position;
};

static void publish_replayed(struct event *ev, void *arg)
{
    const struct replay *r = arg;
    publish(r->events, ev, r->position);
}

void events_replay(struct events *e, const struct api_op *op, uint64_t position, int64_t now_ms)
{
    event_each(op, now_ms, publish_replayed, &(struct replay){ e, position });
    tell(e);
}

void events_break(struct events *e, uint64_t position)
{
    assert(position >= e->newest.position);
    e->newest = e->lost = (struct event_id){ position, 0 };
    tell(e);
}

/* ---------------- from this scheduler ---------------- */

/* Moves the rest to the front once that is the smaller half. */
static void compact(struct queue *q)
{
    if (q->at < q->n - q->at) return;
    q->n -= q->at;
    if (q->n) memmove(q->v, q->v + q->at, q->n * sizeof(*q->v));
    q->at = 0;
}

static void enqueue(struct queue *q, struct event *ev, uint64_t group)
{
    if (q->n == q->cap) compact(q);
    ARRAY_GROW(q->v, q->n + 1, q->cap);
    q->v[q->n++] = (struct queued){ ev, group };
}

struct append {
    struct queue *queue;
    uint64_t group;
};

static void append_one(struct event *ev, void *arg)
{
    const struct append *a = arg;
    enqueue(a->queue, ev, a->group);
}

void events_append(struct events *e, const struct api_op *ops, uint32_t n, uint64_t group, int64_t now_ms)
{
    struct append a = { &e->appended, group };
    for (uint32_t i = 0; i < n; i++) event_each(&ops[i], now_ms, append_one, &a);
}

void events_prepare(struct events *e, const struct api_op *op, int64_t now_ms)
{
    event_each(op, now_ms, append_one, &(struct append){ &e->prepared, 0 });
}

void events_commit(struct events *e, uint64_t group)
{
    struct queue *q = &e->prepared;
    for (; q->at < q->n; q->at++) enqueue(&e->appended, q->v[q->at].event, group);
    queue_release(q);
}

void events_drop_prepared(struct events *e)
{
    queue_release(&e->prepared);
}

void events_written(struct events *e, uint64_t group, uint64_t position)
{
    struct entries *w = &e->written;
    if (w->at == w->n) w->at = w->n = 0;
    ARRAY_GROW(w->v, w->n + 1, w->cap);
    w->v[w->n++] = (struct entry_written){ group, position };
    tell(e);
}

bool events_publish(struct events *e, uint32_t max)
{
    struct queue *q = &e->appended;
    struct entries *w = &e->written;
    while (w->at < w->n && max) {
        const struct entry_written *entry = &w->v[w->at];
        for (; max && q->at < q->n && q->v[q->at].group <= entry->group; max--)
            publish(e, q->v[q->at++].event, entry->position);
        if (max) w->at++;
    }
    if (e->on_published) e->on_published(e->published_arg);
    return w->at < w->n;
}

/* ---------------- reading ---------------- */

struct digest *events_digest(const struct events *e)
{
    return e->digest;
}

struct event_id events_newest(const struct events *e)
{
    return e->newest;
}

bool events_reach(const struct events *e, struct event_id id)
{
    return event_id_cmp(id, e->lost) >= 0;
}

uint32_t events_count(const struct events *e)
{
    return e->n;
}

const struct event *events_at(const struct events *e, uint32_t i)
{
    assert(i < e->n);
    return e->ring[(e->first + i) % e->max];
}

uint32_t events_after(const struct events *e, struct event_id id)
{
    uint32_t low = 0, high = e->n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (event_id_cmp(events_at(e, middle)->id, id) > 0)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}
