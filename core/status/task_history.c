/* getTaskHistory: what each stored task of a job ran, why it stopped, and how far back the stored tasks reach. */
#include "core/jobs/checks.h"
#include "core/jobspec/jobspec.h"
#include "core/record/record.h"
#include "core/status/status.h"
#include "core/tasks/tasks.h"

#include <assert.h>

enum {
    MAX_TASKS = 500,                      /* of the active ones, and of the terminal ones */
    MAX_CONFIGS = 2 * LIMIT_JOB_VERSIONS, /* tasks with further configs are listed without a version */
};

struct known_config {
    const struct config *config;
    bool is_of[LIMIT_JOB_VERSIONS]; /* by the index in inquiry.versions */
};

struct inquiry {
    struct command *c;
    struct api_task_history_result *result;
    struct job_versions versions;
    struct known_config configs[MAX_CONFIGS];
    uint32_t n_configs;
    size_t compared_bytes;
    bool is_partial;          /* the job has further tasks */
    int64_t first_created_ms; /* of the tasks so far */
    int64_t pruned_ms;        /* when the newest task terminated that is known to be missing; 0: none is */
};

/* NULL if too much has been compared already. */
static const struct known_config *find_config(struct inquiry *q, const struct config *config)
{
    for (uint32_t i = 0; i < q->n_configs; i++)
        if (q->configs[i].config == config) return &q->configs[i];
    if (q->n_configs == MAX_CONFIGS || q->compared_bytes > jobspec_diff_budget(config->api)) return NULL;

    struct known_config *known = &q->configs[q->n_configs++];
    known->config = config;
    for (uint32_t i = 0; i < q->versions.n; i++)
        known->is_of[i] = thrift_compare(&api_task_config_desc, q->versions.v[i]->job->task_config, config->api) == 0;
    q->compared_bytes += config->n_bytes;
    return known;
}

/* Of the versions with the task's config, the newest that existed when the task was created. A task that was changed in
 * place is older than all of them, and gets the first. 0: there is none. */
static int32_t version_of(const struct inquiry *q, const struct known_config *known, const struct task *t)
{
    int32_t number = 0;
    for (uint32_t i = 0; i < q->versions.n; i++) {
        if (!known->is_of[i]) continue;
        number = q->versions.v[i]->info->number;
        if (q->versions.v[i]->info->timestamp_ms <= task_created_ms(t)) break;
    }
    return number;
}

/* By the definition of core/tasks/availability.h, as far as the stored events show it. */
static void add_available_periods(struct api_task_origin *out, const struct task *t, struct arena *a)
{
    enum { MAX_PERIODS = 20 };
    struct api_period *periods = ARENA_ARRAY(a, struct api_period, t->n_events);
    uint32_t n = 0;
    bool was_available = false, is_unhealthy = false;
    for (uint32_t i = 0; i < t->n_events; i++) {
        enum api_task_event_note note = task_event_facts(&t->events[i])->note;
        if (note_is_health(note)) is_unhealthy = note == API_TASK_EVENT_NOTE_UNHEALTHY;

        bool is_available = t->events[i].status == API_SCHEDULE_STATUS_RUNNING && !is_unhealthy;
        if (is_available && !was_available)
            periods[n++] = (struct api_period){ .has_start_ms = true, .start_ms = t->events[i].timestamp_ms };
        if (!is_available && was_available) THRIFT_SET(&periods[n - 1], end_ms, t->events[i].timestamp_ms);
        was_available = is_available;
    }
    if (!n) return;

    out->n_available = n < MAX_PERIODS ? n : MAX_PERIODS;
    THRIFT_SET(out, available, periods + n - out->n_available);
}

static void add_task(struct inquiry *q, const struct task *t)
{
    assert(q->result->n_tasks < 2 * MAX_TASKS);
    struct api_task_origin *out = &q->result->tasks[q->result->n_tasks++];
    out->task_id = step_pin(&q->c->s->step, t)->id;
    if (t->is_extra) THRIFT_SET(out, extra, true);
    add_available_periods(out, t, q->c->a);
    if (status_in(t->status, TASKS_TERMINAL)) THRIFT_SET(out, failed, task_has_failed(t));
    for (uint32_t i = 0; i < t->n_events && !out->has_stopped_by; i++) {
        const struct api_planned_stop *stop = task_event_facts(&t->events[i])->stop;
        if (stop) THRIFT_SET(out, stopped_by, stop->cause);
    }

    const struct known_config *known = find_config(q, t->config);
    int32_t version = known ? version_of(q, known, t) : 0;
    if (version) THRIFT_SET(out, version, version);

    if (task_created_ms(t) < q->first_created_ms) q->first_created_ms = task_created_ms(t);
    bool lacks_ancestor = t->ancestor_id.p && !store_task(q->c->s->store, t->ancestor_id);
    if (lacks_ancestor && task_created_ms(t) > q->pruned_ms) q->pruned_ms = task_created_ms(t);
}

static void add_tasks_from(struct inquiry *q, const struct job *j, const struct task *t)
{
    for (int n = 0; t && n < MAX_TASKS; n++, t = store_job_previous(j, t)) add_task(q, t);
    if (t) q->is_partial = true;
}

/* Whether the record tells of tasks from before the oldest stored one, as it does after pruneTasks. */
static bool ran_before_first_task(const struct inquiry *q, const struct api_job_record *r)
{
    for (uint32_t i = 0; i < r->n_runs; i++) {
        const struct api_stored_run *run = &r->runs[i];
        if (run->last_exit && run->last_exit->task_id.n && run->last_exit->timestamp_ms < q->first_created_ms)
            return true;
    }
    for (uint32_t i = 1; i < q->versions.n; i++) {
        bool was_replaced_before = q->versions.v[i - 1]->info->timestamp_ms <= q->first_created_ms;
        if (was_replaced_before && version_was_available(r, q->versions.v[i]->info->number)) return true;
    }
    return false;
}

/* Pruning leaves no record, so this follows from its rules and from what refers to missing tasks. 0 if none. */
static int64_t complete_since_ms(const struct inquiry *q, const struct api_job_key *key)
{
    int64_t since_ms = history_kept_since_ms(q->c->s, key);

    /* The rules have taken nothing from a job that is younger than that. */
    const struct api_job_version *first = q->versions.n ? q->versions.v[q->versions.n - 1]->info : NULL;
    if (first && first->number == 1 && first->timestamp_ms > since_ms && q->first_created_ms > since_ms) since_ms = 0;

    if (!q->is_partial && q->first_created_ms > since_ms &&
        ran_before_first_task(q, record_load(q->c->s, key, q->c->a)))
        since_ms = q->first_created_ms;
    return q->pruned_ms > since_ms ? q->pruned_ms : since_ms;
}

void cmd_get_task_history(struct command *c)
{
    const struct api_job_key *key = ((const struct api_get_task_history_args *)c->args)->job;
    if (!job_is_known(c, key)) return;

    struct inquiry q = { .c = c,
                         .result = ARENA_NEW(c->a, struct api_task_history_result),
                         .versions = store_job_versions(c->s->store, key),
                         .first_created_ms = c->s->wall_ms };
    const struct job *j = store_job(c->s->store, key);
    THRIFT_SET(q.result, tasks, ARENA_ARRAY(c->a, struct api_task_origin, (size_t)2 * MAX_TASKS));
    if (j) {
        add_tasks_from(&q, j, store_job_previous(j, NULL));
        add_tasks_from(&q, j, store_job_last_terminal(j));
    }

    int64_t since_ms = complete_since_ms(&q, key);
    if (since_ms > 0) THRIFT_SET(q.result, complete_since_ms, since_ms);
    command_result(c)->task_history_result = q.result;
}
