/* What a rollback or a revert does beyond other updates, because it returns to a version that has worked.
 *
 * The version that it leaves may keep the restored instances from working, as by overloading their database. So it
 * replaces the instances that are down without regard to the batch, and fails only when none of them is left. Once
 * it is bound to fail, it stops no instance that is available. Nothing of this is stored. */
#include "core/record/record.h"
#include "core/store/update_status.h"
#include "core/tasks/availability.h"
#include "core/update/engine.h"
#include "core/update/updater_impl.h"

/* Whether the update is that of `job revert`, or deploys the file of an earlier version that became available. */
static bool is_revert(const struct sched *s, const struct updater *u)
{
    const struct api_job_update *update = u->details->update;
    bool leaves_a_version = update->instructions->n_initial_state > (u->carried != NULL);
    if (!u->version || !leaves_a_version || update_is_in_place(u->details)) return false;

    struct job_versions all = store_job_versions(s->store, update->summary->key->job);
    if (!all.n || !str_eq(all.v[0]->info->update_id, update->summary->key->id)) return false;
    if (all.v[0]->origin == API_VERSION_ORIGIN_REVERT) return true;

    const struct api_job_record *record = updater_job(s, u)->record;
    for (uint32_t i = 1; record && i < all.n; i++) {
        const struct api_job_version *info = all.v[i]->info;
        bool has_worked = !info->has_failure && version_was_available(record, info->number);
        if (has_worked && version_matches(all.v[i], all.v[0]->job)) return true;
    }
    return false;
}

bool restore_applies(const struct sched *s, const struct updater *u)
{
    return u->cause == GATE_UPDATE && (!u->forward || is_revert(s, u));
}

/* ---------------- instances that are down ---------------- */

/* Whether the task is down because it fails, and not because it is moving or has no place. */
static bool is_failing(const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_RUNNING) return t->unhealthy;
    return t->status == API_SCHEDULE_STATUS_THROTTLED || t->failure_count;
}

/* How long it may take to know whether a running task is down; 0: it is known. */
static int64_t doubt_ms(const struct sched *s, const struct updater *u, const struct task *t)
{
    if (!task_runs_healthy(t)) return task_recovery_left_ms(s, t);

    /* It is between two crashes, unless it lasts for a whole watch. */
    if (!updater_task_is_in_trouble(s, u, t)) return 0;
    return u->settings->min_wait_in_instance_running_ms - task_age_ms(s, t);
}

/* Doubts that arise after the failure are ignored, or instances whose health keeps changing would put the end off. */
static bool doubt_is_late(const struct sched *s, const struct updater *u, const struct task *t)
{
    return u->restore.has_failed && task_age_ms(s, t) < s->mono_ms - u->restore.failed_ms;
}

static void on_rescan(struct sched *s, struct sched_timer *t)
{
    struct updater *u = container_of(t, struct updater, restore.rescan);
    u->restore.at = 0;
    update_wake(s, u->owner);
}

/* Whether nothing is lost by replacing the task, which may be NULL. In doubt, sets a timer for another search. */
static bool is_down_anyway(struct sched *s, struct updater *u, const struct task *t)
{
    /* A rollback that is about to fail adds the instances that the update has removed. */
    if (!t) return u->restore.has_failed && !u->forward;

    int64_t ms = doubt_ms(s, u, t);
    if (!ms && is_failing(t)) return true;

    /* A task that is only pending or starting keeps its turn, for as long as that turn can be expected. */
    if (!ms) return !task_runs_healthy(t) && (u->restore.has_failed || (u->deadline_passed && !u->forward));

    if (doubt_is_late(s, u, t)) return false;

    struct sched_timer *rescan = &u->restore.rescan;
    if (!sched_timer_is_set(rescan) || rescan->timer.due_ms > s->mono_ms + ms)
        sched_timer_set(s, rescan, TIMER_NEEDS_FRAMEWORK, ms, on_rescan);
    return false;
}

bool restore_start_next(struct sched *s, struct updater *u)
{
    if (!u->restore.applies || u->restore.at == u->plan.total) return false;

    /* Canaries and batches that a user inspects keep their size until they fail. A healthy job needs no search. */
    const struct job *j = updater_job(s, u);
    if (!u->restore.has_failed &&
        (u->canaries || u->strategy.pauses || job_has_available(s, j, job_present(j) + j->n_extra, -1)))
        return false;

    int32_t id;
    const struct plan_range *r = updater_range_at(u, u->restore.at++, &id);
    const struct task *t = store_job_instance(j, id);
    struct instance *i = instance_find(u, id);

    /* A rollback leaves untouched instances alone. Any update has dealt with those that it is done with or waits
     * for. */
    if (i ? i->ended || i->working || i->is_deferred : !u->forward) return true;
    if (is_carried(u, r) || (t && (t->is_extra || (t->config == u->version) == u->forward))) return true;
    if (!is_down_anyway(s, u, t)) return true;

    i = instance_in_range(s, u, r, id);
    i->turn = TURN_AHEAD;
    enum instance_verdict v = instance_needs(s, i, t);
    if (!deferral_postpones(s, i, t, v)) begin_instance(s, i, t, v);
    return true;
}

/* ---------------- failing ---------------- */

bool restore_spares(const struct sched *s, const struct updater *u, const struct task *t)
{
    return u->restore.has_failed && (task_is_available(s, t) || task_may_recover(s, t));
}

/* Whether an instance that is down still has its old task, and will lose that soon. */
static bool replacement_is_near(struct sched *s, const struct updater *u)
{
    for (const struct instance *i = u->working; i; i = i->working_next, s->step.sla_looks++) {
        const struct task *t = instance_task(s, i);
        if (!t || t->config == i->target) continue;

        /* Once a revert has ended, a task that it has killed would return with its own version. */
        if (t->status == API_SCHEDULE_STATUS_KILLING && u->forward) return true;

        const struct replacement *r = i->wish;
        if (!replacement_waits(r) || r->verdict >= GATE_WAITS_FOR_QUOTA || task_runs_healthy(t)) continue;

        /* A task that is spared because it may recover gets its turn when that doubt ends. */
        if (r->request.turn == REPLACE_NOW || (t->unhealthy && !doubt_is_late(s, u, t))) return true;
    }
    return false;
}

/* Whether an instance of the list is down, and keeps its task until there is room for the next one. */
static bool has_failing_without_room(struct sched *s, const struct instance *first)
{
    for (const struct instance *i = first; i; i = i->working_next, s->step.sla_looks++) {
        const struct task *t = replacement_waits(i->wish) ? instance_task(s, i) : NULL;
        if (t && t->unhealthy && (i->is_queued || i->wish->verdict >= GATE_WAITS_FOR_QUOTA)) return true;
    }
    return false;
}

/* A rollback gives such an instance some time to recover, or to get its room. */
static bool awaits_room(struct sched *s, struct updater *u)
{
    enum { PATIENCE_MS = 2 * 60 * 1000, POLL_MS = 1000 };
    if (u->forward || s->mono_ms - u->restore.failed_ms >= PATIENCE_MS) return false;
    if (!has_failing_without_room(s, u->working) && !has_failing_without_room(s, u->deferred)) return false;
    updater_poll(s, u, POLL_MS);
    return true;
}

bool restore_delays_failure(struct sched *s, struct updater *u)
{
    if (!u->restore.applies) return false;
    if (!u->restore.has_failed) {
        if (updater_rolls_back(s, u)) return false;
        u->restore.has_failed = true;
        u->restore.failed_ms = s->mono_ms;
        u->restore.at = 0;
    }
    return u->changed || u->restore.at < u->plan.total || sched_timer_is_set(&u->restore.rescan) ||
           replacement_is_near(s, u) || awaits_room(s, u);
}

/* What a forward update has done to the instances that it changes, and what is known of their old version. */
struct balance {
    int64_t were_down;   /* when it began with them */
    int64_t repaired;    /* of these, those that have passed their watch */
    int64_t lost;        /* those that were available, and now are not or have failed */
    bool old_serves;     /* a task of the old version is available */
    int64_t old_up_ms;   /* when one was last seen available, on the wall clock; 0: never */
    int64_t old_down_ms; /* the same for one that was down */
};

static void weigh_task(struct sched *s, const struct updater *u, const struct task *t, struct balance *b)
{
    bool serves = task_is_available(s, t) && !updater_task_is_in_trouble(s, u, t);
    if (t->config != u->version && t->status != API_SCHEDULE_STATUS_KILLING) {
        b->old_serves |= serves;
        if (!is_failing(t)) return;
        b->were_down++;
        b->old_down_ms = INT64_MAX;
        return;
    }

    const struct instance *i = instance_find(u, t->instance_id);
    const struct plan_range *r = plan_range_of(&u->plan, t->instance_id);
    if (!i || !i->began_ms || !r || !r->before || is_carried(u, r)) return;

    int64_t *seen_ms = i->was_unavailable ? &b->old_down_ms : &b->old_up_ms;
    if (*seen_ms < i->began_ms) *seen_ms = i->began_ms;
    b->were_down += i->was_unavailable;
    b->repaired += i->was_unavailable && serves && i->ended && !i->failed;
    b->lost += !i->was_unavailable && (!serves || i->failed);
}

bool updater_rolls_back(struct sched *s, const struct updater *u)
{
    if (!u->forward || !u->settings->rollback_on_failure) return false;
    if (u->cause == GATE_AURORA_UPDATE) return true;

    struct balance b = { 0 };
    for (const struct task *t = NULL; (t = store_job_previous(updater_job(s, u), t)); s->step.sla_looks++)
        if (!t->is_extra) weigh_task(s, u, t, &b);
    if (!b.were_down) return true;

    /* The update may have taken the last task of the old version, so the latest that is known of it decides. */
    bool old_works = b.old_serves || b.old_up_ms >= b.old_down_ms;

    /* A revert returns only to a version that works, and only for more available instances than it would give up. */
    if (u->restore.applies) return old_works && b.lost > b.repaired;

    /* A new version stays only if nothing else serves. The old one may be down merely because a database is. */
    return old_works || !b.repaired;
}
