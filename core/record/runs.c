/* The runs of batch and cron jobs. A run's outcome is stored in the transaction in which an attempt decides it, so it
 * never depends on which tasks are left. Instances that succeed cost no write, except for the last one. */
#include "core/record/record_impl.h"

#include "core/base/text.h"
#include "core/tasks/stop_cause.h"
#include "core/tasks/time_limit.h"

#include <assert.h>

enum { EXIT_MESSAGE_BYTES = 512 };

/* ---------------- tasks ---------------- */

bool task_has_failed(const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_FINISHED && !t->config->api->is_service) return false;
    return task_stop_cause(t) == STOP_OWN_FAILURE || task_exceeded_time_limit(t);
}

int64_t task_uptime_ms(const struct sched *s, const struct task *t)
{
    int64_t since_last_event = status_in(t->status, TASKS_TERMINAL) ? 0 : task_age_ms(s, t);
    for (const struct task_event *e = t->events; e < t->events + t->n_events; e++)
        if (e->status == API_SCHEDULE_STATUS_RUNNING) return task_last_event_ms(t) - e->timestamp_ms + since_last_event;
    return 0;
}

/* Mesos reports the status only in its message. */
static void set_exit_status(struct api_task_exit *e)
{
    static const char phrase[] = "exited with status ";
    const char *found = e->message.p ? strstr(e->message.p, phrase) : NULL;
    int64_t status = 0;
    e->has_exit_status =
        found && text_parse_i64(str_c(found + strlen(phrase)), &status) && status >= 0 && status <= UINT8_MAX;
    e->exit_status = e->has_exit_status ? (int32_t)status : 0;
}

struct api_task_exit *task_exit(const struct task *t, struct arena *a)
{
    const struct task_event *last = task_last_event(t);
    struct api_task_exit *e = ARENA_NEW(a, struct api_task_exit);
    e->task_id = arena_str(a, t->id);
    e->message = arena_str(a, last && last->message.n ? utf8_cut(last->message, EXIT_MESSAGE_BYTES)
                                                      : str_c(status_name(t->status)));
    THRIFT_SET(e, instance_id, t->instance_id);
    THRIFT_SET(e, status, t->status);
    THRIFT_SET(e, timestamp_ms, last ? last->timestamp_ms : 0);
    set_exit_status(e);
    return e;
}

enum api_job_reason attempt_outcome(const struct task *t)
{
    /* A task that is killed before it has an agent is deleted, and never becomes terminal. */
    if (!status_in(t->status, TASKS_TERMINAL)) return API_JOB_REASON_RUN_KILLED;

    if (task_has_failed(t)) return API_JOB_REASON_RUN_FAILED;

    /* A command that exits with 0 when it is told to stop has not done its work. */
    if (task_has_been_in(t, ST(KILLING))) return API_JOB_REASON_RUN_KILLED;

    if (t->status == API_SCHEDULE_STATUS_FINISHED) return API_JOB_REASON_RUN_SUCCEEDED;
    return API_JOB_REASON_RUN_KILLED;
}

/* ---------------- the list ---------------- */

struct api_stored_run *run_in_progress(const struct api_job_record *r)
{
    for (uint32_t i = 0; i < r->n_runs; i++)
        if (r->runs[i].is_open) return &r->runs[i];
    return NULL;
}

const struct api_stored_run *run_last_completed(const struct api_job_record *r)
{
    for (uint32_t i = 0; i < r->n_runs; i++)
        if (!r->runs[i].is_open && r->runs[i].outcome != API_JOB_REASON_RUN_SKIPPED) return &r->runs[i];
    return NULL;
}

struct api_stored_run *run_add(struct api_job_record *r, struct api_stored_run run)
{
    assert(run.has_outcome);
    assert(!run.is_open || !run_in_progress(r));
    if (r->n_runs < LIMIT_JOB_RUNS) r->n_runs++;
    memmove(r->runs + 1, r->runs, (r->n_runs - 1) * sizeof(*r->runs));
    r->runs[0] = run;
    return r->runs;
}

/* A run has the worst outcome of its attempts. In ascending order. */
enum severity { SEVERITY_NONE, SEVERITY_UNKNOWN, SEVERITY_KILLED, SEVERITY_REPLACED, SEVERITY_FAILED };

static enum severity severity(enum api_job_reason outcome)
{
    if (outcome == API_JOB_REASON_RUN_FAILED) return SEVERITY_FAILED;
    if (outcome == API_JOB_REASON_RUN_REPLACED) return SEVERITY_REPLACED;
    if (outcome == API_JOB_REASON_RUN_KILLED) return SEVERITY_KILLED;
    if (outcome == API_JOB_REASON_RUN_UNKNOWN) return SEVERITY_UNKNOWN;
    return SEVERITY_NONE;
}

bool run_worsen(struct api_stored_run *run, enum api_job_reason outcome)
{
    assert(run->is_open);
    if (severity(outcome) <= severity(run->outcome)) return false;
    run->outcome = outcome;
    return true;
}

void run_close(struct api_job_record *r, struct api_stored_run *run, int64_t finished_ms)
{
    assert(run->is_open);
    run->is_open = false;
    run->finished_ms = finished_ms > run->started_ms ? finished_ms : run->started_ms;
    if (run->outcome == API_JOB_REASON_RUN_SUCCEEDED) version_set_available(r, run->release);
}

enum api_job_state state_after_run(enum api_job_reason outcome)
{
    if (outcome == API_JOB_REASON_RUN_SUCCEEDED) return API_JOB_STATE_SUCCEEDED;
    if (outcome == API_JOB_REASON_RUN_FAILED) return API_JOB_STATE_FAILED;
    return API_JOB_STATE_STOPPED;
}

struct api_job_run run_describe(const struct api_stored_run *run, struct arena *a)
{
    struct api_job_run shown = { 0 };
    THRIFT_SET(&shown, started_ms, run->started_ms);
    if (run->release) THRIFT_SET(&shown, version, run->release);
    if (run->skipped) THRIFT_SET(&shown, skipped, run->skipped);
    if (run->is_open) {
        THRIFT_SET(&shown, state, API_JOB_STATE_RUNNING);
        THRIFT_SET(&shown, reason_code, API_JOB_REASON_RUN_IN_PROGRESS);
        return shown;
    }

    THRIFT_SET(&shown, finished_ms, run->finished_ms);
    THRIFT_SET(&shown, reason_code, run->outcome);
    THRIFT_SET(&shown, state, state_after_run(run->outcome));
    if (run->last_exit) {
        shown.last_exit = thrift_clone(&api_task_exit_desc, run->last_exit, a);
        set_exit_status(shown.last_exit); /* the storage form cannot tell 0 from none */
    }
    return shown;
}

/* ---------------- what cron reports ---------------- */

/* Skips in a row are one entry, so that they never displace the run that causes them. */
void record_run_skipped(struct sched *s, const struct api_job_key *key)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    struct api_stored_run skip = { .started_ms = s->wall_ms };
    THRIFT_SET(&skip, outcome, API_JOB_REASON_RUN_SKIPPED);
    if (!r->n_runs || r->runs[0].outcome != API_JOB_REASON_RUN_SKIPPED) run_add(r, skip);

    r->runs[0].finished_ms = s->wall_ms;
    r->runs[0].skipped += r->runs[0].skipped < INT32_MAX;
    record_store(s, r);
}

void record_run_waits(struct sched *s, const struct api_job_key *key)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    struct api_stored_run *run = run_in_progress(r);
    if (!run || run->successor_waits) return;
    THRIFT_SET(run, successor_waits, true);
    record_store(s, r);
}

void record_run_replaced(struct sched *s, const struct api_job_key *key)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    struct api_stored_run *run = run_in_progress(r);
    if (run) (void)run_worsen(run, API_JOB_REASON_RUN_REPLACED);
    record_store(s, r);
}

void record_run_not_created(struct sched *s, const struct api_job_key *key, struct str why)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    struct api_task_exit exit = { .task_id = STR(""), .message = why, .timestamp_ms = s->wall_ms };
    struct api_stored_run run = { .started_ms = s->wall_ms, .finished_ms = s->wall_ms, .last_exit = &exit };
    THRIFT_SET(&exit, status, API_SCHEDULE_STATUS_FAILED);
    THRIFT_SET(&run, outcome, API_JOB_REASON_RUN_FAILED);
    run_add(r, run);
    record_store(s, r);
}

/* ---------------- what tasks report ---------------- */

static bool attempt_has_just_ended(const struct task_changed *c)
{
    if (c->from < 0 || status_in((enum api_schedule_status)c->from, TASKS_TERMINAL)) return false;
    return c->deleted || status_in(c->task->status, TASKS_TERMINAL);
}

void runs_on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    if (!attempt_has_just_ended(c) || t->config->api->is_service) return;
    const struct job *j = store_job(s->store, task_job(t));
    if (j) record_check_during_change(s, j);
    if (!j || !j->record || !run_in_progress(j->record)) return;
    if (store_job_instance(j, t->instance_id)) return; /* it is being retried */

    struct api_stored_run trial = *run_in_progress(j->record);
    if (run_worsen(&trial, attempt_outcome(t))) {
        struct api_job_record *r = record_as_stored(s, &j->key, &s->step.scratch);
        if (!c->deleted) trial.last_exit = task_exit(t, &s->step.scratch);
        *run_in_progress(r) = trial;
        record_store(s, r);
    }

    /* The store is ahead of the announcements: other attempts of this step may yet decide the outcome. */
    if (j->n_tasks > j->n_terminal) return;
    struct ended_attempt *e = ARENA_NEW(&s->step.scratch, struct ended_attempt);
    *e = (struct ended_attempt){ step_pin(&s->step, t), s->records->ended };
    s->records->ended = e;
}

static bool exit_explains_run(const struct task *t, const struct api_stored_run *run)
{
    /* A task that was deleted before it had an agent has no exit. */
    if (!status_in(t->status, TASKS_TERMINAL)) return false;

    /* The success of the last instance says nothing about a run that another one has spoiled. */
    bool has_succeeded = attempt_outcome(t) == API_JOB_REASON_RUN_SUCCEEDED;
    return has_succeeded == (run->outcome == API_JOB_REASON_RUN_SUCCEEDED);
}

void runs_on_step_end(struct sched *s)
{
    for (const struct ended_attempt *e = s->records->ended; e; e = e->next) {
        const struct job *j = store_job(s->store, task_job(e->task));
        if (!j || !j->record || !run_in_progress(j->record) || j->n_tasks > j->n_terminal) continue;

        struct api_job_record *r = record_as_stored(s, &j->key, &s->step.scratch);
        struct api_stored_run *run = run_in_progress(r);
        if (!run->last_exit && exit_explains_run(e->task, run)) run->last_exit = task_exit(e->task, &s->step.scratch);
        run_close(r, run, s->wall_ms);
        record_store(s, r);
    }
    s->records->ended = NULL;
}
