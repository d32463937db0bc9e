/* Finds out from the tasks what became of a job's runs under a leader that kept no record. Runs that the record has
 * closed stay as they are. */
#include "core/record/record_impl.h"

#include "core/base/map.h"

#include <assert.h>

const struct task *job_next_older(const struct job *j, const struct task *t)
{
    const struct task *next = store_job_previous(j, t);
    if (next) return next;

    /* The terminal tasks follow the active ones, and nothing follows them. */
    if (t && status_in(t->status, TASKS_TERMINAL)) return NULL;
    return store_job_last_terminal(j);
}

int64_t job_launched_ms(const struct job *j)
{
    int64_t newest = 0;
    uint32_t looks = LIMIT_RECORD_LOOKS;
    for (const struct task *t = job_next_older(j, NULL); t && looks--; t = job_next_older(j, t))
        if (!t->ancestor_id.p && task_created_ms(t) > newest) newest = task_created_ms(t);
    return newest;
}

/* Runs do not overlap, so a task that had terminated when a run began is of an earlier one. `retried` has the ids of
 * the tasks whose successors are in that run. */
static bool precedes_run(const struct task *t, int64_t started_ms, const struct map *retried)
{
    if (!status_in(t->status, TASKS_TERMINAL)) return false;
    if (map_find(retried, t->id)) return false;
    return task_created_ms(t) < started_ms && task_last_event_ms(t) <= started_ms;
}

/* Fills in when the last runs began, newest first, and returns their number. */
static uint32_t find_starts(const struct job *j, int64_t starts[LIMIT_JOB_RUNS])
{
    struct map retried = { 0 };
    struct arena links = { 0 };
    bool start_is_known = false; /* a first attempt of the run has been seen */
    uint32_t n = 0, looks = LIMIT_RECORD_LOOKS;
    for (const struct task *t = job_next_older(j, NULL); t && looks--; t = job_next_older(j, t)) {
        bool is_another_run = !n || (start_is_known && precedes_run(t, starts[n - 1], &retried));
        if (is_another_run) {
            if (n == LIMIT_JOB_RUNS || t->config->api->is_service) break;
            starts[n++] = task_created_ms(t);
            start_is_known = false;
        }

        assert(n > 0);
        if (task_created_ms(t) < starts[n - 1]) starts[n - 1] = task_created_ms(t);
        if (!t->ancestor_id.p)
            start_is_known = true;
        else if (!map_find(&retried, t->ancestor_id))
            map_add(&retried, ARENA_NEW(&links, struct map_link), t->ancestor_id);
    }

    map_clear(&retried);
    arena_release(&links);
    return n;
}

/* Whether the state machine has left this terminal task without a successor, which may have been pruned. */
static bool is_final_attempt(const struct task *t)
{
    /* A task that somebody has killed is not retried, however it ends. */
    if (task_has_been_in(t, ST(KILLING))) return true;

    /* A failure is retried until the job's limit; -1 means forever. */
    if (t->status == API_SCHEDULE_STATUS_FAILED) {
        int32_t max_failures = t->config->api->max_task_failures;
        if (!task_has_failed(t) || max_failures == -1) return false;
        return t->failure_count >= max_failures;
    }

    /* A task that was lost, or killed by Mesos, is always retried. */
    if (t->status != API_SCHEDULE_STATUS_FINISHED) return false;

    /* So is one that finished while it was being restarted, drained or preempted. */
    bool was_stopping = t->n_events >= 2 && status_in(t->events[t->n_events - 2].status, TASKS_STOPPING);
    return !was_stopping;
}

struct run_tasks {
    const struct task *last; /* the terminal task that ended last */
    int32_t n_succeeded;
    bool is_partial; /* there are more tasks than were examined */
};

/* Worsens an open run by the final attempts that were created from its start until `until_ms`. */
static struct run_tasks apply_attempts(const struct job *j, struct api_stored_run *run, int64_t until_ms,
                                       struct arena *a)
{
    struct run_tasks found = { 0 };
    const struct task *t = store_job_last_terminal(j);
    for (uint32_t looks = LIMIT_RECORD_LOOKS; t && looks; t = store_job_previous(j, t), looks--) {
        if (task_created_ms(t) < run->started_ms || task_created_ms(t) >= until_ms) continue;
        if (!found.last) found.last = t;
        if (!is_final_attempt(t)) continue;
        found.n_succeeded += attempt_outcome(t) == API_JOB_REASON_RUN_SUCCEEDED;
        if (run_worsen(run, attempt_outcome(t))) run->last_exit = task_exit(t, a);
    }
    found.is_partial = t != NULL;
    return found;
}

/* Tasks that are killed while pending leave no trace, so a success needs `instances` witnesses. */
static void complete_run(const struct job *j, struct api_job_record *r, struct api_stored_run *run, int64_t until_ms,
                         int32_t instances, struct arena *a)
{
    struct run_tasks found = apply_attempts(j, run, until_ms, a);
    if (found.n_succeeded < instances && !found.is_partial) (void)run_worsen(run, API_JOB_REASON_RUN_UNKNOWN);
    if (found.last && !run->last_exit) run->last_exit = task_exit(found.last, a);
    run_close(r, run, found.last ? task_last_event_ms(found.last) : run->started_ms);
}

void runs_derive(const struct sched *s, const struct job *j, struct api_job_record *r, bool may_close, struct arena *a)
{
    /* The runs that began after the last launch on record, newest first. */
    int64_t starts[LIMIT_JOB_RUNS], launched_ms = job_launched_ms(j);
    uint32_t n = launched_ms > r->launched_ms || !r->n_runs ? find_starts(j, starts) : 0;
    while (n && starts[n - 1] <= r->launched_ms) n--;
    if (launched_ms > r->launched_ms) r->launched_ms = launched_ms;

    /* Each of them ends the one before. Of a run that was never on record, the size is unknown. */
    struct api_stored_run *run = run_in_progress(r), fresh = { .is_open = true };
    int32_t instances = r->instances;
    THRIFT_SET(&fresh, outcome, API_JOB_REASON_RUN_SUCCEEDED);
    while (n--) {
        if (run) complete_run(j, r, run, starts[n], instances, a);
        fresh.started_ms = starts[n];
        run = run_add(r, fresh);
        instances = 1;
    }

    const struct task *active = store_job_previous(j, NULL);
    if (active && !run && !active->config->api->is_service) { /* the clock of its leader was behind */
        fresh.started_ms = task_created_ms(active) < s->wall_ms ? task_created_ms(active) : s->wall_ms;
        run = run_add(r, fresh);
    }
    if (run && !active && may_close)
        complete_run(j, r, run, INT64_MAX, instances, a);
    else if (run)
        (void)apply_attempts(j, run, INT64_MAX, a);
}
