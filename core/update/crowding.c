/* Completes an update whose final state fits into the cluster although the usual order does not. On the way from 4 x 2
 * CPUs to 2 x 4 CPUs on two agents, the first new task needs the resources of an instance that is removed last.
 *
 * When everything in progress is pending, an instance whose task is in the way has its turn early: one that the update
 * removes if that is enough, otherwise one that it changes. It passes the gate like any other. If the new task would
 * not fit even then, nothing more is stopped. Nothing is stored: a new updater gets stuck in the same place. */
#include "core/placement/fit/holds.h"
#include "core/update/engine.h"
#include "core/update/updater_impl.h"

#include <assert.h>

/* Resources that a task has just freed are offered within -max_offer_wait and this time. */
enum { OFFER_MARGIN_MS = 1000 };

struct candidates {
    const struct updater *u;
    const struct config *new_version;
    bool only_removals;
};

/* Whether the updater has yet to stop the task. One that the gate holds back is among them. */
static bool will_stop(const struct task *t, void *arg)
{
    const struct candidates *x = arg;
    const struct updater *u = x->u;
    const struct plan_range *r = plan_range_of(&u->plan, t->instance_id);
    if (!r || is_carried(u, r) || (t->config == x->new_version) == u->forward) return false;
    if (x->only_removals && (u->forward ? r->after : r->before)) return false;

    const struct instance *i = instance_find(u, t->instance_id);
    return i ? !i->ended && !i->is_deferred : u->forward; /* a rollback leaves untouched instances alone */
}

/* The task of a working instance that fits nowhere, if all others are in that state too or wait at the gate. */
static const struct task *find_stuck_task(struct sched *s, const struct updater *u)
{
    const struct task *stuck = NULL;
    for (const struct instance *i = u->working; i; i = i->working_next) {
        s->step.sla_looks++;
        if (i->gate != SLA_ALLOWS) continue;
        stuck = instance_task(s, i);
        if (!stuck || stuck->status != API_SCHEDULE_STATUS_PENDING || !fit_is_crowded_out(s, stuck)) return NULL;
    }
    return stuck;
}

static const struct task *find_blocker(struct sched *s, const struct updater *u)
{
    const struct api_instance_task_config *desired = u->details->update->instructions->desired_state;
    const struct task *stuck = desired ? find_stuck_task(s, u) : NULL;
    if (!stuck) return NULL;

    struct config *new_version = store_intern_config(s->store, desired->task);
    s->step.bytes += new_version->n_bytes;
    struct candidates x = { u, new_version, true };
    struct fit_question q = fit_question_for(s, stuck->config, stuck->instance_id);
    struct fit_answer a;
    q.leaves = will_stop;
    q.arg = &x;
    const struct task *blocker = fit_find_blocker(s, &q, &a);
    x.only_removals = false;
    if (!blocker) blocker = fit_find_blocker(s, &q, &a);
    if (blocker) hold_take(s, stuck->config, stuck->instance_id, &a);
    config_unref(new_version);
    return blocker;
}

static void on_quiet(struct sched *s, struct sched_timer *t)
{
    struct updater *u = container_of(t, struct updater, crowding.timer);
    u->crowding.is_due = true;
    update_wake(s, u->owner);
}

void crowding_reset(struct sched *s, struct updater *u)
{
    sched_timer_cancel(s, &u->crowding.timer);
    u->crowding.is_due = u->crowding.was_found = false;
}

bool crowding_relieve(struct sched *s, struct updater *u)
{
    const struct job *j = store_job(s->store, u->details->update->summary->key->job);
    bool is_due = u->crowding.is_due;
    u->crowding.is_due = false;
    if (job_follows_agents(j)) return false; /* no instance is on the agent of another */
    if (!u->n_working || !j->n_in[API_SCHEDULE_STATUS_PENDING]) return false;
    int64_t quiet_ms = s->config.max_offer_wait + OFFER_MARGIN_MS;
    if (!sched_timer_is_set(&u->crowding.timer))
        sched_timer_set(s, &u->crowding.timer, TIMER_NEEDS_FRAMEWORK, quiet_ms, on_quiet);
    if (!is_due || s->mono_ms - sched_connected_since(s) < quiet_ms) return false;

    const struct task *t = find_blocker(s, u);
    if (!t) return false;
    u->crowding.was_found = true;
    if (u->n_gated) return false; /* one more would wait at the gate too, which now ignores the pending additions */

    struct instance *i = instance_in_range(s, u, plan_range_of(&u->plan, t->instance_id), t->instance_id);
    assert(!i->working);
    enum instance_verdict v = instance_needs(s, i, t);
    if (!deferral_postpones(s, i, t, v)) begin_instance(s, i, t, v);
    return true;
}
