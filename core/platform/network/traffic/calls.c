/* The methods through which the edges report requests, and users read them. */
#include "core/platform/network/traffic/traffic.h"

#include "core/base/limits.h"
#include "core/status/problems.h"
#include "core/status/status.h"
#include "core/thrift/job_key.h"
#include "core/update/update.h"
#include "core/usage/rows.h"

static bool figures_ok(struct command *c, const struct api_traffic_figures *f)
{
    if (!f) return REJECT(c, "Each entry of the report must have figures.");
    if (f->errors < 0 || f->errors > f->requests || f->requests > LIMIT_TRAFFIC_FIGURE)
        return REJECT(c, "figures must have 0 <= errors <= requests <= %d (got %lld errors and %lld requests).",
                      LIMIT_TRAFFIC_FIGURE, (long long)f->errors, (long long)f->requests);
    if (f->stray_errors < 0 || f->stray_errors > f->errors)
        return REJECT(c, "figures.strayErrors must be from 0 to errors (got %lld).", (long long)f->stray_errors);

    if (f->response_ms >= 0 && f->response_ms <= LIMIT_TRAFFIC_FIGURE) return true;
    return REJECT(c, "figures.responseMs must be from 0 to %d (got %g).", LIMIT_TRAFFIC_FIGURE, f->response_ms);
}

static bool report_ok(struct command *c, const struct api_traffic_report *report)
{
    if (!report) return command_fail_blank(c);
    for (uint32_t i = 0; i < report->n_jobs; i++)
        if (!command_key_ok(c, report->jobs[i].job) || !figures_ok(c, report->jobs[i].figures)) return false;
    for (uint32_t i = 0; i < report->n_tasks; i++)
        if (!command_not_blank(c, report->tasks[i].task_id) || !figures_ok(c, report->tasks[i].figures)) return false;
    return true;
}

static struct usage_row as_row(const struct api_traffic_figures *f)
{
    return (struct usage_row){ .requests = f->requests,
                               .errors = f->errors,
                               .response_sum_ms = f->response_ms * (double)f->requests };
}

static void count_for_machine(struct sched *s, const struct task *t, const struct api_traffic_figures *figures)
{
    struct usage_row counts = as_row(figures);
    struct usage_row *row = t->slave_host.n ? usage_rows_get(usage_present(s), USAGE_OF_MACHINE, t->slave_host) : NULL;
    if (row) usage_row_merge(row, &counts);
}

static void count_for_job(struct sched *s, const struct api_job_traffic *entry)
{
    const struct job *j = store_job(s->store, entry->job);
    if (!j) return;
    traffic_add(s, j->text, entry->figures);
    struct usage_row counts = as_row(entry->figures);
    usage_count(s, j->text, (struct str){ 0 }, &counts);

    /* A job that has the problem already is examined at intervals. */
    if (!entry->figures->errors || !job_present(j) || problem_of(s, PROBLEM_JOB_FAILING_REQUESTS, j->text)) return;
    if (traffic_failing(s, j->text, false).errors) job_changed(s, &j->key);
}

void cmd_report_traffic(struct command *c)
{
    struct sched *s = c->s;
    const struct api_traffic_report *report = ((const struct api_report_traffic_args *)c->args)->report;
    if (!command_ready(c) || !report_ok(c, report)) return;

    for (uint32_t i = 0; i < report->n_jobs; i++) count_for_job(s, &report->jobs[i]);

    /* Judge only after the whole report has been counted: the errors of old tasks may excuse those of new ones. */
    error_rate_count(s, report->tasks, report->n_tasks);
    for (uint32_t i = 0; i < report->n_tasks; i++) {
        const struct task *t = store_task(s->store, report->tasks[i].task_id);
        if (t) count_for_machine(s, t, report->tasks[i].figures);
        if (t && features_judge_requests(s, t) == REQUESTS_REJECTED) update_review_task(s, t);
    }
}

void cmd_get_job_traffic(struct command *c)
{
    const struct api_get_job_traffic_args *args = c->args;
    if (!command_ready(c) || !command_key_ok(c, args->job)) return;
    command_result(c)->job_traffic_result = traffic_history(c->s, job_key_text(args->job, c->a), c->a);
}
