/* Changes the order of an update when capacity is short.
 *
 * An instance that can run on only one agent, and lacks room there, keeps its task and is deferred (deferral.c). One
 * with a volume stays so until there is room or the update fails. One of a job with one instance per agent is skipped
 * as soon as the version is known to work, and core/per_agent catches up later. An instance that can move is deferred
 * only if another one could go in its place. Either keeps its place in the queue for room.
 *
 * From 2 x 4 CPUs to 4 x 2, the additions are deferred until the others have shrunk. In the other direction, instances
 * that the update removes go early, since a changed one needs their room. No other instance stops out of turn. */
#include "core/placement/fit/holds.h"
#include "core/tasks/availability.h"
#include "core/update/updater_impl.h"

#include <assert.h>

/* A fit_leaves_fn: whether the updater has yet to replace the task. */
static bool will_change(const struct task *t, void *updater)
{
    const struct updater *u = updater;
    const struct plan_range *r = plan_range_of(&u->plan, t->instance_id);
    if (!r || !r->before || !r->after || is_carried(u, r) || (t->config == u->version) == u->forward) return false;

    const struct instance *i = instance_find(u, t->instance_id);
    return i ? !i->ended && !i->is_deferred : u->forward; /* a rollback leaves untouched instances alone */
}

/* The same for a task that it removes. */
static bool is_surplus(const struct task *t, void *updater)
{
    const struct updater *u = updater;
    const struct plan_range *r = plan_range_of(&u->plan, t->instance_id);
    if (!r) return false;
    return u->forward ? !r->after : !r->before && instance_find(u, t->instance_id);
}

static bool may_remove_early(const struct updater *u)
{
    /* No instance is on the agent of another. */
    if (u->plan.is_per_agent) return false;

    /* Until the promotion only canaries stop, unless the gate would let one go that has no room. */
    if (u->canaries && u->cause == GATE_UPDATE && !u->even_if_blocked) return false;

    return u->forward ? u->plan.total > u->plan.end[PLAN_CHANGE] : u->plan.end[PLAN_CREATE] > 0;
}

void room_count_on_surplus(struct sched *s, struct updater *u, struct replacement_request *w)
{
    /* One instance at a time, or two would count on the same removal. */
    if (!may_remove_early(u) || u->n_working > u->n_waiting + 1) return;

    /* While an instance is down, the job's limits might not allow the removals. */
    const struct job *j = store_job(s->store, task_job(w->task));
    struct gate_limits limits = gate_limits_of(s, w);
    bool has_limits = limits.policy || limits.max_unavailable.amount;
    if (u->forward && has_limits && !job_has_available(s, j, job_present(j), -1)) return;

    w->leaves = is_surplus;
    w->leaves_arg = u;
}

bool room_remove_early(struct sched *s, struct updater *u)
{
    if (!may_remove_early(u)) return false;

    /* Everything in progress must be pending, or a replacement that waits at the gate. */
    const struct task *pending = NULL;
    for (const struct instance *i = u->working; i; i = i->working_next, s->step.sla_looks++) {
        if (i->gate != GATE_ALLOWS && i->target) continue;
        pending = instance_task(s, i);
        if (!pending || !fit_is_crowded_out(s, pending)) return false;
    }
    const struct task *t = pending ? hold_make_room(s, pending, is_surplus, u) : NULL;
    if (!t) return false;

    struct instance *i = instance_in_range(s, u, plan_range_of(&u->plan, t->instance_id), t->instance_id);
    assert(!i->working && !i->target);
    begin_instance(s, i, t, instance_needs(s, i, t));
    return true;
}

static void note_obstacle(const struct instance *i, struct str misfit)
{
    buf_reset(&i->updater->room_obstacle);
    buf_addf(&i->updater->room_obstacle, "The next task of instance %d %.*s.", i->id, STR_ARG(misfit));
}

/* Whether its next task is known to fit nowhere. Only for an instance with a home is a preview complete. */
static bool lacks_room(struct sched *s, const struct instance *i)
{
    struct updater *u = i->updater;
    const struct task *t = instance_task(s, i);
    const struct room_wait *queued = instance_room(i);
    if (queued && queued->status > ROOM_MISSING) return false;
    if (queued && queued->status == ROOM_MISSING) {
        note_obstacle(i, buf_view(&queued->misfit));
        return true;
    }

    struct room_request request = { .config = i->target, .instance = i->id, .arg = u };
    if (may_remove_early(u)) request.leaves = is_surplus;
    struct fit_search search = { 0 };
    struct fit_answer answer;
    enum room_status status = room_preview(s, &request, &search, &answer);
    fit_search_release(&search);
    if (status > ROOM_MISSING) return false;

    /* In doubt the gate keeps a present task, but no gate holds back the addition on an agent that may be full. */
    if (status != ROOM_MISSING && (t || !i->target->is_per_agent)) return false;

    note_obstacle(i, fit_describe_misfit(s, &answer));
    return true;
}

/* A fit_leaves_fn: whether the task's turn has yet to come. */
static bool is_next_in_line(const struct task *t, void *updater)
{
    const struct instance *i = instance_find(updater, t->instance_id);
    return will_change(t, updater) && !(i && i->working);
}

/* Whether an instance that can move has found no room, and should leave its place in the batch to a sibling. */
static bool lets_siblings_pass(struct sched *s, const struct instance *i, const struct task *t)
{
    struct updater *u = i->updater;
    const struct room_wait *queued = instance_room(i);
    if (!queued || queued->status != ROOM_MISSING || !gate_protects(s, t, i->target)) return false;
    if (i->is_deferred) return true;

    /* Those that have got their room are the first of the list. */
    const struct room_wait *next = u->deferred ? instance_room(u->deferred) : NULL;
    if (next && next->status > ROOM_MISSING) return true;

    /* So is one whose task another cause has replaced, perhaps on an agent with more room. */
    if (u->deferred && u->deferred->is_queued && !next) return true;

    return u->at < u->plan.total && fit_has_sibling_with_room(s, queued, is_next_in_line, u);
}

/* Whether an instance that had no place before the update may get one when others have been changed. */
static bool awaits_others(struct sched *s, const struct instance *i, const struct task *t, enum instance_verdict v)
{
    struct updater *u = i->updater;
    if (!instance_is_addition(i) && !i->was_unavailable) return false;

    /* A pending task might start as a further canary, so none is created. */
    if (v == INSTANCE_ADD && !(u->canaries && lacks_room(s, i))) return false;
    if (v != INSTANCE_ADD && !(v == INSTANCE_WAIT && fit_is_crowded_out(s, t))) return false;

    struct fit_question q = fit_question_for(s, i->target, i->id);
    struct fit_answer answer;
    q.leaves = will_change;
    q.arg = u;
    return fit_find_blocker(s, &q, &answer) != NULL;
}

bool room_is_missing(struct sched *s, const struct instance *i, const struct task *t, enum instance_verdict v)
{
    struct fit_agent home;
    if (!i->target) return false;
    if (!fit_home(s, i->target, i->id, &home)) {
        if (v == INSTANCE_KILL) return lets_siblings_pass(s, i, t) && lacks_room(s, i);
        return awaits_others(s, i, t, v);
    }
    if (i->updater->even_if_blocked && v == INSTANCE_KILL) return false;

    /* A transfer may give the instance another home, so it waits at the gate, which asks again when that has ended. */
    if (v == INSTANCE_KILL && gate_rival(s, i->updater->cause, store_job_of(t), t)) return false;

    /* Nothing is lost by replacing an instance that stays down. */
    if (v == INSTANCE_KILL) return gate_protects(s, t, i->target) && lacks_room(s, i);

    /* Other jobs want all their instances, so the update waits for a pending one. */
    if (!i->target->is_per_agent) return false;

    if (v == INSTANCE_ADD) return lacks_room(s, i);
    if (v != INSTANCE_WAIT || t->config != i->target) return false;

    /* The update has taken this instance down. It risks no other one for a version that has run nowhere. */
    if (i->range->before && !updater_version_is_proven(s, i->updater)) return false;

    return fit_is_crowded_out(s, t) && lacks_room(s, i);
}

bool room_excuses(struct sched *s, const struct instance *i)
{
    assert(i->lacks_room);
    return i->target->is_per_agent && fit_offers_are_in(s) && updater_version_is_proven(s, i->updater);
}
