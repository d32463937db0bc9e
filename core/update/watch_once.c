/* The update of a release watches a version once. After one task has lasted the watch, the others need only to start
 * well. The release says so in the job's record (ReleaseWatch in storage.thrift). */
#include "core/launch/plan.h"
#include "core/replace/surge.h"
#include "core/tasks/availability.h"
#include "core/tasks/passed_checks.h"
#include "core/thrift/update_watch.h"
#include "core/update/updater_impl.h"

/* Whether each task that this direction starts has a health check. */
static bool starts_checked_tasks(struct sched *s, const struct updater *u)
{
    if (u->forward) return u->version && config_has_check(u->version);

    const struct api_job_update_instructions *in = u->details->update->instructions;
    for (uint32_t i = 0; i < in->n_initial_state; i++)
        if (!launch_command(launch_plan_make(in->initial_state[i].task, &s->step.scratch))->health_check) return false;
    return true;
}

static void begin_release_watch(struct sched *s, struct updater *u)
{
    const struct api_job_update_summary *summary = u->details->update->summary;
    u->watch_stage = WATCH_OF_FIRST;
    u->start_well_ms =
        starts_checked_tasks(s, u) ? 0 : watch_of_start_ms(u->settings, summary->metadata, summary->n_metadata);
}

static bool extra_has_lasted(struct sched *s, const struct updater *u, const struct job *j)
{
    struct task_list extras = surge_extras(s, j);
    for (uint32_t i = 0; i < extras.n; i++) {
        const struct task *t = extras.v[i];
        if (t->config != u->version || !task_is_available(s, t) || features_judge_requests(s, t) == REQUESTS_DOUBTED)
            continue;
        if (task_has_lasted(s, t, u->watch_ms)) return true;
    }
    return false;
}

static bool needs_no_further_watch(struct sched *s, const struct updater *u, const struct job *j, bool with_extras)
{
    enum api_release_watch watch = j->record->release_watch;
    if (watch == API_RELEASE_WATCH_NO_TASK) return true;

    /* Each canary gets the whole watch. */
    if (watch != API_RELEASE_WATCH_FIRST_TASK || u->canaries) return false;

    /* A rollback returns to the version of an earlier release. */
    if (!u->forward || u->n_passed) return true;
    return with_extras && extra_has_lasted(s, u, j);
}

void watch_once_review(struct sched *s, struct updater *u, bool with_extras)
{
    const struct job *j = updater_job(s, u);
    if (!j || !j->record || j->record->release_watch == API_RELEASE_WATCH_NO_RELEASE) return;

    if (u->watch_stage == WATCH_OF_EACH) begin_release_watch(s, u);
    if (u->watch_stage == WATCH_IS_OVER || !needs_no_further_watch(s, u, j, with_extras)) return;
    u->watch_stage = WATCH_IS_OVER;
    u->watch_ms = u->start_well_ms;
}

static bool instance_has_started_well(const struct sched *s, const struct instance *i)
{
    const struct updater *u = i->updater;
    const struct task *t = instance_task(s, i);
    if (t && t->config != i->target && t->status != API_SCHEDULE_STATUS_KILLING) return false;
    if (!i->target) return true;

    /* An extra that has lasted the watch serves in its place. */
    if (u->watch_stage == WATCH_IS_OVER && updater_job(s, u)->n_extra) return true;
    return t && t->config == i->target && task_is_available(s, t) && task_age_ms(s, t) >= u->start_well_ms;
}

bool updater_has_started_well(const struct sched *s, const struct updater *u)
{
    if (!u->forward || u->watch_stage == WATCH_OF_EACH || u->canaries) return false;
    if (u->n_failed || u->at < u->plan.total || u->deferred) return false;
    for (const struct instance *i = u->working; i; i = i->working_next)
        if (!instance_has_started_well(s, i)) return false;
    return true;
}
