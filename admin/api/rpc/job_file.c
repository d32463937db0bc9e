#include "admin/api/rpc/job_file.h"

#include "core/jobspec/jobspec.h"
#include "core/json/jsonin.h"
#include "core/thrift/value.h"

/* The first argument if it has this type; otherwise NULL. */
static const struct tfield *argument_of_type(const struct rpc_request *q, const struct tdesc *type)
{
    const struct tdesc *args = q->method->idl->args;
    return args->n_fields && args->fields[0].type.st == type ? args->fields : NULL;
}

static void *request_of_type(const struct rpc_request *q, const struct tdesc *type)
{
    const struct tfield *argument = argument_of_type(q, type);
    return argument ? *(void **)tfield_at(argument, q->args) : NULL;
}

/* Whether the body is an empty object, or one that begins with an argument of a deployment. */
static bool looks_like_arguments(struct str body)
{
    struct jsonin in = { .p = (const uint8_t *)body.p, .end = (const uint8_t *)body.p + body.n };
    if (!jsonin_accept(&in, '{')) return false;
    if (jsonin_accept(&in, '}')) return true;
    return jsonin_accept_word(&in, STR("\"request\"")) || jsonin_accept_word(&in, STR("\"taken\""));
}

bool rpc_take_body_as_job_file(struct rpc_request *q)
{
    const struct tfield *of_job = argument_of_type(q, &api_deploy_request_desc);
    const struct tfield *argument = of_job ? of_job : argument_of_type(q, &api_release_request_desc);
    if (!argument || q->form != RPC_V1 || !q->body.n) return false;
    if (looks_like_arguments(q->body)) return false;

    void *request = arena_alloc(&q->arena, argument->type.st->size);
    if (of_job)
        ((struct api_deploy_request *)request)->file = q->body;
    else
        ((struct api_release_request *)request)->file = q->body;
    q->args = arena_alloc(&q->arena, q->method->idl->args->size);
    *(void **)tfield_at(argument, q->args) = request;
    return true;
}

/* These return the error, or the unset string. */
static struct str fill_request(struct api_deploy_request *request, const struct jobspec *spec, struct str cluster,
                               struct arena *a)
{
    if (!spec->job->key) return STR("field \"job\" is required: \"role/environment/name\"");
    /* "local" is the command line's name for the scheduler that it talks to by default. */
    if (spec->cluster.p && !str_eq(spec->cluster, cluster) && !str_eq(spec->cluster, STR("local")))
        return arena_strf(a, "field \"job\" names the cluster %s, but this is %.*s", spec->cluster.p, STR_ARG(cluster));

    request->file = (struct str){ 0 };
    request->description = spec->job;
    request->settings = spec->settings;
    request->n_metadata = spec->n_update_metadata;
    THRIFT_SET(request, metadata, spec->update_metadata);
    return (struct str){ 0 };
}

static struct str expand_job(struct api_deploy_request *request, struct str cluster, struct jobspec_report *report)
{
    struct jobspec spec;
    if (request->description || request->settings || request->n_metadata)
        return STR("request.file cannot be combined with description, settings or metadata");
    if (!jobspec_read_file(request->file, &spec, report)) return report->error.text;
    return fill_request(request, &spec, cluster, report->arena);
}

static struct str expand_release(struct api_release_request *request, struct str cluster, struct jobspec_report *report)
{
    if (request->application || request->n_jobs) return STR("request.file cannot be combined with application or jobs");
    const struct jobspec *specs = jobspec_read_release(request, report);
    if (!specs) return report->error.text;

    struct str error = { 0 };
    request->file_text = request->file;
    request->file = (struct str){ 0 };
    THRIFT_SET(request, jobs, ARENA_ARRAY(report->arena, struct api_deploy_request, request->n_jobs));
    for (uint32_t i = 0; i < request->n_jobs && !error.p; i++)
        error = fill_request(&request->jobs[i], &specs[i], cluster, report->arena);
    return error;
}

void rpc_complete_job(struct api_job_configuration *job)
{
    if (job && job->task_config && !job->task_config->job) job->task_config->job = job->key;
}

bool rpc_has_release_file(const struct rpc_request *q)
{
    const struct api_release_request *release = request_of_type(q, &api_release_request_desc);
    return release && release->file.p;
}

bool rpc_parse_job_file(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a)
{
    struct api_deploy_request *job = request_of_type(q, &api_deploy_request_desc);
    struct api_release_request *release = request_of_type(q, &api_release_request_desc);
    if (job) rpc_complete_job(job->description);
    for (uint32_t i = 0; release && i < release->n_jobs; i++) rpc_complete_job(release->jobs[i].description);
    if (!(job && job->file.p) && !(release && release->file.p)) return true;

    struct arena memory = { 0 }; /* the request's arena has a limit, which core/jobspec does not allow */
    struct jobspec_report report = { .arena = &memory };
    struct str cluster = server ? server->cluster_name : (struct str){ 0 };
    struct str error = job ? expand_job(job, cluster, &report) : expand_release(release, cluster, &report);
    q->warnings = ARENA_ARRAY(&memory, struct str, report.n_warnings);
    for (uint32_t i = 0; i < report.n_warnings; i++) q->warnings[q->n_warnings++] = report.warnings[i].text;
    arena_join(&q->arena, &memory);
    return !error.p || rpc_reject(q, server, error, a);
}
