/* aurora update start */
#include "admin/client/jobfile/changes.h"
#include "admin/client/lib/browser.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/update/updates.h"
#include "admin/client/verbs.h"
#include "core/base/uuid.h"
#include "core/thrift/update_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define MIN_PULSE_MS 60000
/* Marks the update as ours, so that the call can be repeated without harm. */
#define CLIENT_UPDATE_ID "org.apache.aurora.client.update_id"

static struct {
    struct job_key key;
    const char *file, *message;
    bool wait, open_browser, dry_run, ignored;
    int ignored_secs;
} o;

static const struct option options[] = {
    OPTIONAL_ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_instances_key, &o.key,
                      "the job, or some of its instances; required if the file has several jobs"),
    ARGUMENT("FILE", parse_text, &o.file, "the job file; '-' is standard input"),
    VALUE("message", 'm', "TEXT", parse_text, &o.message, "the reason, recorded in the update's events"),
    FLAG("wait", 0, &o.wait, "show progress, and wait until the update completes"),
    FLAG("dry-run", 0, &o.dry_run, "only print what the update would do"),
    FLAG("open-browser", 0, &o.open_browser, "open the page of the update"),
    GROUP(jobfile_options),
    FLAG("strict", 0, &o.ignored, NULL), /* the scheduler always checks the instances */
    VALUE("healthcheck-interval-seconds", 0, "N", parse_int, &o.ignored_secs, NULL),
    GROUP(timeout_options),
    OPTIONS_END,
};

/* ---- the request ---- */

static enum status check_settings(const struct api_job_update_settings *u)
{
    if (u->has_update_group_size && u->update_group_size <= 0)
        return fail(STATUS_UNKNOWN, "The batch size of the update must be at least 1.");
    if (u->has_block_if_no_pulses_after_ms && u->block_if_no_pulses_after_ms < MIN_PULSE_MS)
        return fail(STATUS_UNKNOWN, "The pulse interval of the update must be at least 60 seconds.");
    return STATUS_OK;
}

static struct api_job_update_request request_for(const struct job *job)
{
    uint64_t random[2];
    char id[UUID_SIZE];
    if (getentropy(random, sizeof(random)) != 0) abort();
    uuid_format(id, random[0], random[1]);

    struct api_job_update_request request = update_request_for(job, &o.key);
    THRIFT_SET(&request, metadata, ARENA_ARRAY(&client.arena, struct api_metadata, 1 + job->n_update_metadata));
    request.metadata[request.n_metadata++] =
        (struct api_metadata){ STR(CLIENT_UPDATE_ID), arena_str(&client.arena, str_c(id)) };
    for (uint32_t i = 0; i < job->n_update_metadata; i++)
        if (!str_eq(job->update_metadata[i].key, STR(OPTION_WATCH)))
            request.metadata[request.n_metadata++] = job->update_metadata[i];

    /* This is Aurora's command, so it keeps Aurora's default. */
    if (!watch_is_stated(request.settings, job->update_metadata, job->n_update_metadata))
        request.settings->min_wait_in_instance_running_ms = AURORA_WATCH_MS;
    return request;
}

/* ---- what it will do ---- */

static void print_groups(const char *what, const struct api_config_group *v, uint32_t n)
{
    struct buf ranges = { 0 };
    for (uint32_t i = 0; i < n; i++) add_ranges(&ranges, v[i].instances, v[i].n_instances);
    struct job_key all = ranges_read(&ranges);
    if (all.n_instances) printf("  %-10s %s\n", what, instances_text(all.instances, all.n_instances));
}

/* Refused here means STATUS_FAILED, as with Aurora's client. */
static enum status print_plan(struct cluster *c, struct api_job_update_request *request)
{
    struct api_get_job_update_diff_args args = { request };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_JOB_UPDATE_DIFF, &args, RPC_REPEAT, &client.arena, &r);
    const struct api_get_job_update_diff_result *d = st ? NULL : r->result->get_job_update_diff_result;
    if (!d) return st == STATUS_REFUSED ? STATUS_FAILED : st;
    if (client.json) {
        if (o.dry_run) print_json(&api_get_job_update_diff_result_desc, d);
        return STATUS_OK;
    }
    printf("This update %s these instances of %s:\n", o.dry_run ? "would change" : "will change", o.key.text);
    print_groups("add", d->add, d->n_add);
    print_groups("remove", d->remove, d->n_remove);
    print_groups("replace", d->update, d->n_update);
    print_groups("leave", d->unchanged, d->n_unchanged);
    return STATUS_OK;
}

/* ---- starting ---- */

/* Whether the update that stands in the way is the one that we asked for: the first answer was lost. */
static bool is_ours(const struct api_response *r, const struct api_job_update_request *request)
{
    const struct api_start_job_update_result *started = r->result->start_job_update_result;
    const struct api_job_update_summary *s = started ? started->update_summary : NULL;
    for (uint32_t i = 0; s && i < s->n_metadata; i++)
        if (str_eq(s->metadata[i].key, STR(CLIENT_UPDATE_ID)) && str_eq(s->metadata[i].value, request->metadata->value))
            return true;
    return false;
}

static enum status start(struct cluster *c, struct api_job_update_request *request)
{
    struct api_start_job_update_args args = { request, str_c(o.message) };
    struct api_response *r;
    if (o.dry_run) return rpc_try(c, API_METHOD_START_JOB_UPDATE, &args);

    enum status st = rpc_call(c, API_METHOD_START_JOB_UPDATE, &args, RPC_REPEAT, &client.arena, &r);
    if (!st && !is_ours(r, request)) st = rpc_check(r);
    if (st) return st;
    const struct api_start_job_update_result *started = r->result->start_job_update_result;
    if (!started || !started->key)
        return output_done(textf("{\"job\":\"%s\",\"id\":null}", o.key.text), "%s", rpc_messages(r, &client.arena).p);
    const char *page = textf("%s/update/%.*s", job_page(c, &o.key.job), STR_ARG(started->key->id));
    if (!client.json || !o.wait)
        output_done(textf("{%s,\"url\":\"%s\"}", update_key_fields(c->name, started->key), page),
                    "Job update has started. View your update progress at %s", page);
    if (o.open_browser) open_browser(page);
    return o.wait ? update_wait_for(c, started->key, API_JOB_UPDATE_STATUS_ROLLED_FORWARD) : STATUS_OK;
}

static enum status run(void)
{
    struct job job;
    struct cluster *c;
    enum status st = job_load(o.file, &o.key, &job, &c);
    if (st) return st;
    if (job.description->cron_schedule.p) return fail(STATUS_FAILED, "This is a cron job: use 'aurora cron schedule'.");
    st = check_settings(job.settings);
    struct api_job_update_request request = request_for(&job);
    if (!st) st = print_plan(c, &request);
    return st ? st : start(c, &request);
}

const struct verb update_start = {
    .name = "start",
    .summary = "Start a rolling update of a job; see 'job run'",
    .description =
        "Creates the job if it does not exist. Instances that already match the job file are not restarted. The job "
        "file also sets the batch size, the watch time, and the number of failures that triggers a rollback.",
    .options = options,
    .run = run,
};
