/* aurora job list and aurora cron list */
#include "admin/client/job/each_job.h"
#include "admin/client/job/job_reports.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/typos.h"
#include "admin/client/verbs.h"
#include "core/json/write.h"

static struct job_pattern pattern;
static bool is_long;

static const struct option pattern_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_pattern_or_file, &pattern,
                      "the jobs, or a job file; '*' is a wildcard"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

static const struct option options[] = {
    GROUP(pattern_options),
    FLAG("long", 'l', &is_long, "also show each job's kind, state and instances"),
    OPTIONS_END,
};

static enum status find_jobs(const struct verb *v, struct job_list *ret)
{
    enum status st = jobs_of_pattern_or_file(v, &pattern, ret);

    /* As in Aurora, a complete key is listed whether or not the job exists. */
    if (!st && (pattern.single || file_argument()))
        for (uint32_t i = 0; i < ret->n; i++) warn_if_job_is_unknown(ret->v[i].cluster, &ret->v[i].key);
    return st;
}

/* ---- with states ---- */

struct listing {
    bool only_cron;
    struct table_out table;
    struct buf json;
};

static const char *availability_text(const struct api_job_status_result *s)
{
    /* Between its runs, a job lacks no instance. */
    if (!s->is_service && !s->active) return "-";
    return textf("%d/%d", s->available, s->wanted);
}

static void add_row(struct listing *l, const char *job, const struct api_job_status_result *s)
{
    if (l->only_cron && !s->is_cron && !s->cron_schedule.p) return;

    const char *state = enum_text(&api_job_state_enum, (int32_t)s->state), *reason = one_line(s->reason);
    const char *kind = s->is_cron || s->cron_schedule.p ? "cron" : s->is_service ? "service" : "batch";
    if (l->only_cron)
        table_row(&l->table, job, s->cron_schedule.n ? one_line(s->cron_schedule) : "-",
                  s->time_zone.n ? one_line(s->time_zone) : "-",
                  s->n_next_runs_ms ? zoned_time_text(s->next_runs_ms[0]) : "-", state, reason, NULL);
    else
        table_row(&l->table, job, kind, state, availability_text(s), reason, NULL);

    buf_addf(&l->json, "%s{\"job\":\"%s\",\"kind\":\"%s\",\"state\":\"%s\",\"available\":%d,\"wanted\":%d,\"reason\":",
             l->json.len > 1 ? "," : "", job, kind, state, s->available, s->wanted);
    json_write_string(&l->json, s->reason, JSON_PLAIN);
    if (s->cron_schedule.p) json_add_string_field(&l->json, "schedule", s->cron_schedule);
    if (s->n_next_runs_ms) buf_addf(&l->json, ",\"next\":%lld", (long long)s->next_runs_ms[0]);
    buf_addc(&l->json, '}');
}

static enum status list_with_states(const struct verb *v, bool only_cron)
{
    struct job_list jobs = { 0 };
    struct listing l = { .only_cron = only_cron };
    if (only_cron)
        table_row(&l.table, "JOB", "SCHEDULE", "ZONE", "NEXT RUN", "STATE", "REASON", NULL);
    else
        table_row(&l.table, "JOB", "KIND", "STATE", "AVAILABLE", "REASON", NULL);
    buf_addc(&l.json, '[');

    enum status st = find_jobs(v, &jobs);
    struct job_reports reports = { .jobs.v = jobs.v };
    for (uint32_t i = 0; !st && i < jobs.n; i++)
        if (!only_cron || jobs.v[i].may_be_cron) jobs.v[reports.jobs.n++] = jobs.v[i];

    for (uint32_t i = 0; !st && i < reports.jobs.n; i++) {
        const struct api_job_report *report = job_reports_at(&reports, i);
        const struct api_job_status_result *status = report ? report->status : NULL;
        if (!report) st = job_status_find(jobs.v[i].cluster, jobs.v[i].key, &client.arena, &status);
        if (status) add_row(&l, jobs.v[i].text, status);
    }
    job_reports_release(&reports);

    bool any = l.json.len > 1;
    buf_addc(&l.json, ']');
    if (!st && client.json)
        print_buf(&l.json);
    else if (!st && any)
        table_print(&l.table);
    buf_release(&l.json);
    return st;
}

static enum status list_cron_jobs(void)
{
    return list_with_states(&cron_list, true);
}

const struct verb cron_list = {
    .name = "list",
    .summary = "List cron jobs with their next run and last result",
    .options = pattern_options,
    .run = list_cron_jobs,
};

/* ---- keys ---- */

static enum status run(void)
{
    if (is_long) return list_with_states(&job_list, false);

    struct job_list jobs;
    enum status st = find_jobs(&job_list, &jobs);
    if (st) return st;
    struct buf out = { 0 };
    if (client.json) buf_addc(&out, '[');
    for (uint32_t i = 0; i < jobs.n; i++)
        buf_addf(&out, client.json ? "%s\"%s\"" : "%s%s\n", client.json && i ? ", " : "", jobs.v[i].text);
    if (client.json) buf_adds(&out, "]\n");
    if (out.len) print_buf(&out);
    return STATUS_OK;
}

const struct verb job_list = {
    .name = "list",
    .summary = "List jobs",
    .description = "Lists jobs with active tasks, cron jobs and stopped jobs.",
    .options = options,
    .run = run,
};
