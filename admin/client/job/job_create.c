/* aurora job create */
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/changes.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/diagnosis.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_options.h"

#include <stdio.h>

static struct {
    struct job_key key;
    const char *file, *wait_until;
    bool open_browser, dry_run;
} o = { .wait_until = "PENDING" };

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job; required if the file has several"),
    ARGUMENT("FILE", parse_text, &o.file, "the job file; '-' is standard input"),
    CHOICE("wait-until", 0, WAIT_UNTIL, &o.wait_until, "wait until all tasks are in this state"),
    FLAG("dry-run", 0, &o.dry_run, "only validate the job, and print what would be created"),
    FLAG("open-browser", 0, &o.open_browser, "open the page of the job"),
    GROUP(jobfile_options),
    GROUP(timeout_options),
    OPTIONS_END,
};

static enum status print_plan(struct cluster *c, const struct job *job)
{
    struct api_create_job_args args = { job->description };
    enum status st = rpc_try(c, API_METHOD_CREATE_JOB, &args);
    if (!st) st = job_populate(c, job->description);
    if (st) return st == STATUS_REFUSED ? STATUS_FAILED : st;
    return output_result(&api_job_configuration_desc, job->description, "Would create %s with %s.", o.key.text,
                         task_is_per_agent(job->description->task_config)
                             ? "one instance per agent"
                             : plural((uint64_t)job->description->instance_count, "instance"));
}

static enum status run(void)
{
    struct job job;
    struct cluster *c;
    enum status st = job_load(o.file, &o.key, &job, &c);
    if (st) return st;
    if (job.description->cron_schedule.p) return fail(STATUS_FAILED, "This is a cron job: use 'aurora cron schedule'.");
    if (option_positive(metadata_value(job.update_metadata, job.n_update_metadata, STR(OPTION_SURGE))))
        warn("'job create' does not send update.surge, so drains will not use it. 'aurora job run' does.");
    if (o.dry_run) return print_plan(c, &job);
    st = rpc_do(c, API_METHOD_CREATE_JOB, &(struct api_create_job_args){ job.description }, RPC_ONCE);
    if (st == STATUS_REFUSED) return STATUS_FAILED; /* as Aurora's client, for all that the scheduler refuses here */
    if (!st) st = tasks_wait_until(c, &o.key, o.wait_until);
    if (st) return st;

    const char *page = job_page(c, &o.key.job);
    if (client.json)
        printf("{\"job\":\"%s\",\"url\":\"%s\"}\n", o.key.text, page);
    else if (diagnosis_trouble())
        printf("The job was created, but: %s\njob url=%s\n", one_line(str_c(diagnosis_trouble())), page);
    else
        printf("Job create succeeded: job url=%s\n", page);
    if (o.open_browser && *page) open_browser(page);
    return STATUS_OK;
}

const struct verb job_create = {
    .name = "create",
    .summary = "Create a job; 'job run' also updates it, and waits",
    .description = "As in Aurora, the exit status is 0 even if the tasks then fail. That of 'aurora job run' is not.",
    .options = options,
    .run = run,
};
