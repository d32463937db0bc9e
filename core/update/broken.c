/* Lets an update or a rollback begin with the instances that are down, so that those that serve go last.
 *
 * Such an instance takes a place in the batch like any other. Nothing is stored about the order: the plan passes over
 * an instance that has ended, and a new updater finds the one in progress by its events. */
#include "core/tasks/availability.h"
#include "core/update/updater_impl.h"

enum { PLACEMENT_MS = 10 * 1000 }; /* for a new task to get an agent */

static bool is_addition_at(const struct updater *u, int64_t at)
{
    int32_t id;
    const struct plan_range *r = updater_range_at(u, at, &id);
    return !(u->forward ? r->before : r->after);
}

static bool may_go_ahead(const struct updater *u)
{
    /* Aurora's order is by instance, and a user who inspects each batch has chosen its instances. */
    if (u->cause == GATE_AURORA_UPDATE || u->strategy.pauses) return false;

    if (u->at < u->group_end || u->n_ended >= u->plan.total) return false;
    if (u->n_ended + u->n_working >= strategy_group_end(&u->strategy, u->n_ended, 0)) return false;

    /* A batch of additions stops nothing, and brings relief as quickly. */
    return !is_addition_at(u, u->at) || !is_addition_at(u, strategy_group_end(&u->strategy, u->at, u->n_working) - 1);
}

/* `i` is NULL if the updater has not met the instance. */
static bool goes_first(struct sched *s, const struct updater *u, const struct instance *i, const struct task *t)
{
    /* A rollback leaves untouched instances alone. */
    if (!i && !u->forward) return false;
    if (i && (i->working || i->is_deferred || i->turn != TURN_USUAL)) return false;

    /* It went first before a pause or a failover. */
    if (i && i->began_ms && (i->was_unavailable || !u->forward)) return true;

    if (!t || task_runs_healthy(t)) return false;

    /* A canary that finds no agent would keep the update from its pause. One between two crashes will find one. */
    if (u->canaries && t->status == API_SCHEDULE_STATUS_PENDING) return t->failure_count && !gate_task_is_blocked(s, t);

    return updater_task_is_in_trouble(s, u, t);
}

bool broken_start_next(struct sched *s, struct updater *u)
{
    if (u->broken_at < u->at) u->broken_at = u->at;
    if (u->broken_at == u->plan.total || !may_go_ahead(u)) return false;

    /* The usual update of a healthy job needs no search. */
    const struct job *j = updater_job(s, u);
    if (!u->n_events && job_has_available(s, j, job_present(j) + j->n_extra, -1)) {
        u->broken_at = u->plan.total;
        return false;
    }

    int32_t id;
    const struct plan_range *r = updater_range_at(u, u->broken_at++, &id);
    const struct task *t = store_job_instance(j, id);
    if (!r->before || !r->after || is_carried(u, r) || !goes_first(s, u, instance_find(u, id), t)) return true;

    struct instance *i = instance_in_range(s, u, r, id);
    i->turn = TURN_AHEAD;

    /* It may have failed while no updater was watching. */
    if (i->ended) {
        instance_changed(s, i);
        return true;
    }

    enum instance_verdict v = instance_needs(s, i, t);
    if (!deferral_postpones(s, i, t, v)) begin_instance(s, i, t, v);
    return true;
}

void broken_give_way(struct sched *s, struct instance *i)
{
    if (i->turn != TURN_AHEAD || !i->working || i->updater->canaries) return;

    const struct task *t = instance_task(s, i);
    if (!t || t->config != i->target || t->status != API_SCHEDULE_STATUS_PENDING) return;
    if (task_age_ms(s, t) < PLACEMENT_MS && !gate_task_is_blocked(s, t)) return;

    i->turn = TURN_GIVEN_BACK;
    instance_withdraw(s, i);
    instance_stop_working(i);
    progress_made(s, i->updater);
}
