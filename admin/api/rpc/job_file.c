#include "admin/api/rpc/job_file.h"

#include "core/jobspec/jobspec.h"
#include "core/json/jsonin.h"
#include "core/thrift/value.h"

/* The argument of type DeployRequest, or NULL if the method has none. */
static const struct tfield *deploy_argument(const struct rpc_request *q)
{
    const struct tdesc *args = q->method->idl->args;
    return args->n_fields && args->fields[0].type.st == &api_deploy_request_desc ? args->fields : NULL;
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
    const struct tfield *argument = deploy_argument(q);
    if (!argument || q->form != RPC_V1 || !q->body.n) return false;
    if (looks_like_arguments(q->body)) return false;

    struct api_deploy_request *request = ARENA_NEW(&q->arena, struct api_deploy_request);
    request->file = q->body;
    q->args = arena_alloc(&q->arena, q->method->idl->args->size);
    *(struct api_deploy_request **)tfield_at(argument, q->args) = request;
    return true;
}

/* Returns the error, or the unset string. */
static struct str expand_file(struct api_deploy_request *request, struct str cluster, struct jobspec_report *report)
{
    struct jobspec spec;
    if (request->description || request->settings || request->n_metadata)
        return STR("request.file cannot be combined with description, settings or metadata");
    if (!jobspec_read_file(request->file, &spec, report)) return report->error.text;
    if (!spec.job->key) return STR("field \"job\" is required: \"role/environment/name\"");
    /* "local" is the command line's name for the scheduler that it talks to by default. */
    if (spec.cluster.p && !str_eq(spec.cluster, cluster) && !str_eq(spec.cluster, STR("local")))
        return arena_strf(report->arena, "field \"job\" names the cluster %s, but this is %.*s", spec.cluster.p,
                          STR_ARG(cluster));

    request->file = (struct str){ 0 };
    request->description = spec.job;
    request->settings = spec.settings;
    request->n_metadata = spec.n_update_metadata;
    THRIFT_SET(request, metadata, spec.update_metadata);
    return (struct str){ 0 };
}

bool rpc_parse_job_file(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a)
{
    const struct tfield *argument = deploy_argument(q);
    struct api_deploy_request *request = argument ? *(struct api_deploy_request **)tfield_at(argument, q->args) : NULL;
    if (!request) return true;
    if (!request->file.p) {
        struct api_job_configuration *job = request->description;
        if (job && job->task_config && !job->task_config->job) job->task_config->job = job->key;
        return true;
    }

    struct arena memory = { 0 }; /* the request's arena has a limit, which core/jobspec does not allow */
    struct jobspec_report report = { .arena = &memory };
    struct api_server_info info = server ? *server : (struct api_server_info){ 0 };
    struct str error = expand_file(request, info.cluster_name, &report);
    q->warnings = ARENA_ARRAY(&memory, struct str, report.n_warnings);
    for (uint32_t i = 0; i < report.n_warnings; i++) q->warnings[q->n_warnings++] = report.warnings[i].text;
    arena_join(&q->arena, &memory);
    return !error.p || rpc_reject(q, server, error, a);
}
