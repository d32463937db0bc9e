/* A plain pending task may starve behind smaller ones. Two kinds therefore collect their room like a wait:
 *
 * - a successor that has lost its room after its predecessor was stopped, as when that agent is drained
 * - an extra, for which an update or a drain is waiting */
#include "core/placement/placement_impl.h"

#include <assert.h>

enum { GRACE_MS = 1000 }; /* in which most such tasks find another agent by themselves */

struct pending_wait {
    struct room_wait room;
    struct pending_task *task;
    struct sched_timer timer;
};

static void ask(struct sched *s, struct sched_timer *t);

static void on_turn(struct sched *s, struct room_wait *w, bool has_new_status)
{
    struct pending_wait *b = container_of(w, struct pending_wait, room);
    if (has_new_status && w->status == ROOM_READY) sched_timer_set(s, &b->timer, TIMER_NEEDS_FRAMEWORK, 0, ask);
}

static void ask(struct sched *s, struct sched_timer *t)
{
    struct pending_wait *b = container_of(t, struct pending_wait, timer);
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
    pending_wait_end(s, p);
}

void pending_wait_begin(struct sched *s, struct pending_task *p)
{
    if (p->pending_wait) return;
    struct pending_wait *b = p->pending_wait = xcalloc(1, sizeof(*b));
    b->task = p;
    sched_timer_set(s, &b->timer, TIMER_NEEDS_FRAMEWORK, GRACE_MS, ask);
}

void pending_wait_end(struct sched *s, struct pending_task *p)
{
    struct pending_wait *b = p->pending_wait;
    if (!b) return;
    assert(b->task == p);
    p->pending_wait = NULL;
    room_wait_end(s, &b->room);
    sched_timer_cancel(s, &b->timer);
    free(b);
}
