/* What happens when the time of a cron job has come, or a user starts it. The new run has the template as it is when
 * its tasks are created. */
#include "core/cron/cron_impl.h"

#include "core/base/logline.h"
#include "core/replace/replace.h"
#include "core/jobs/checks.h"
#include "core/placement/fit/holds.h"
#include "core/record/record.h"
#include "core/store/task.h"
#include "core/tasks/creation.h"
#include "core/thrift/job_key.h"

enum {
    /* Tasks that were not launched yet end at once. */
    FIRST_CHECK_MS = 1,
    /* A run is not resumed if its old tasks have ended longer ago. */
    RESUME_MS = 5 * 60 * 1000,
};

static uint32_t active_tasks(const struct job *job)
{
    return job ? job->n_tasks - job->n_terminal : 0;
}

static void log_failure(struct sched *s, const struct cron_job *j, const char *reason)
{
    cron_count(s, CRON_LAUNCH_FAILURES);
    logline(LOG_WARN, "cron-run-failed", "job=%s reason=%s", j->by_text.key.p, reason);
    record_run_not_created(s, &j->job->key,
                           arena_strf(&s->step.scratch, "Its tasks could not be created (%s).", reason));
}

bool cron_keys_agree(const struct cron_job *j)
{
    const struct api_job_key *of_tasks = j->job->cron->task_config->job;
    return of_tasks && job_key_eq(&j->job->key, of_tasks);
}

static void begin_run(struct sched *s, struct cron_job *j)
{
    const struct api_job_configuration *cron = j->job->cron;
    record_check(s, &j->job->key);
    struct config *config = store_intern_config(s->store, cron->task_config);
    if (!config)
        log_failure(s, j, "invalid-config");
    else if (!cron_keys_agree(j))
        log_failure(s, j, "job-keys-differ");
    else if (!creation_queue(s, config, 0, (uint32_t)cron->instance_count))
        log_failure(s, j, "no-room");
    config_unref(config);
}

/* Some tasks may have been replaced since they were killed. */
static void kill_tasks(struct sched *s, const struct job *job)
{
    if (job->n_in[API_SCHEDULE_STATUS_KILLING] < active_tasks(job))
        job_kill(s, &job->key, STR(MESSAGE_CRON_KILL), "cron", API_STOP_CAUSE_CRON);
}

static void on_check(struct sched *s, struct sched_timer *t)
{
    struct cron_job *j = container_of(t, struct cron_job, waiting);
    if (!active_tasks(j->job)) {
        begin_run(s, j);
        return;
    }
    kill_tasks(s, j->job);
    j->backoff_ms =
        truncated_backoff(s, j->backoff_ms, s->config.cron_start_initial_backoff, s->config.cron_start_max_backoff);
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, j->backoff_ms, on_check);
}

static void wait_for_end(struct sched *s, struct cron_job *j)
{
    j->backoff_ms = 0;
    sched_timer_set(s, &j->waiting, TIMER_NEEDS_NOTHING, FIRST_CHECK_MS, on_check);
}

/* Unset or unknown: KILL_EXISTING, as in Aurora. Old templates may have RUN_OVERLAP, which does the same as CANCEL_NEW.
 */
static bool kills_existing(const struct api_job_configuration *cron)
{
    return cron->cron_collision_policy != API_CRON_COLLISION_POLICY_CANCEL_NEW &&
           cron->cron_collision_policy != API_CRON_COLLISION_POLICY_RUN_OVERLAP;
}

/* A fit_leaves_fn: the whole run makes room. */
static bool is_of_run(const struct task *t, void *unused)
{
    (void)t;
    (void)unused;
    return true;
}

static void on_stop(struct sched *s, struct replacement *r);
static void on_news(struct sched *s, struct replacement *r);

/* If one task of the next run can start, the others can follow it. So the first task decides, and the rest pass the
 * gate only for their holds. Returns whether the first one has been stopped, or there is none. */
static bool stop_through_gate(struct sched *s, struct cron_job *j, bool even_if_blocked)
{
    static const struct replacement_hooks hooks = { .on_stop = on_stop, .on_news = on_news };
    const struct job *job = j->job;
    struct replacement_request w = { .cause = GATE_CRON,
                                     .message = STR(MESSAGE_CRON_KILL),
                                     .successor = store_intern_config(s->store, job->cron->task_config),
                                     .even_if_blocked = even_if_blocked,
                                     .leaves = is_of_run,
                                     .hooks = &hooks,
                                     .arg = j };
    bool waits = false;
    struct task_list l = job_active_tasks(s, &job->key, NULL, 0);
    for (uint32_t i = 0; i < l.n && !waits; i++) {
        w.task = l.v[i];
        if (w.even_if_blocked && (w.task->instance_id >= job->cron->instance_count || !step_has_capacity(&s->step)))
            break;
        if (!gate_protects(s, w.task, w.successor)) continue;
        waits = replacement_waits(replacement_start(s, &w));
        w.even_if_blocked = true;
    }
    config_unref(w.successor);
    return !waits;
}

static void replace_run(struct sched *s, struct cron_job *j, bool even_if_blocked)
{
    j->is_at_gate = !stop_through_gate(s, j, even_if_blocked);
    if (j->is_at_gate) {
        record_run_waits(s, &j->job->key);
        return;
    }

    replacement_withdraw_all(s, j->job->text, PARTY_CRON);
    record_run_replaced(s, &j->job->key);
    kill_tasks(s, j->job);
    wait_for_end(s, j);
}

static void on_stop(struct sched *s, struct replacement *r)
{
    replace_run(s, r->request.arg, true);
}

static void on_news(struct sched *s, struct replacement *r)
{
    if (replacement_has_ended(r)) cron_review_wish(s, r->request.arg);
}

static void on_review(struct sched *s, struct sched_timer *t)
{
    struct cron_job *j = container_of(t, struct cron_job, waiting);
    if (kills_existing(j->job->cron))
        replace_run(s, j, false);
    else
        cron_leave_gate(s, j);
}

void cron_review_wish(struct sched *s, struct cron_job *j)
{
    if (j->is_at_gate) sched_timer_set(s, &j->waiting, TIMER_NEEDS_FRAMEWORK, 0, on_review);
}

void cron_leave_gate(struct sched *s, struct cron_job *j)
{
    if (!j->is_at_gate) return;
    j->is_at_gate = false;
    sched_timer_cancel(s, &j->waiting);
    replacement_withdraw_all(s, j->job->text, PARTY_CRON);
}

enum trigger_effect { TRIGGER_IS_REDUNDANT, TRIGGER_BEGINS, TRIGGER_IS_SKIPPED, TRIGGER_REPLACES };

static enum trigger_effect effect_of_trigger(struct sched *s, const struct cron_job *j, bool even_if_blocked)
{
    /* A run that waits at the gate uses the timer too. It gives way to a trigger that goes ahead in any case. */
    bool is_waiting = j->is_at_gate ? !even_if_blocked : sched_timer_is_set(&j->waiting);
    if (is_waiting || creation_of(s, j->job->cron->task_config->job)) return TRIGGER_IS_REDUNDANT;

    if (!active_tasks(j->job)) return TRIGGER_BEGINS;
    return kills_existing(j->job->cron) ? TRIGGER_REPLACES : TRIGGER_IS_SKIPPED;
}

void cron_plan_start(struct command *c, struct call_plan *plan, const struct cron_job *j)
{
    enum trigger_effect effect = effect_of_trigger(c->s, j, true);
    const char *size = command_count(c, (uint32_t)j->job->cron->instance_count, "instance");
    if (effect == TRIGGER_IS_REDUNDANT)
        plan_add(plan, API_PLAN_STEP_KIND_KEEP, "Nothing is started: a run is already starting.");
    else if (effect == TRIGGER_IS_SKIPPED)
        plan_add(plan, API_PLAN_STEP_KIND_CANCEL, "This run is skipped, because another one is in progress.");
    else
        plan_add(plan, API_PLAN_STEP_KIND_START, "This starts %s, outside the schedule.", size);

    if (effect == TRIGGER_REPLACES) {
        plan_add(plan, API_PLAN_STEP_KIND_HARM, "The run in progress is killed, and may leave its work half done.");
        plan_add(plan, API_PLAN_STEP_KIND_WAIT, "The new run starts some seconds after that one has terminated.");
    }
    plan_add(plan, API_PLAN_STEP_KIND_KEEP, "The next run on the schedule takes place as planned.");
}

void cron_trigger(struct sched *s, struct cron_job *j, bool even_if_blocked)
{
    enum trigger_effect effect = effect_of_trigger(s, j, even_if_blocked);
    if (even_if_blocked) cron_leave_gate(s, j);

    bool starting = effect == TRIGGER_IS_REDUNDANT;
    logline(LOG_INFO, "cron-triggered", "job=%s active=%u policy=%s starting=%s", j->by_text.key.p,
            active_tasks(j->job), kills_existing(j->job->cron) ? "KILL_EXISTING" : "CANCEL_NEW",
            starting ? "true" : "false");
    cron_count(s, starting ? CRON_CONCURRENT_RUNS : CRON_TRIGGERS);
    if (starting) return;
    if (effect == TRIGGER_BEGINS) {
        begin_run(s, j);
        return;
    }

    cron_count(s, CRON_COLLISIONS);
    if (effect == TRIGGER_IS_SKIPPED)
        record_run_skipped(s, &j->job->key);
    else
        replace_run(s, j, even_if_blocked);
}

/* ---------------- a new leader ---------------- */

static bool run_was_waiting(struct sched *s, const struct job *job)
{
    if (!active_tasks(job)) {
        const struct task *t = store_job_latest_task(job);
        return t && task_was_stopped_for(t, API_STOP_CAUSE_CRON) && s->wall_ms - task_last_event_ms(t) < RESUME_MS;
    }
    if (!job->n_in[API_SCHEDULE_STATUS_KILLING]) return false;
    struct task_list l = store_job_current_tasks(s->store, &job->key, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++)
        if (l.v[i]->status == API_SCHEDULE_STATUS_KILLING && task_was_stopped_for(l.v[i], API_STOP_CAUSE_CRON))
            return true;
    return false;
}

/* For the killed tasks from `t` backwards, of one run at most. */
static void hold_places(struct sched *s, const struct job *job, const struct task *t, const struct config *config)
{
    int32_t size = job->cron->instance_count;
    for (int32_t n = 0; t && n < size && task_was_stopped_for(t, API_STOP_CAUSE_CRON);
         t = store_job_previous(job, t), n++) {
        if (t->instance_id < size) hold_inherit(s, t, config);
    }
}

/* A run that was waiting goes on, unlike one that was due while there was no leader. */
static bool run_was_at_gate(const struct sched *s, const struct cron_job *j)
{
    const struct job *job = j->job;
    const struct api_stored_run *run = job->record ? run_in_progress(job->record) : NULL;
    if (!run) return false;
    if (run->successor_waits) return true;

    /* Releases before 0.7 store only the verdict that the wait has caused: PENDING, although no task is. */
    if (job->record->reason != API_JOB_REASON_PENDING || job->n_in[API_SCHEDULE_STATUS_PENDING] || !j->zone)
        return false;
    int64_t due_ms = schedule_next(&j->schedule, j->zone, run->started_ms);
    return due_ms >= 0 && due_ms <= s->wall_ms;
}

void cron_resume(struct sched *s, struct cron_job *j)
{
    if (!run_was_waiting(s, j->job)) {
        j->is_at_gate = run_was_at_gate(s, j);
        cron_review_wish(s, j);
        return;
    }
    wait_for_end(s, j);

    struct config *config = store_intern_config(s->store, j->job->cron->task_config);
    if (!config) return;
    hold_places(s, j->job, store_job_previous(j->job, NULL), config);
    hold_places(s, j->job, store_job_last_terminal(j->job), config);
    config_unref(config);
}
