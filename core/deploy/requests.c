#include "core/deploy/requests.h"

#include "core/jobspec/jobspec.h"
#include "core/thrift/job_options.h"
#include "core/thrift/release_marks.h"

struct api_stored_job_version version_of_request(const struct api_deploy_request *request)
{
    return (struct api_stored_job_version){ .job = request->description,
                                            .settings = request->settings,
                                            .n_metadata = request->n_metadata,
                                            .metadata = request->metadata };
}

struct api_deploy_request request_of_version(const struct api_stored_job_version *v, struct arena *a)
{
    struct api_job_configuration *job = ARENA_NEW(a, struct api_job_configuration);
    *job = job_without_marks(v->job, a);
    return (struct api_deploy_request){ .description = job,
                                        .settings = v->settings,
                                        .has_metadata = true,
                                        .metadata = v->metadata,
                                        .n_metadata = v->n_metadata };
}

void request_keep_size(struct sched *s, struct api_deploy_request *request)
{
    struct api_job_configuration *job = request->description;
    if (job_is_batch(job) || task_is_per_agent(job->task_config)) return;

    const struct api_job_record *r = record_load(s, job->key, &s->step.scratch);
    if (r->kind == API_JOB_KIND_BATCH || r->goal == API_JOB_GOAL_ENDED || r->per_agent || !r->instances) return;
    job->instance_count = r->instances;
    if (record_is_at_zero(r)) THRIFT_SET(request, stays_at_zero, true);
}

static void add_change(struct api_release_job *j, struct api_field_diff f, struct arena *a)
{
    if (!f.field.p || str_eq(f.before, f.after)) return;
    j->changes[j->n_changes++] = *(struct api_field_diff *)thrift_clone(&api_field_diff_desc, &f, a);
}

void requests_compare(struct api_release_job *j, const struct api_deploy_request *before,
                      const struct api_deploy_request *after, struct arena *a)
{
    size_t bytes = tbinary_size(&api_deploy_request_desc, after);
    if (before) bytes += tbinary_size(&api_deploy_request_desc, before);
    if (bytes > jobspec_diff_budget(after->description->task_config)) {
        THRIFT_SET(j, changes, ARENA_NEW(a, struct api_field_diff));
        if (!before || thrift_compare(&api_job_configuration_desc, before->description, after->description))
            add_change(j, (struct api_field_diff){ .field = STR("job"), .after = STR("(too large to compare)") }, a);
        return;
    }

    struct arena scratch = { 0 };
    struct api_job_diff diff = jobspec_diff(before ? before->description : NULL, after->description, &scratch);
    THRIFT_SET(j, changes, ARENA_ARRAY(a, struct api_field_diff, diff.n_fields + 1));
    for (uint32_t i = 0; i < diff.n_fields; i++) add_change(j, diff.fields[i], a);
    if (before && after->description->task_config->is_service) {
        struct api_stored_job_version old = version_of_request(before), new = version_of_request(after);
        add_change(j, update_settings_diff(&old, &new, &scratch), a);
    }
    arena_release(&scratch);
}
