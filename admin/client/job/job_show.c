/* aurora job inspect, export and open */
#include "admin/client/job/each_job.h"
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/changes.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "core/thrift/job_options.h"
#include "core/thrift/update_watch.h"

/* ---- inspect ---- */

static struct {
    struct job_key key;
    struct job job;
    const char *file;
    bool raw, settings, no_settings;
} o;

static const struct option inspect_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "one job of the file; by default, all"),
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

static enum status run_inspect(struct cluster *c)
{
    (void)c; /* it was looked up, because a key with a typing error is no valid one */
    struct job job = o.job;
    struct buf out = { 0 };
    enum status st = check_task(job.description->task_config);
    if (st) return st;
    jobfile_warn_of_rejections(o.file, &job); /* no errors: released clients exit with status 0 */
    jobspec_write(&out, job.description, o.raw || client.json ? JOBSPEC_LONG : jobspec_best_format(job.description));
    return print_buf(&out);
}

static enum status inspect_each(void)
{
    return for_each_job_in(o.file, &o.key, &o.job, (struct each_job){ .act = run_inspect, .prints_json = true });
}

const struct verb job_inspect = {
    .name = "inspect",
    .summary = "Validate a job file, and print the job",
    .description = "Does not contact the scheduler; 'aurora job create --dry-run' does.",
    .options = inspect_options,
    .run = inspect_each,
};

/* ---- export ---- */

static const struct option export_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCE]", parse_instances_or_file, &o.key,
             "the job, or the instance whose configuration to export; or a job file, for all its jobs"),
    GROUP(jobfile_options),
    FLAG("settings", 0, &o.settings, "in the long format, print {\"description\": ..., \"settings\": ...}"),
    FLAG("no-settings", 0, &o.no_settings, "leave out the update settings, such as a canary"),
    OPTIONS_END,
};

/* A config without executor data may have been filtered by -private_reads. exportJob then names the permission. */
static enum status check_not_filtered(struct cluster *c, const struct api_job_configuration *job)
{
    const struct api_executor_config *executor = job->task_config->executor_config;
    if (!executor || executor->data.str.p) return STATUS_OK;
    struct api_export_job_args args = { .job = job->key };
    return rpc_do(c, API_METHOD_EXPORT_JOB, &args, RPC_REPEAT);
}

/* Fills in the update settings that the job was deployed with, and the job unless an instance is named. A scheduler
 * that keeps no versions leaves both unset. */
static enum status export_version(struct cluster *c, struct jobspec *ret)
{
    struct api_export_job_version_args args = { .job = &o.key.job };
    struct api_response *r;
    if (o.key.n_instances) rpc_skip_warnings(); /* they are about the whole job */
    enum status st = rpc_call(c, API_METHOD_EXPORT_JOB_VERSION, &args, RPC_IF_KNOWN, &client.arena, &r);
    const struct api_export_job_result *exported = st ? NULL : r->result->export_job_result;
    if (!exported) return st;

    struct jobspec_report report = { .arena = &client.arena };
    if (!jobspec_read_file(exported->file, ret, &report)) {
        warn("the update settings are left out: %s", report.error.text.p);
        *ret = (struct jobspec){ 0 };
    }
    ret->job = o.key.n_instances ? NULL : exported->description;
    return STATUS_OK;
}

/* When an update from the exported file waits for a person or a program; NULL: never. */
static const char *pause_of_update(const struct jobspec *spec, enum jobspec_format format)
{
    struct str canaries = metadata_value(spec->update_metadata, spec->n_update_metadata, STR(OPTION_CANARY));
    if (format == JOBSPEC_SHORT && option_positive(canaries)) return "after its canaries";
    if (spec->settings->block_if_no_pulses_after_ms > 0) return "without pulses";

    const struct api_job_update_strategy *s = spec->settings->update_strategy;
    if (s && s->batch_strategy && s->batch_strategy->autopause_after_batch) return "after each batch";
    if (s && s->var_batch_strategy && s->var_batch_strategy->autopause_after_batch) return "after each batch";
    return NULL;
}

static void write_export(struct buf *out, struct jobspec *spec)
{
    enum jobspec_format format = client.json ? JOBSPEC_LONG : jobspec_best_format(spec->job);
    if (o.no_settings) *spec = (struct jobspec){ .job = spec->job };
    if (!spec->settings) spec->settings = jobspec_default_settings(&client.arena);
    if (format == JOBSPEC_SHORT || o.settings) {
        jobspec_write_with_update(out, spec, format);
        const char *when = pause_of_update(spec, format);
        if (when) warn("an update from this file pauses %s; --no-settings leaves that out", when);
        if (format == JOBSPEC_LONG && update_has_options(spec->update_metadata, spec->n_update_metadata))
            warn("this format has no canary, surge or progress_deadline; export without --json to keep them");
        return;
    }

    /* Scripts expect the fields of the long format at the top, where it has no place for settings. */
    jobspec_write(out, spec->job, format);
    if (jobspec_has_own_update(spec)) warn("the job's update settings are left out; --settings adds them");
}

static enum status run_export(struct cluster *c)
{
    struct jobspec spec = { 0 };
    struct buf out = { 0 };
    if (o.settings && o.no_settings) return usage_error(&job_export, "--settings excludes --no-settings");
    enum status st = export_version(c, &spec);
    if (!st && !spec.job) st = job_description(c, &o.key, &spec.job);
    if (!st) st = check_not_filtered(c, spec.job);
    if (st) return st;
    write_export(&out, &spec);
    return print_buf(&out);
}

static enum status export_each(void)
{
    return for_key_or_file(&o.key, (struct each_job){ .act = run_export, .prints_json = true });
}

const struct verb job_export = {
    .name = "export",
    .summary = "Export an existing job as a job file",
    .description = "You can edit the file and pass it to 'aurora update start' or 'aurora job create'. It includes the "
                   "Thermos configuration, so a job from a .aurora file can be changed without Python.",
    .options = export_options,
    .run = export_each,
};

/* ---- open ---- */

static struct job_pattern pattern;

static const struct option open_options[] = {
    OPTIONAL_ARGUMENT("CLUSTER[/ROLE[/ENV[/NAME]]]", parse_pattern_or_file, &pattern,
                      "the page to open, or a job file"),
    GROUP(jobfile_options),
    OPTIONS_END,
};

static const char *part(const char *text)
{
    return strcmp(text, "*") == 0 ? NULL : text;
}

/* The narrowest page that has all jobs of the file. */
static enum status pattern_of_file(void)
{
    struct key_list keys;
    enum status st = keys_of_file(NULL, &keys);
    if (st) return st;
    const struct api_job_key *first = &keys.v->job;
    pattern = (struct job_pattern){ keys.v->cluster, first->role.p, first->environment.p, first->name.p, false };
    for (uint32_t i = 1; i < keys.n; i++) {
        pattern.name = "*";
        if (!str_eq(keys.v[i].job.environment, first->environment)) pattern.environment = "*";
        if (!str_eq(keys.v[i].job.role, first->role)) pattern.role = pattern.environment = "*";
    }
    return STATUS_OK;
}

static enum status run_open(void)
{
    struct cluster *c;
    enum status st = file_argument() ? pattern_of_file() : pattern_complete(&job_open, &pattern);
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
