/* aurora cron schedule, deschedule, start and show */
#include "admin/client/job/rollout.h"
#include "admin/client/jobfile/changes.h"
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/rpc.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_key.h"

#include <stdio.h>

static struct {
    struct job_key key;
    const char *file;
    bool open_browser, dry_run, wait;
} o;

static const struct option job_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
    OPTIONS_END,
};

/* ---- schedule ---- */

static const struct option schedule_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job; required if the file has several"),
    ARGUMENT("FILE", parse_text, &o.file, "the job file; '-' is standard input"),
    FLAG("dry-run", 0, &o.dry_run, "only validate the job"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

static enum status schedule(void)
{
    struct job job;
    struct cluster *c;
    enum status st = job_load(o.file, &o.key, &job, &c);
    if (st) return st;
    if (!job.description->cron_schedule.p)
        return fail(STATUS_FAILED, "This job has no cron schedule: use 'aurora job create'.");
    struct api_schedule_cron_job_args args = { job.description };
    if (o.dry_run) {
        st = rpc_try(c, API_METHOD_SCHEDULE_CRON_JOB, &args);
        return st ? st : output_done(job_json(&o.key), "Would schedule %s.", o.key.text);
    }
    st = rpc_do(c, API_METHOD_SCHEDULE_CRON_JOB, &args, RPC_REPEAT);
    return st ? st
              : output_done(job_json(&o.key), "Cron job scheduled, status can be viewed at %s",
                            job_page(c, &o.key.job));
}

const struct verb cron_schedule = {
    .name = "schedule",
    .summary = "Create a cron job, or replace its configuration; see 'job run'",
    .description = "A run in progress is not affected.",
    .options = schedule_options,
    .run = schedule,
};

/* ---- deschedule ---- */

static enum status deschedule(struct cluster *c)
{
    struct api_response *r;
    struct api_deschedule_cron_job_args args = { &o.key.job };
    enum status st = rpc_ask(c, API_METHOD_DESCHEDULE_CRON_JOB, &args, RPC_ONCE, &client.arena, &r);
    if (st) return st;
    rpc_say_messages(r);
    return output_done(job_json(&o.key), "Cron descheduling succeeded.");
}

const struct verb cron_deschedule = {
    .name = "deschedule",
    .summary = "Remove a cron job; 'job stop' can be undone",
    .description = "A run in progress continues; 'aurora job killall' stops it.",
    .options = job_options,
    .run_in = deschedule,
};

/* ---- start ---- */

static const struct option start_options[] = {
    GROUP(job_options),
    FLAG("wait", 0, &o.wait, "wait until the run completes; exit with status 4 unless it succeeds"),
    FLAG("open-browser", 0, &o.open_browser, "open the page of the job"),
    VALUE("config", 0, "FILE", parse_text, &o.file, NULL), /* is only checked */
    GROUP(jobfile_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

/* As in Aurora, the response is OK whatever the job's overlap policy has decided. The job's runs tell. */
static void print_start(struct cluster *c)
{
    const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &client.arena);
    const struct api_job_run *run = status && status->n_runs ? status->runs : NULL;
    bool is_skipped = run && run->reason_code == API_JOB_REASON_RUN_SKIPPED;
    if (client.json)
        printf("{\"job\":\"%s\"%s}\n", o.key.text, is_skipped ? ",\"skipped\":true" : "");
    else if (is_skipped)
        printf("The run was skipped, because an earlier one is still in progress: %s\n", job_page(c, &o.key.job));
    else if (run && run->last_exit && !run->last_exit->task_id.n)
        printf("The run has failed. %s\n", one_line(run->last_exit->message));
    else
        printf("The cron job has been started: %s\n", job_page(c, &o.key.job));
}

static enum status start(struct cluster *c)
{
    struct job job;
    struct api_start_cron_job_args args = { &o.key.job };
    enum status st = o.file ? jobfile_find(o.file, &o.key, &job) : STATUS_OK;
    if (!st && o.wait) st = rpc_wait_ready(c);
    const struct api_job_status_result *before = !st && o.wait ? diagnosis_fetch(c, &o.key, &client.arena) : NULL;
    if (!st) st = rpc_do(c, API_METHOD_START_CRON_JOB, &args, RPC_ONCE);
    if (st) return st;
    if (!o.wait || !client.json) print_start(c);
    if (o.open_browser) open_browser(job_page(c, &o.key.job));
    if (!o.wait) return STATUS_OK;
    if (!before) return fail(STATUS_UNKNOWN, "This scheduler does not report the runs of a job.");
    return rollout_follow(&(struct rollout){ .cluster = c, .key = &o.key, .action = "START", .before_run = before });
}

const struct verb cron_start = {
    .name = "start",
    .summary = "Run a cron job now",
    .description = "Without --wait the exit status is 0, as in Aurora, even if the job skips the run because another "
                   "is in progress.",
    .options = start_options,
    .run_in = start,
};

/* ---- show ---- */

static const struct api_job_summary *find(const struct api_job_summary_result *all)
{
    for (uint32_t i = 0; all && i < all->n_summaries; i++) {
        const struct api_job_configuration *j = all->summaries[i].job;
        if (j && j->cron_schedule.p && j->key && job_key_eq(j->key, &o.key.job)) return &all->summaries[i];
    }
    return NULL;
}

static void print_job(struct cluster *c, const struct api_job_summary *s)
{
    const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &client.arena);
    struct buf out = { 0 };
    if (client.json) {
        buf_addf(&out, "{\"job\":\"%s\",\"schedule\":", o.key.text);
        json_write_string(&out, s->job->cron_schedule, JSON_PLAIN);
        if (s->has_next_cron_run_ms) buf_addf(&out, ",\"next\":%lld", (long long)s->next_cron_run_ms);
        diagnosis_add_json(&out, c, status, NULL);
        buf_addc(&out, '}');
    } else {
        buf_addf(&out, "%s\t %s", o.key.text, s->job->cron_schedule.p);
        if (s->has_next_cron_run_ms) buf_addf(&out, "\tnext run %s", time_text(s->next_cron_run_ms));
    }
    print_buf(&out);
    if (status && !client.json) diagnosis_print_runs(status);
}

static enum status show(struct cluster *c)
{
    struct api_response *r;
    struct api_get_job_summary_args args = { .role = o.key.job.role, .job = &o.key.job };
    enum status st = rpc_ask(c, API_METHOD_GET_JOB_SUMMARY, &args, RPC_REPEAT, &client.arena, &r);
    if (st) return st;
    const struct api_job_summary *s = find(r->result->job_summary_result);
    if (s) {
        print_job(c, s);
        return STATUS_OK;
    }

    const struct api_job_status_result *status = diagnosis_fetch(c, &o.key, &client.arena);
    bool is_stopped = status && status->reason_code == API_JOB_REASON_STOPPED;
    return fail(STATUS_PARAMETER, "No cron entry found for job %s%s", o.key.text,
                is_stopped ? ". The job is stopped; 'aurora job start' starts it." : "");
}

const struct verb cron_show = {
    .name = "show",
    .summary = "Show the last and the next runs of a cron job",
    .options = job_options,
    .run_in = show,
};
