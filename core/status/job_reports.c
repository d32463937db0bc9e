/* getJobReports: the status and the tasks of many jobs in one call. */
#include "core/sched/read.h"
#include "core/status/status.h"
#include "core/store/answer_tasks.h"

enum { JOB_COST = 20 }; /* in tasks */

struct reporting {
    struct batched_read read; /* first member */
    const struct api_get_job_reports_args *args;
    struct api_job_reports *result;
};

/* The list ends with `last`. Adds at most `max` of its tasks. */
static void add_tasks(struct api_job_report *out, const struct job *j, const struct task *last, uint32_t max,
                      enum api_reported_tasks which, struct arena *a)
{
    for (const struct task *t = last; t && max--; t = store_job_previous(j, t)) {
        struct api_scheduled_task *task = task_without_data(t, a);
        if (which == API_REPORTED_TASKS_LATEST) task->assigned_task->task = NULL;
        out->tasks[out->n_tasks++] = *task;
    }
}

/* The report points into the store. */
static struct api_job_report report_job(struct sched *s, const struct reporting *k, struct api_job_key *key,
                                        struct arena *a)
{
    /* A large job would hold the loop. getJobStatus reads it in batches. */
    struct api_job_report out = { 0 };
    const struct job *j = store_job(s->store, key);
    if (!j || j->n_tasks > LIMIT_READ_ROWS) return out;

    out.status = job_status_in_one_step(s, key, a);
    enum api_reported_tasks which = k->args->tasks;
    if (which == API_REPORTED_TASKS_NONE) return out;

    uint32_t max_ended = which == API_REPORTED_TASKS_LATEST ? LIMIT_LATEST_ENDED_TASKS : j->n_tasks;
    THRIFT_SET(&out, tasks, ARENA_ARRAY(a, struct api_scheduled_task, j->n_tasks));
    add_tasks(&out, j, store_job_previous(j, NULL), j->n_tasks, which, a);
    add_tasks(&out, j, store_job_last_terminal(j), max_ended, which, a);
    THRIFT_SET(&out, omitted_tasks, (int32_t)(j->n_tasks - out.n_tasks));
    return out;
}

static bool report_next_jobs(struct sched *s, struct batched_read *read)
{
    struct reporting *k = (struct reporting *)read;
    struct api_job_reports *out = k->result;
    for (uint32_t cost = 0; cost < LIMIT_READ_ROWS;) {
        if (out->n_reports == k->args->n_jobs || read->arena.used > LIMIT_JOB_REPORTS_BYTES) return false;

        struct arena scratch = { 0 };
        struct api_job_key *key = &k->args->jobs[out->n_reports];
        struct api_job_report report = report_job(s, k, key, &scratch);
        out->reports[out->n_reports++] =
            *(struct api_job_report *)thrift_clone(&api_job_report_desc, &report, &read->arena);
        arena_release(&scratch);
        cost += JOB_COST + (report.status ? store_job(s->store, key)->n_tasks : 0);
    }
    return true;
}

static void finish_reports(struct command *c, struct batched_read *read)
{
    command_result(c)->job_reports = ((struct reporting *)read)->result;
}

static const struct batched_read_kind reporting_kind = { report_next_jobs, finish_reports };

void cmd_get_job_reports(struct command *c)
{
    const struct api_get_job_reports_args *args = c->args;
    for (uint32_t i = 0; i < args->n_jobs; i++)
        if (!command_key_ok(c, &args->jobs[i])) return;
    if (!command_ready(c)) return;

    struct reporting *k = xcalloc(1, sizeof(*k));
    struct arena *a = &k->read.arena;
    k->args = thrift_clone(&api_get_job_reports_args_desc, args, a);
    k->result = ARENA_NEW(a, struct api_job_reports);
    THRIFT_SET(k->result, reports, ARENA_ARRAY(a, struct api_job_report, args->n_jobs));
    batched_read_start(c, &k->read, &reporting_kind);
}
