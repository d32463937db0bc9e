/* Keeps an update within the quota at every step.
 *
 * An update is admitted if its initial and its final state fit, but a state in between may not: on the way from 10 x 1
 * CPU to 2 x 5 CPUs, the usual order passes through 18. An instance that would exceed the quota is therefore deferred,
 * with its old task still running, and resumes as soon as later steps have freed enough. With quota to spare the order
 * is the usual one. Nothing is stored: a new updater meets the same instances again.
 *
 * An instance whose agent has no room for its next task is deferred in the same way (room.c). */
#include "core/quota/quota.h"
#include "core/tasks/availability.h"
#include "core/update/engine.h"
#include "core/update/updater_impl.h"

#include <utlist.h>

enum { QUOTA_POLL_MS = 2000 };

bool deferral_allows(struct sched *s, const struct instance *i, const struct task *t, enum instance_verdict v)
{
    if (v == INSTANCE_DONE) return true;
    if (i->lacks_room) return false;
    if (v != INSTANCE_ADD && v != INSTANCE_KILL) return true;
    return quota_allows_step(s, updater_job(s, i->updater), t, i->target);
}

bool deferral_postpones(struct sched *s, struct instance *i, const struct task *t, enum instance_verdict v)
{
    struct updater *u = i->updater;
    if (i->is_deferred) {
        DL_DELETE2(u->deferred, i, working_prev, working_next);
        u->n_deferred--;
        u->n_deferred_additions -= i->is_deferred_addition;
        u->n_deferred_for_room -= i->is_deferred_for_room;
        u->n_deferred_in_queue -= i->is_queued;
    }
    i->is_deferred = !deferral_allows(s, i, t, v);
    i->is_deferred_addition = i->is_deferred && (v == INSTANCE_ADD || instance_is_addition(i));
    i->is_deferred_for_room = i->is_deferred && i->lacks_room;

    /* The room that it has collected stays with it until it is stopped. */
    if (i->is_queued && (v != INSTANCE_KILL || (i->is_deferred && !i->lacks_room))) instance_withdraw(s, i);
    if (!i->is_deferred) return false;

    if (i->working) instance_stop_working(i);
    DL_APPEND2(u->deferred, i, working_prev, working_next);
    u->n_deferred++;
    u->n_deferred_additions += i->is_deferred_addition;
    u->n_deferred_for_room += i->is_deferred_for_room;
    if (i->lacks_room && v == INSTANCE_KILL)
        instance_queue(s, i, t);
    else
        instance_withdraw(s, i);
    u->n_deferred_in_queue += i->is_queued;
    return true;
}

void deferral_wake(struct sched *s, struct instance *i)
{
    struct updater *u = i->updater;
    const struct room_wait *room = instance_room(i);
    if (!room || room->status > ROOM_MISSING) {
        DL_DELETE2(u->deferred, i, working_prev, working_next);
        DL_PREPEND2(u->deferred, i, working_prev, working_next);

        /* One that is down goes out of turn, since the instances in progress may be waiting for it. */
        const struct task *t = instance_task(s, i);
        if (t && !task_runs_healthy(t)) u->scan_at = 0;
    }
    u->n_retried = 0;

    /* A blocked instance may have its place in the batch. */
    if (u->working && u->working->gate == GATE_WAITS_FOR_ROOM) instance_changed(s, u->working);
    update_wake(s, u->owner);
}

/* Whether only deferred instances can let the plan go on. */
static bool plan_is_blocked(const struct updater *u)
{
    return u->at == u->plan.total || (u->n_deferred_for_room && removals_must_wait(u));
}

/* Deferred instances form batches of their own, between those of the plan. */
static bool has_free_slot(struct updater *u)
{
    if (u->at < u->group_end && !plan_is_blocked(u)) return false;
    if (!u->n_working) u->deferred_slots = u->strategy.sizes[0];
    return u->strategy.waits ? u->deferred_slots > 0 : u->n_working < u->strategy.sizes[0];
}

enum updater_progress deferral_resume(struct sched *s, struct updater *u)
{
    struct instance *i = u->deferred;
    if (!i || !has_free_slot(u)) {
        u->deferred_slots = 0;
        return UPDATER_WAITS;
    }
    const struct task *t = instance_task(s, i);
    enum instance_verdict v = instance_needs(s, i, t);
    if (!deferral_postpones(s, i, t, v)) {
        if (u->strategy.pauses && u->any_began && !u->n_working) return UPDATER_PAUSES;
        u->any_began = true;
        u->deferred_slots--;
        u->n_retried = 0;
        u->is_stalled = false;
        begin_instance(s, i, t, v);
        return UPDATER_BUSY;
    }

    /* When the update has nothing else to do, it tries each deferred instance, and then waits for other jobs to shrink
     * or for more quota. */
    u->deferred_slots = 0;
    if (u->n_working || !plan_is_blocked(u)) return UPDATER_WAITS;
    if (++u->n_retried < u->n_deferred) return UPDATER_BUSY;
    u->is_stalled = true;

    /* The engine reports on those that wait in the queue for room. */
    if (u->n_deferred_in_queue < u->n_deferred || !fit_offers_are_in(s)) updater_poll(s, u, QUOTA_POLL_MS);
    return UPDATER_WAITS;
}
