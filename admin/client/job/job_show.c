/* aurora job inspect, export and open */
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/changes.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"

#include <stdio.h>

/* ---- inspect ---- */

static struct {
    struct job_key key;
    const char *file;
    bool raw;
} o;

static const struct option inspect_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job; required if the file has several"),
    ARGUMENT("FILE", parse_text, &o.file, "the job file; '-' is standard input"),
    FLAG("raw", 0, &o.raw, "print the full configuration that the scheduler would receive"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

/* The scheduler's checks that do not depend on the cluster. */
static enum status check_task(const struct api_task_config *written)
{
    struct api_task_config *task = thrift_clone(&api_task_config_desc, written, &client.arena);
    thrift_normalize(&api_task_config_desc, task, &client.arena);

    struct jobspec_report report = { .arena = &client.arena };
    bool valid = jobspec_check_task(task, &report);
    for (uint32_t i = 0; i < report.n_warnings; i++) warn("%s: %s", o.file, report.warnings[i].text.p);
    return valid ? STATUS_OK : fail(STATUS_CONFIG, "%s: %s", o.file, report.error.text.p);
}

static enum status run_inspect(void)
{
    struct job job;
    struct cluster *c;
    struct buf out = { 0 };
    enum status st = jobfile_find(o.file, &o.key, &job);
    if (!st) st = cluster_find(o.key.cluster, &c); /* a key with a typing error is no valid one */
    if (!st) st = check_task(job.description->task_config);
    if (st) return st;
    jobfile_warn_of_rejections(o.file, &job); /* no errors: released clients exit with status 0 */
    jobspec_write(&out, job.description, o.raw || client.json ? JOBSPEC_LONG : jobspec_best_format(job.description));
    print_buf(&out);
    return STATUS_OK;
}

const struct verb job_inspect = {
    .name = "inspect",
    .summary = "Validate a job file, and print the job",
    .description = "Does not contact the scheduler; 'aurora job create --dry-run' does.",
    .options = inspect_options,
    .run = run_inspect,
};

/* ---- export ---- */

static const struct option export_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCE]", parse_instances_key, &o.key,
             "the job, or the instance whose configuration to export"),
    OPTIONS_END,
};

/* A config without executor data may have been filtered by -private_reads. exportJob then names the permission. */
static enum status check_not_filtered(struct cluster *c, const struct api_job_configuration *job)
{
    const struct api_executor_config *executor = job->task_config->executor_config;
    if (!executor || executor->data.p) return STATUS_OK;
    struct api_export_job_args args = { .job = job->key };
    struct api_response *r;
    return rpc_ask(c, API_METHOD_EXPORT_JOB, &args, RPC_REPEAT, &client.arena, &r);
}

static enum status run_export(void)
{
    struct cluster *c;
    struct api_job_configuration *job;
    struct buf out = { 0 };
    enum status st = cluster_find(o.key.cluster, &c);
    if (!st) st = job_description(c, &o.key, &job);
    if (!st) st = check_not_filtered(c, job);
    if (st) return st;
    jobspec_write(&out, job, client.json ? JOBSPEC_LONG : jobspec_best_format(job));
    print_buf(&out);
    return STATUS_OK;
}

const struct verb job_export = {
    .name = "export",
    .summary = "Export an existing job as a job file",
    .description = "You can edit the file and pass it to 'aurora update start' or 'aurora job create'. It includes the "
                   "Thermos configuration, so a job from a .aurora file can be changed without Python.",
    .options = export_options,
    .run = run_export,
};

/* ---- open ---- */

static struct job_pattern pattern;

static const struct option open_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_job_pattern, &pattern, "the page to open"),
    OPTIONS_END,
};

static const char *part(const char *text)
{
    return strcmp(text, "*") == 0 ? NULL : text;
}

static enum status run_open(void)
{
    struct cluster *c;
    enum status st = pattern_complete(&job_open, &pattern);
    if (!st) st = cluster_find(pattern.cluster, &c);
    if (st) return st;
    const char *page = cluster_page(c, part(pattern.role), part(pattern.environment), part(pattern.name));
    if (!page) return STATUS_CRASH;
    open_browser(page);
    return STATUS_OK;
}

const struct verb job_open = {
    .name = "open",
    .summary = "Open the page of a job, a role or a cluster in a browser",
    .options = open_options,
    .run = run_open,
};
