#include "admin/server/job_warnings.h"

#include "admin/api/agents/feature_warnings.h"
#include "admin/server/certificate_calls.h"
#include "admin/server/exposed_secrets.h"
#include "admin/server/usage/history.h"
#include "core/jobspec/jobspec.h"
#include "core/launch/plan.h"

/* Each source of warnings is one call here. It appends lines, each of which ends with a newline. */
static void collect_warnings(struct app *a, const struct launch_plan *plan, struct buf *lines)
{
    feature_warnings_add(survey_results(a->survey), sched_store(a->sched), plan, lines);
    certificate_calls_warn(a, plan->task, lines);
    exposed_secrets_warn(a, plan, lines);
    usage_history_warn(a->usage_history, plan, lines);
}

const struct api_job_configuration *job_warnings_job(const struct rpc_request *q)
{
    const struct api_deploy_request *request = NULL;
    if (q->method->idl == &api_methods[API_METHOD_PLAN_JOB])
        request = ((const struct api_plan_job_args *)q->args)->request;
    if (q->method->idl == &api_methods[API_METHOD_APPLY_JOB])
        request = ((const struct api_apply_job_args *)q->args)->request;

    if (!request || !request->description || !request->description->task_config) return NULL;
    return request->description;
}

/* A request is not yet in the form that placement and launches read. This copy is, as far as they matter here. */
static const struct api_task_config *as_stored(const struct api_task_config *sent, struct arena *a)
{
    struct api_task_config only_constraints = { .has_constraints = true,
                                                .n_constraints = sent->n_constraints,
                                                .constraints = sent->constraints };
    struct api_task_config *sorted = thrift_clone(&api_task_config_desc, &only_constraints, a);
    thrift_normalize(&api_task_config_desc, sorted, a);

    struct api_task_config *task = ARENA_NEW(a, struct api_task_config);
    *task = *sent;
    task->n_constraints = sorted->n_constraints;
    task->constraints = sorted->constraints;
    jobspec_extend_image_check(task, a);
    return task;
}

const struct api_response *job_warnings_add(struct app *a, const struct rpc_request *q,
                                            const struct api_response *response, struct arena *arena)
{
    const struct api_job_configuration *job = job_warnings_job(q);
    if (!job || response->response_code != API_RESPONSE_CODE_OK) return response;
    const struct api_task_config *task = job->task_config;

    struct buf lines = { 0 };
    struct arena scratch = { 0 };
    collect_warnings(a, launch_plan_make(as_stored(task, &scratch), &scratch), &lines);
    arena_release(&scratch);
    response = job_warnings_append(response, str_c(buf_cstr(&lines)), arena);
    buf_release(&lines);
    return response;
}

const struct api_response *job_warnings_append(const struct api_response *response, struct str lines,
                                               struct arena *arena)
{
    if (!lines.n) return response;

    struct api_response *copy = ARENA_NEW(arena, struct api_response);
    uint32_t max_details = response->n_details + LIMIT_JOB_WARNINGS;
    *copy = *response;
    copy->details = ARENA_ARRAY(arena, struct api_response_detail, max_details);
    for (uint32_t i = 0; i < response->n_details; i++) copy->details[i] = response->details[i];
    for (struct str rest = lines; rest.n && copy->n_details < max_details;) {
        struct str line = str_cut(&rest, '\n');
        copy->details[copy->n_details++].message = arena_strf(arena, JOBSPEC_WARNING "%.*s", STR_ARG(line));
    }
    return copy;
}
