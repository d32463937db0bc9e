#include "core/placement/preemption/cleared_room.h"

#include "core/placement/fit/room_wait.h"
#include "core/placement/placement_impl.h"

#include <stdlib.h>

enum {
    RECENT_MS = 60 * 1000, /* since the end of a victim */
    KEPT_MS = 30 * 1000,
    MAX_KEPT = 100,
};

struct cleared_room {
    struct map_link by_beneficiary; /* first member */
    struct map *all;
    const struct task *beneficiary, *victim; /* counted references */
    struct room_wait room;
    struct sched_timer timer;
};

static void give_up(struct sched *s, struct map *all, struct cleared_room *x)
{
    sched_timer_cancel(s, &x->timer);
    room_wait_end(s, &x->room);
    map_remove(all, &x->by_beneficiary);
    task_unref(x->beneficiary);
    task_unref(x->victim);
    free(x);
}

static void on_expired(struct sched *s, struct sched_timer *t)
{
    struct cleared_room *x = container_of(t, struct cleared_room, timer);
    give_up(s, x->all, x);
}

static void ignore_turn(struct sched *s, struct room_wait *w, bool has_new_status)
{
    (void)s;
    (void)w;
    (void)has_new_status;
}

static void begin_wait(struct sched *s, struct sched_timer *t)
{
    struct cleared_room *x = container_of(t, struct cleared_room, timer);
    struct room_request request = { .config = x->beneficiary->config,
                                    .instance = x->beneficiary->instance_id,
                                    .is_drain = true,
                                    .target = x->victim->slave_host,
                                    .on_turn = ignore_turn };
    (void)room_wait_ask(s, &x->room, &request);
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, KEPT_MS, on_expired);
}

/* The running task of a draining host for which the victim has made room; NULL: none. `victim` may be NULL. */
static const struct task *beneficiary_of(const struct sched *s, const struct task *victim)
{
    if (!victim || !task_was_stopped_for(victim, API_STOP_CAUSE_PREEMPTION)) return NULL;
    if (status_in(victim->status, TASKS_TERMINAL) && task_age_ms(s, victim) > RECENT_MS) return NULL;

    const struct task *t = store_task(s->store, task_planned_stop(victim)->beneficiary_task_id);
    if (!t || t->status != API_SCHEDULE_STATUS_RUNNING) return NULL;
    return store_maintenance(s->store, t->slave_host) ? t : NULL;
}

static void inherit(struct sched *s, struct map *all, const struct task *replayed)
{
    const struct task *victim = replayed->slave_id.p ? replayed : store_task(s->store, replayed->ancestor_id);
    const struct task *t = beneficiary_of(s, victim);
    if (!t || map_find(all, t->id) || map_count(all) >= MAX_KEPT) return;

    struct cleared_room *x = xcalloc(1, sizeof(*x));
    x->all = all;
    x->beneficiary = task_ref(t);
    x->victim = task_ref(victim);
    map_add(all, &x->by_beneficiary, t->id);
    sched_timer_set(s, &x->timer, TIMER_NEEDS_FRAMEWORK, 0, begin_wait);
}

void cleared_room_on_task_changed(struct sched *s, struct map *all, const struct task_changed *c)
{
    if (c->from < 0 && store_table_size(s->store, STORE_MAINTENANCE)) inherit(s, all, c->task);
    if (!all->first || c->task->status == API_SCHEDULE_STATUS_RUNNING) return;

    /* From its stop on, the instance holds the room itself. */
    struct cleared_room *x = (struct cleared_room *)map_find(all, c->task->id);
    if (x) give_up(s, all, x);
}

void cleared_room_release(struct sched *s, struct map *all)
{
    while (all->first) give_up(s, all, (struct cleared_room *)all->first);
}
