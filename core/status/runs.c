/* Exits and runs are not stored; they follow from the tasks. */
#include "core/base/map.h"
#include "core/base/text.h"
#include "core/sched/stop_cause.h"
#include "core/sched/time_limit.h"
#include "core/status/status.h"

enum { EXIT_MESSAGE_BYTES = 512 };

bool task_has_failed(const struct task *t)
{
    if (t->status == API_SCHEDULE_STATUS_FINISHED && !t->config->api->is_service) return false;
    return task_stop_cause(t) == STOP_OWN_FAILURE || task_exceeded_time_limit(t);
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
    THRIFT_SET(e, timestamp_ms, task_last_event_ms(t));

    /* Mesos reports the status only in its message. */
    static const char phrase[] = "exited with status ";
    const char *found = strstr(e->message.p, phrase);
    int64_t status;
    if (found && text_parse_i64(str_c(found + strlen(phrase)), &status) && status >= 0 && status <= UINT8_MAX)
        THRIFT_SET(e, exit_status, (int32_t)status);
    return e;
}

/* The last attempt of an instance. An active one outweighs a failed one, which outweighs a killed one. */
static void add_final_attempt(struct api_job_run *run, const struct task *t, struct arena *a)
{
    if (!status_in(t->status, TASKS_TERMINAL)) run->state = API_JOB_STATE_RUNNING;
    if (run->state == API_JOB_STATE_RUNNING || run->state == API_JOB_STATE_FAILED) return;
    if (!run->has_finished_ms) THRIFT_SET(run, finished_ms, task_last_event_ms(t));

    enum api_job_state before = run->state;
    if (task_has_failed(t))
        run->state = API_JOB_STATE_FAILED;
    else if (task_stop_cause(t) != STOP_OWN_FAILURE) /* it did not exit by itself */
        run->state = API_JOB_STATE_STOPPED;
    if (!run->last_exit || run->state != before) run->last_exit = task_exit(t, a);
}

/* Active tasks, then terminal ones; of each the most recently changed first. */
static const struct task *next_older(const struct job *j, const struct task *t)
{
    const struct task *next = store_job_previous(j, t);
    return next || (t && status_in(t->status, TASKS_TERMINAL)) ? next : store_job_last_terminal(j);
}

/* Runs do not overlap. Going back in time, a run is complete at the first task that terminated before it began. */
uint32_t job_runs(const struct job *j, struct api_job_run *runs, uint32_t max, int64_t *budget, struct arena *a)
{
    struct map retried = { 0 };
    struct arena links = { 0 };
    struct api_job_run *run = NULL;
    bool start_is_known = false;
    uint32_t n = 0;
    for (const struct task *t = next_older(j, NULL); t && (--*budget > 0 || !n); t = next_older(j, t)) {
        int64_t created_ms = t->n_events ? t->events[0].timestamp_ms : 0;
        bool was_retried = map_find(&retried, t->id);
        if (!run || (start_is_known && !was_retried && status_in(t->status, TASKS_TERMINAL) &&
                     created_ms < run->started_ms && task_last_event_ms(t) <= run->started_ms)) {
            if (n == max || t->config->api->is_service) break;
            run = &runs[n++];
            THRIFT_SET(run, state, API_JOB_STATE_SUCCEEDED);
            THRIFT_SET(run, started_ms, created_ms);
            start_is_known = false;
        }

        if (created_ms < run->started_ms) run->started_ms = created_ms;
        if (!was_retried) add_final_attempt(run, t, a);
        if (!t->ancestor_id.p)
            start_is_known = true;
        else if (!map_find(&retried, t->ancestor_id))
            map_add(&retried, ARENA_NEW(&links, struct map_link), t->ancestor_id);
    }

    while (retried.first) map_remove(&retried, retried.first);
    arena_release(&links);
    return n;
}
