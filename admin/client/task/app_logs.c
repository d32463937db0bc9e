/* aurora app logs */
#include "admin/client/job/release.h"
#include "admin/client/lib/rpc.h"
#include "admin/client/task/logs.h"
#include "admin/client/verbs.h"

static struct job_key application;
static struct cluster *cluster;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/APP", parse_job_key, &application, "the application"),
    GROUP(log_range_options),
    OPTIONS_END,
};

static enum status add_jobs(const struct api_response *r)
{
    struct api_applications_result all;
    if (rpc_result(r, &api_applications_result_desc, &all)) return STATUS_UNKNOWN;
    const struct api_application *app = application_among(&all, &application.job);
    if (!app) return fail(STATUS_PARAMETER, "Application %s was not found. See 'aurora app list'.", application.text);

    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct job_key key = { .job = { app->key->role, app->key->environment, app->job_names[i] } };
        logs_add_job(&key, cluster, LOG_APPLICATION);
    }
    return STATUS_OK;
}

static enum status select_jobs(void)
{
    struct arena a = { 0 };
    struct api_list_applications_args args = { .role = application.job.role };
    struct api_response *r;
    enum status st = rpc_ask(cluster, API_METHOD_LIST_APPLICATIONS, &args, RPC_REPEAT, &a, &r);

    if (!st) st = add_jobs(r);
    arena_release(&a);
    return st;
}

static enum status run(struct cluster *c)
{
    cluster = c;
    log_options.by_time = true;
    return logs_run(&(struct log_selector){
        .verb = &app_logs, .select = select_jobs, .select_new = select_jobs, .outlasts_tasks = true });
}

const struct verb app_logs = {
    .name = "logs",
    .summary = "Show the output of all jobs of an application",
    .description = "Writes the stdout and stderr of all instances to standard output, merged by time. Each line begins "
                   "with the job, the instance and the release that started its task. With --since, earlier tasks are "
                   "read too, and a warning names output that is gone. --follow also reads the jobs of later "
                   "releases, until it is interrupted. The exit status is 4 if a running task's output cannot be read.",
    .options = options,
    .run_in = run,
};
