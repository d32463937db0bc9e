#include "admin/server/job_warnings.h"

#include "core/jobspec/jobspec.h"
#include "core/launch/plan.h"

/* Each source of warnings is one call here. It appends lines, each of which ends with a newline. */
static void collect_warnings(struct app *a, const struct launch_plan *plan, struct buf *lines)
{
    (void)a, (void)plan, (void)lines;
}

/* NULL unless the call plans or applies a job. */
static const struct api_task_config *deployed_task(const struct rpc_request *q)
{
    const struct api_deploy_request *request = NULL;
    if (q->method->idl == &api_methods[API_METHOD_PLAN_JOB])
        request = ((const struct api_plan_job_args *)q->args)->request;
    if (q->method->idl == &api_methods[API_METHOD_APPLY_JOB])
        request = ((const struct api_apply_job_args *)q->args)->request;

    if (!request || !request->description) return NULL;
    return request->description->task_config;
}

const struct api_response *job_warnings_add(struct app *a, const struct rpc_request *q,
                                            const struct api_response *response, struct arena *arena)
{
    const struct api_task_config *task = deployed_task(q);
    if (!task || response->response_code != API_RESPONSE_CODE_OK) return response;

    struct buf lines = { 0 };
    struct arena scratch = { 0 };
    collect_warnings(a, launch_plan_make(task, &scratch), &lines);
    arena_release(&scratch);
    if (!lines.len) return response;

    struct api_response *copy = ARENA_NEW(arena, struct api_response);
    uint32_t max_details = response->n_details + LIMIT_JOB_WARNINGS;
    *copy = *response;
    copy->details = ARENA_ARRAY(arena, struct api_response_detail, max_details);
    for (uint32_t i = 0; i < response->n_details; i++) copy->details[i] = response->details[i];
    for (struct str rest = str_c(buf_cstr(&lines)); rest.n && copy->n_details < max_details;) {
        struct str line = str_cut(&rest, '\n');
        copy->details[copy->n_details++].message = arena_strf(arena, JOBSPEC_WARNING "%.*s", STR_ARG(line));
    }
    buf_release(&lines);
    return copy;
}
