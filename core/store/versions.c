#include "core/store/versions.h"

#include "core/store/store_impl.h"

#include <assert.h>

enum { CLOSE_FROM = 1024, MOVED_PER_CHANGE = 16 };

static void set_version_at(struct versions *vs, uint32_t at, const struct task *t)
{
    *(const struct task **)shared_array_edit(&vs->tasks, sizeof(struct task *), at) = t;
}

/* A walk that is inside the gap goes on with the task that is moved next. */
static void leave_gap(const struct versions *vs, uint32_t *at)
{
    if (*at > vs->gap && *at <= vs->gap_end) *at = vs->gap;
}

static void move_next(struct versions *vs)
{
    const struct task *t = version_at(&vs->tasks, vs->gap_end);
    for (struct store_walk *w = vs->walks; w; w = w->next) {
        leave_gap(vs, &w->at);
        leave_gap(vs, &w->end);
    }
    set_version_at(vs, vs->gap_end++, NULL);
    set_version_at(vs, vs->gap, t);
    t->slot->at = vs->gap++;
}

static void end_closing(struct versions *vs)
{
    for (struct store_walk *w = vs->walks; w; w = w->next) {
        leave_gap(vs, &w->at);
        leave_gap(vs, &w->end);
    }
    vs->n = vs->gap;
    vs->closing = false;
}

static void close_some(struct versions *vs)
{
    if (!vs->closing) {
        if (vs->n < CLOSE_FROM || vs->n_tasks > vs->n / 4) return;
        vs->closing = true;
        vs->gap = vs->gap_end = 0;
    }
    for (int i = 0; i < MOVED_PER_CHANGE && vs->gap_end < vs->n; i++) {
        if (version_at(&vs->tasks, vs->gap_end))
            move_next(vs);
        else
            vs->gap_end++;
    }
    if (vs->gap_end == vs->n) end_closing(vs);
}

static void count_change(struct versions *vs, const struct task *t)
{
    ((struct task *)t)->change = ++vs->n_changes;
}

void versions_add(struct versions *vs, const struct task *t)
{
    count_change(vs, t);
    close_some(vs);
    t->slot->at = vs->n;
    set_version_at(vs, vs->n++, t);
    vs->n_tasks++;
}

void versions_replace(struct versions *vs, uint32_t at, const struct task *t)
{
    assert(version_at(&vs->tasks, at));
    count_change(vs, t);
    set_version_at(vs, at, t);
}

void versions_remove(struct versions *vs, uint32_t at)
{
    assert(version_at(&vs->tasks, at));
    set_version_at(vs, at, NULL);
    vs->n_tasks--;
    close_some(vs);
}

void versions_release(struct versions *vs)
{
    assert(!vs->n_tasks);
    shared_array_release(&vs->tasks);
    *vs = (struct versions){ .n_changes = vs->n_changes, .walks = vs->walks };
}

/* ---------------- walks ---------------- */

void store_walk_begin(struct store *s, struct store_walk *w)
{
    store_walk_end(s, w);
    *w = (struct store_walk){ .end = s->versions.n, .next = s->versions.walks };
    s->versions.walks = w;
}

void store_walk_end(struct store *s, struct store_walk *w)
{
    struct store_walk **at = &s->versions.walks;
    while (*at && *at != w) at = &(*at)->next;
    if (*at) *at = w->next;
}

struct task_list store_walk_next(struct store *s, struct store_walk *w, uint32_t statuses, uint32_t visits,
                                 uint32_t max, struct arena *a)
{
    if (max > visits) max = visits;
    struct task_list found = { .v = ARENA_ARRAY(a, const struct task *, max) };
    for (; visits && found.n < max && !store_walk_is_over(w); visits--) {
        const struct task *t = version_at(&s->versions.tasks, w->at++);
        if (t && status_in(t->status, statuses)) found.v[found.n++] = t;
    }
    return found;
}
