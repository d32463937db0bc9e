/* The last check of a release, a revert or a rollback. A service that has passed early may have failed while the later
 * jobs were deployed, and one that the release has not changed may not work with those that it has. */
#include "core/release/release_impl.h"

#include "core/record/record.h"
#include "core/tasks/failed_checks.h"
#include "core/tasks/tasks.h"

/* The client uses the same times for a file without an application. */
enum {
    STEADY_MS = 30 * 1000,   /* for which a service must stay available after a crash */
    PATIENCE_MS = 90 * 1000, /* covers the default backoff after a crash, and then STEADY_MS */
    AFTERMATH_MS = 5000, /* after the change of another job, within which a running service may fail because of it */
    REPORT_MS = 2000,    /* in which a health check usually has its result */
    EXAMINED_TASKS = 16, /* of one job; those that changed last */
};

static bool is_checked(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    if (!job_is_live(s, j->key) || store_cron_job(s->store, j->key)) return false;
    if (execution_is_turned_back(x))
        return j->state == API_RELEASE_JOB_STATE_ROLLED_BACK && j->action != API_RELEASE_ACTION_NONE;

    /* Skip a job that another command has deployed since. */
    if (job_was_redeployed(s, j) || member_of_other(s, x->release->application, j->key)) return false;

    /* A revert keeps some jobs with data as they are, and those must work too. */
    if (j->state == API_RELEASE_JOB_STATE_KEPT) return x->release->reverts_to && j->action != API_RELEASE_ACTION_STOP;
    return j->state == API_RELEASE_JOB_STATE_DONE;
}

static bool is_unchanged(const struct api_release_job *j)
{
    return j->action == API_RELEASE_ACTION_NONE && !j->restart_id.p;
}

/* Whether the service `j` may fail because of what the release has done with the job `k`. */
static bool may_suffer_from(const struct api_release_job *j, const struct api_release_job *k, bool has_check)
{
    if (k->action == API_RELEASE_ACTION_STOP) return k->state == API_RELEASE_JOB_STATE_DONE;

    /* A service that has been started anew after a migration has been watched. */
    if (k->action == API_RELEASE_ACTION_RUN) return k > j || is_unchanged(j);

    /* It may call the services before it. If it crashes for that, it has done so during their watch. */
    return has_check && k < j && is_unchanged(j) && !is_unchanged(k) && k->action != API_RELEASE_ACTION_SCHEDULE;
}

/* For how much longer the service may be hit by the change of another job. */
static int64_t aftermath_left_ms(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    const struct api_task_config *task = record_job(s, record_load(s, j->key, &s->step.scratch)).task_config;
    const struct api_health_check *check = task ? task_health_check(s, task) : NULL;
    int64_t changed_ms = 0;
    for (const struct api_release_job *k = x->release->jobs; k < x->release->jobs + x->release->n_jobs; k++)
        if (k->finished_ms > changed_ms && may_suffer_from(j, k, check != NULL)) changed_ms = k->finished_ms;
    if (!changed_ms || changed_ms > s->wall_ms || execution_is_turned_back(x)) return 0;

    /* Its health check must have had a turn. */
    int64_t turn_ms = check ? (int64_t)(check->interval_secs * 1000) + REPORT_MS : 0;
    if (turn_ms > STEADY_MS) turn_ms = STEADY_MS;
    return changed_ms + (turn_ms > AFTERMATH_MS ? turn_ms : AFTERMATH_MS) - s->wall_ms;
}

static bool keeps_crashing(const struct api_job_status_result *status)
{
    return status->reason_code == API_JOB_REASON_CRASH_LOOP || status->reason_code == API_JOB_REASON_THROTTLED;
}

static bool tolerates_failures(struct sched *s, const struct api_release_job *j,
                               const struct api_job_status_result *status)
{
    int32_t version = record_load(s, j->key, &s->step.scratch)->release;
    const struct api_stored_job_version *v = store_job_version(s->store, j->key, version);
    return v && v->settings && status->failing < status->active && status->failing <= v->settings->max_failed_instances;
}

/* For how long all instances must have been available. */
static int64_t watch_ms_of(struct sched *s, const struct api_release_job *j, const struct api_job_status_result *status,
                           bool has_crashed)
{
    /* An update and a restart have watched their instances. A rollback starts a job that the release has stopped. */
    bool is_new = j->action == API_RELEASE_ACTION_CREATE || j->action == API_RELEASE_ACTION_STOP;
    if (!is_new && !has_crashed) return 0;

    /* Without a health check, the watch is the only statement of how long a start takes. */
    const struct api_task_config *task = record_job(s, record_load(s, j->key, &s->step.scratch)).task_config;
    int64_t whole_ms = task && !task_health_check(s, task) ? status->watch_ms : 0;
    if (has_crashed) return whole_ms > STEADY_MS ? whole_ms : STEADY_MS;

    /* With one, skip a long watch, such as the default, which is meant for updates. */
    return status->watch_ms > STEADY_MS ? whole_ms : status->watch_ms;
}

/* Returns true, since the check is over. */
static bool fail(struct sched *s, struct execution *x, struct api_release_job *j,
                 const struct api_job_status_result *status)
{
    if (!execution_is_turned_back(x))
        return forward_fail(s, x, j, job_add_cause(s, j, "It has not stayed available."), status->summary);
    execution_mark(s, x, j, API_RELEASE_JOB_STATE_FAILED, "has its earlier version, but has not stayed available");
    return true;
}

/* ---------------- a service that was in trouble before ---------------- */

/* Whether a task that has started since then has crashed. */
static bool has_crashed_anew(struct sched *s, const struct job *job, int64_t since_ms)
{
    const struct task *last = store_job_last_terminal(job);
    return last && task_has_failed(last) && task_last_event_ms(last) - task_uptime_ms(s, last) >= since_ms;
}

/* The release may have cured the service, so its instances need not sit out their penalty. */
static void end_penalties(struct sched *s, const struct job *job)
{
    const struct task *t = NULL;
    for (int i = 0; i < EXAMINED_TASKS && (t = store_job_previous(job, t)); i++) {
        if (t->status != API_SCHEDULE_STATUS_THROTTLED) continue;
        task_restart(s, t, STR("Started again for the last check of a release"));
        return;
    }
}

/* Such a service need only not be down. If it has been down all along, the release fails at its end without a rollback,
 * which would undo other fixes and repair nothing. Returns whether the job's check is over. */
static bool check_troubled_service(struct sched *s, struct execution *x, struct api_release_job *j,
                                   const struct api_job_status_result *status)
{
    /* An earlier round may have judged it. */
    if (!service_is_down(s, j->key) || j->remark.n || (x->down.job && job_key_eq(x->down.job, j->key))) return true;

    const struct job *job = store_job(s->store, j->key);
    int64_t waited_ms = s->mono_ms - x->op.progress_ms;
    bool is_starting =
        status->available || job->n_in[API_SCHEDULE_STATUS_ASSIGNED] || job->n_in[API_SCHEDULE_STATUS_STARTING];
    if (waited_ms < (is_starting ? PATIENCE_MS : STEADY_MS) && !has_crashed_anew(s, job, s->wall_ms - waited_ms)) {
        if (!is_starting) end_penalties(s, job);
        return execution_wait(s, x, j->key, status->summary);
    }
    if (!j->was_down) return fail(s, x, j, status);

    if (x->down.job) {
        j->remark = STR("is still down too");
        x->is_changed = true;
        return true;
    }

    const char *reason = job_add_cause(s, j, "It was down before the release, and still is.");
    struct api_release_failure failure = { .job = j->key,
                                           .reason = str_c(reason),
                                           .details = status->summary,
                                           .task_exit = job_failure_since(s, j->key, j->started_ms),
                                           .has_is_abort = true };
    THRIFT_SET(&failure, is_deployed, true);
    x->down = *(struct api_release_failure *)thrift_clone(&api_release_failure_desc, &failure, &x->op.arena);
    return true;
}

/* ---------------- any service ---------------- */

/* Returns whether the job's check is over. */
static bool check_service(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!is_checked(s, x, j)) return true;
    if (!execution_take_turn(s, x)) return false;

    /* Judge nothing while Mesos is disconnected, or while the service may only be missing its database. */
    bool may_judge = s->connected ? execution_has_lock(s, x) : operation_wait(&x->op, NOT_CONNECTED);
    if (!may_judge) {
        x->op.progress_ms = s->mono_ms;
        return false;
    }

    if (!(is_unchanged(j) && j->was_down) && aftermath_left_ms(s, x, j) > 0)
        return execution_wait(s, x, j->key, STR("It must stay available after the changes of other jobs."));

    const struct api_job_status_result *status = job_status_of(s, j);
    bool was_in_trouble = is_unchanged(j) && (j->was_down || j->was_failing);
    if (was_in_trouble && !x->release->reverts_to) return check_troubled_service(s, x, j, status);

    const struct api_task_exit *crash = job_failure_since(s, j->key, j->finished_ms);
    int64_t waited_ms = s->mono_ms - x->op.progress_ms, watch_ms = watch_ms_of(s, j, status, crash != NULL);
    bool is_late = waited_ms >= PATIENCE_MS + (watch_ms > STEADY_MS ? watch_ms : 0);
    if (status->failing) {
        if (tolerates_failures(s, j, status)) return true;

        /* Its status still counts crashes from before the release, but it has been available for the whole check. */
        bool has_stayed_available = !crash && status->available == status->active && status->steady_ms >= PATIENCE_MS;
        if (is_late && has_stayed_available) return true;

        /* Fail only if the service crashes again during this check. Until now it may have lacked a later job of the
         * file. */
        bool has_crashed_again = crash && crash->timestamp_ms > s->wall_ms - waited_ms;
        if (is_late || (has_crashed_again && keeps_crashing(status))) return fail(s, x, j, status);
        return execution_wait(s, x, j->key, status->summary);
    }

    /* A service without any instance does not work, whatever has taken them. */
    bool is_down = status->active && !status->available;
    if (is_late) return !is_down || fail(s, x, j, status);
    if (failed_checks_are_tolerated(s, j->key)) return execution_wait(s, x, j->key, STR("A health check has failed."));
    if (!watch_ms && !is_down) return true;
    return execution_watch(s, x, j, status, watch_ms);
}

bool last_check_advance(struct sched *s, struct execution *x)
{
    struct last_check *check = &x->check;
    bool was_turned_back = execution_is_turned_back(x);
    while (check->n_passed < x->release->n_jobs && execution_is_turned_back(x) == was_turned_back) {
        uint32_t n_waits = x->waits.all;
        if (!check_service(s, x, &x->release->jobs[check->n_passed])) {
            check->is_stale |= check->n_passed && x->waits.all != n_waits;
            return false;
        }

        /* Those that have passed may have failed during a wait, so only a round without one counts. */
        if (++check->n_passed == x->release->n_jobs && check->is_stale) *check = (struct last_check){ 0 };
    }
    *check = (struct last_check){ 0 };
    return true;
}
