#include "admin/server/statuses.h"

#include <assert.h>
#include <stdlib.h>

void statuses_init(struct statuses *s, int64_t max)
{
    assert(max >= 1);
    *s = (struct statuses){ .max = max < LIMIT_STATUS_BATCH ? (uint32_t)max : LIMIT_STATUS_BATCH };
}

void statuses_release(struct statuses *s)
{
    arena_release(&s->arena);
    free(s->v);
    *s = (struct statuses){ .max = s->max };
}

static void add(struct statuses *s, struct status_update u)
{
    ARRAY_GROW(s->v, s->n + 1, s->cap);
    u.task_id = arena_str(&s->arena, u.task_id);
    u.agent_id = arena_str(&s->arena, u.agent_id);
    u.message = arena_str(&s->arena, u.message);
    u.image_volumes = arena_str(&s->arena, u.image_volumes);
    u.reason_name = arena_str(&s->arena, u.reason_name);
    s->v[s->n++] = u;
}

void statuses_add(struct statuses *s, const struct sched_event *ev)
{
    assert(ev->type == EV_STATUS);
    for (uint32_t i = 0; i < ev->status.n; i++) add(s, ev->status.v[i]);
}

struct sched_event statuses_event(const struct statuses *s)
{
    uint32_t n = statuses_waiting(s);
    return (struct sched_event){ .type = EV_STATUS, .status = { s->v + s->at, n < s->max ? n : s->max } };
}

void statuses_remove(struct statuses *s, uint32_t n)
{
    assert(n <= statuses_waiting(s));
    s->at += n;
    if (s->at == s->n) statuses_release(s);
}
