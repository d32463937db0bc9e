/* What surge (core/replace/surge.h) means for an update: how many extras it wants, and that their failures are its
 * own. */
#include "core/replace/surge.h"
#include "core/record/instances.h"
#include "core/tasks/availability.h"
#include "core/tasks/stop_cause.h"
#include "core/tasks/tasks.h"
#include "core/update/engine.h"
#include "core/update/updater_impl.h"

/* The update goes on without an instance whose failure it has tolerated, or which is broken whatever it does. */
static bool is_excused(struct sched *s, const struct task *t, const void *updater)
{
    const struct instance *i = instance_find(updater, t->instance_id);
    if (i && (i->working || i->failed)) return i->failed;
    return surge_gave_up_on(s, t);
}

/* Until an instance has passed its watch, only an extra of the new version shows that it works; one that a drain has
 * left does not. A rollback trusts the old version, and so its extras need only start. */
struct surge_terms extras_terms(const struct instance *i)
{
    const struct updater *u = i->updater;
    if (!u->surge || !i->target) return (struct surge_terms){ 0 };

    /* A rollback may return to a version with `data`. */
    if (!surge_applies(i->target->api)) return (struct surge_terms){ 0 };

    int64_t n = u->plan.end[PLAN_CHANGE] - u->plan.end[PLAN_CREATE];
    if (u->canaries && u->canaries < n) n = u->canaries;
    if (n < 1) n = 1;
    return (struct surge_terms){ .n = n < u->surge ? (int32_t)n : u->surge,
                                 .config = i->target,
                                 .watch_ms = u->forward ? u->watch_ms : surge_startup_ms(i->target),
                                 .ends_with_check = updater_watch_ends_with_check(u),
                                 .limit_with_others = u->forward && u->n_ended == u->n_failed ? u->surge : 0,
                                 .is_excused = is_excused,
                                 .arg = u };
}

/* Whether the users are better served without the extra: it fails their requests, and another version can take them. */
static bool does_harm(struct sched *s, const struct task *extra)
{
    if (features_judge_requests(s, extra) != REQUESTS_REJECTED) return false;
    for (const struct task *t = NULL; (t = store_job_previous(store_job_of(extra), t)); s->step.sla_looks++)
        if (t->config != extra->config && task_is_available(s, t)) return true;
    return false;
}

void extras_review(struct sched *s, struct updater *u)
{
    bool is_first = !u->extras.were_reviewed;
    u->extras.were_reviewed = true;
    u->extras.have_changed = false;
    struct watch watch = updater_watch(u, u->details->update->summary->state->created_timestamp_ms);
    int64_t attempts = (int64_t)u->settings->max_per_instance_failures + 1;
    watch.max_failures = attempts * ((int64_t)u->settings->max_failed_instances + 1);
    int64_t n_failed = 0;

    struct task_list extras = surge_extras(s, updater_job(s, u));
    for (uint32_t k = 0; k < extras.n; k++) {
        const struct task *t = extras.v[k];
        if ((t->config == u->version) != u->forward) {
            /* An extra of the other version helps only while it is available; otherwise its place is needed. One that
             * a drain has started since gets the time to start. */
            bool is_useless = is_first ? !task_is_available(s, t) : t->status == API_SCHEDULE_STATUS_THROTTLED;
            if (is_useless || does_harm(s, t)) surge_remove(s, t);
            continue;
        }

        /* It is started again and again, so each series of attempts counts as one failed instance. */
        int64_t failed = u->forward ? watch_failures(s, &watch, t) / attempts : 0;
        if (failed) u->extras.last_failed = t->instance_id;
        n_failed += failed;
    }
    if (n_failed > u->extras.n_failed) u->extras.n_failed = n_failed;
}

const struct task *extras_find_watched(const struct sched *s, const struct updater *u)
{
    const struct job *j = updater_job(s, u);
    uint32_t left = u->forward ? j->n_extra : 0;
    for (const struct task *t = NULL; left && (t = store_job_previous(j, t)); left -= t->is_extra) {
        if (!t->is_extra || !task_is_available(s, t)) continue;
        int64_t check_ms = updater_watch_ends_with_check(u) ? config_check_timeout_ms(t->config) : 0;
        if (task_age_ms(s, t) < u->watch_ms + check_ms) return t;
    }
    return NULL;
}

bool extras_adopt(struct sched *s, const struct instance *i)
{
    const struct task *t = instance_task(s, i);
    if (!t || !t->is_extra || task_is_leaving(t)) return false;
    task_make_regular(s, t);
    return true;
}

static bool is_on_its_way_back(struct sched *s, const struct task *t)
{
    if (!task_is_instance(s, t) || task_is_available(s, t)) return false;
    return !gate_task_is_blocked(s, t) && !surge_gave_up_on(s, t);
}

/* The gate lets an unavailable instance go without an extra of the new version. One that is only moving would then be
 * the first to try that version, and lose its stand-in if the version fails. */
static bool is_moving_under_cover(struct sched *s, const struct instance *i, const struct task *t)
{
    const struct updater *u = i->updater;
    if (!u->surge || u->n_passed || !i->target || !updater_job(s, u)->n_extra) return false;
    if (t->status == API_SCHEDULE_STATUS_RUNNING || !is_on_its_way_back(s, t)) return false;
    if (status_in(t->status, TASKS_STOPPING)) return true;

    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    return ancestor && task_stop_cause(ancestor) != STOP_OWN_FAILURE;
}

/* A rollback removes an instance that extras_adopt() has made of an extra. It may still stand in for another one. */
static bool adopted_is_needed(struct sched *s, const struct instance *i, const struct task *t)
{
    struct updater *u = i->updater;
    if (i->target || !task_is_available(s, t) || t->config == u->version) return false;

    const struct job *j = updater_job(s, u);
    for (const struct task *other = NULL; (other = store_job_previous(j, other)); s->step.sla_looks++) {
        const struct plan_range *r = plan_range_of(&u->plan, other->instance_id);
        if ((!r || r->before) && is_on_its_way_back(s, other)) return true;
    }
    return false;
}

bool extras_delay_stop(struct sched *s, const struct instance *i, const struct task *t)
{
    if (i->updater->forward) return is_moving_under_cover(s, i, t);
    return adopted_is_needed(s, i, t);
}

static void on_retire(struct sched *s, struct sched_timer *t)
{
    update_wake(s, container_of(t, struct updater, extras.retire)->owner);
}

bool extras_retire(struct sched *s, struct updater *u)
{
    /* A release does not wait for the exit of an extra that has its version. */
    bool is_released = u->forward && u->watch_stage != WATCH_OF_EACH && !u->canaries;
    if (!u->surge || !surge_retire(s, updater_job(s, u), is_released ? u->version : NULL)) return false;
    sched_timer_set(s, &u->extras.retire, TIMER_NEEDS_FRAMEWORK, SURGE_RETIRE_MS, on_retire);
    return true;
}
