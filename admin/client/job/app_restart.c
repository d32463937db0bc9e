/* aurora app restart */
#include "admin/client/job/job_restart.h"
#include "admin/client/job/release.h"
#include "admin/client/lib/consent.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"
#include "core/thrift/task_data.h"

static struct {
    struct job_key key;
    bool all, if_outdated;
} o;

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/APP", parse_job_key, &o.key, "the application"),
    FLAG("all", 0, &o.all, "also the databases: the services with \"data\" and without \"routes\""),
    FLAG("if-outdated", 0, &o.if_outdated, "only the instances that run with an older value of a secret"),
    GROUP(blocked_options),
    OPTIONS_END,
};

/* Appends the job if it is a service that runs, and that the options cover. */
static enum status consider(struct cluster *c, const struct api_job_key *job, struct key_list *keys)
{
    struct job_key key = { .cluster = o.key.cluster, .job = *job, .text = job_text(c->name, job) };
    struct tasks active = { 0 };
    enum status st = tasks_of_job(c, &key, true, false, &client.arena, &active);
    const struct api_task_config *task = !st && active.n ? active.v[0].assigned_task->task : NULL;
    if (!task || !task->is_service) return st;

    if (!o.all && task_is_database(task))
        say("%s is a database, and is not restarted without --all.", key.text);
    else
        keys->v[keys->n++] = key;
    return STATUS_OK;
}

static bool has_job(const struct api_release *r, struct str name)
{
    for (uint32_t i = 0; r && i < r->n_jobs; i++)
        if (str_eq(r->jobs[i].key->name, name)) return true;
    return false;
}

/* Those of the release in the order of its file, and then the others. */
static enum status list_services(struct cluster *c, const struct api_application *app, struct key_list *ret)
{
    const struct api_release_result *result = NULL;
    struct api_get_release_args args = { .application = app->key };
    THRIFT_SET(&args, number, app->release);
    enum status st = release_call(c, API_METHOD_GET_RELEASE, &args, RPC_REPEAT, &result);
    if (st) return st;

    const struct api_release *r = result->release;
    *ret = (struct key_list){ .v = ARENA_ARRAY(&client.arena, struct job_key, r->n_jobs + app->n_job_names) };
    for (uint32_t i = 0; i < r->n_jobs && !st; i++)
        if (strs_contain(app->job_names, app->n_job_names, r->jobs[i].key->name)) st = consider(c, r->jobs[i].key, ret);
    for (uint32_t i = 0; i < app->n_job_names && !st; i++)
        if (!has_job(r, app->job_names[i]))
            st = consider(c, &(struct api_job_key){ app->key->role, app->key->environment, app->job_names[i] }, ret);
    return st;
}

static enum status restart(struct cluster *c)
{
    const struct api_application *app;
    enum status st = application_fetch(c, o.key.job, false, &app);
    if (st) return st;

    struct key_list keys;
    st = list_services(c, app, &keys);
    if (st) return st;
    if (!keys.n) return fail(STATUS_FAILED, "%s has no running service to restart.", o.key.text);
    return jobs_restart(keys, o.if_outdated);
}

const struct verb app_restart = {
    .name = "restart",
    .summary = "Restart the services of an application in order",
    .description =
        "They keep their stored images, and no batch job runs. The first service that does not work afterwards "
        "ends it, with exit status 4.",
    .options = options,
    .run_in = restart,
};
