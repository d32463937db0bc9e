/* A successor may lose its room after its predecessor has been stopped, as when that agent is drained. As a plain pending
 * task it would starve behind smaller ones while its instance is down. So it waits for room a second time. */
#include "core/placement/placement_impl.h"

#include <assert.h>

enum { GRACE_MS = 1000 }; /* in which most such tasks find another agent by themselves */

struct broken_promise {
    struct room_wait room;
    struct pending_task *task;
    struct sched_timer timer;
};

static void ask(struct sched *s, struct sched_timer *t);

static void on_turn(struct sched *s, struct room_wait *w, bool has_new_status)
{
    struct broken_promise *b = container_of(w, struct broken_promise, room);
    if (has_new_status && w->status == ROOM_READY) sched_timer_set(s, &b->timer, TIMER_NEEDS_FRAMEWORK, 0, ask);
}

static void ask(struct sched *s, struct sched_timer *t)
{
    struct broken_promise *b = container_of(t, struct broken_promise, timer);
    struct pending_task *p = b->task;
    if (!step_has_capacity(&s->step)) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, ask);
        return;
    }

    struct room_request request = { .config = p->group->config,
                                    .instance = p->instance,
                                    .is_drain = pending_serves_drain(s, p),
                                    .is_pending = true,
                                    .on_turn = on_turn };
    if (room_wait_ask(s, &b->room, &request) != ROOM_READY) return;
    room_wait_commit(s, &b->room);
    broken_promise_end(s, p);
}

void broken_promise_begin(struct sched *s, struct pending_task *p)
{
    if (p->broken_promise) return;
    struct broken_promise *b = p->broken_promise = xcalloc(1, sizeof(*b));
    b->task = p;
    sched_timer_set(s, &b->timer, TIMER_NEEDS_FRAMEWORK, GRACE_MS, ask);
}

void broken_promise_end(struct sched *s, struct pending_task *p)
{
    struct broken_promise *b = p->broken_promise;
    if (!b) return;
    assert(b->task == p);
    p->broken_promise = NULL;
    room_wait_end(s, &b->room);
    sched_timer_cancel(s, &b->timer);
    free(b);
}
