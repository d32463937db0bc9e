/* scaleJob. It adds and kills instances directly: an update would lock the job for as long as one of them is
 * pending. */
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/sched/versioning.h"
#include "core/thrift/job_key.h"
#include "core/update/request.h"

/* The instances with the highest ids go. */
static void remove_instances(struct command *c, const struct api_deploy_request *request)
{
    const struct api_job_configuration *job = request->description;
    if (job->instance_count && !job_accept(c, job, "")) return; /* its SLA policy may need more instances */

    struct task_list present = update_present_tasks(c->s, job->key);
    struct api_kill_tasks_args kill = { .job = job->key, .message = request->message };
    THRIFT_SET(&kill, instances, ARENA_ARRAY(c->a, int32_t, present.n));
    for (uint32_t i = (uint32_t)job->instance_count; i < present.n; i++)
        kill.instances[kill.n_instances++] = present.v[i]->instance_id;
    if (!kill.n_instances) return; /* an empty set would mean all */

    bool is_dry = c->ev->command.options.dry_run;
    if (!is_dry) version_record_baseline(c->s, job->key);
    struct api_stored_job_version *version = version_draft(c, *job);
    version->info->message = request->message;
    deployment_delegate(c, request, cmd_kill_tasks, &kill);
    if (!is_dry && c->response->response_code == API_RESPONSE_CODE_OK) version_record(c->s, version);
}

static void add_instances(struct command *c, const struct api_deploy_request *request, int32_t count)
{
    struct api_instance_key like = { .job_key = request->description->key };
    like.instance_id = update_present_tasks(c->s, like.job_key).v[0]->instance_id;
    deployment_delegate(c, request, cmd_add_instances,
                        &(struct api_add_instances_args){ .key = &like, .count = count });
}

/* Completes "Job ... ", or returns NULL. New ids follow the highest active one, so a stopping task would leave a
 * gap. */
static const char *find_obstacle(const struct job *stored, const struct deployed_job *now, bool grows)
{
    if (!now->job.task_config)
        return "has no active instances and no good version. Deploy it, or revert to a version by number";
    if (now->job.cron_schedule.p) return stored && stored->cron ? NULL : "is no longer scheduled";
    if (!now->job.task_config->is_service) return "is a batch job; only services and cron jobs can be scaled";
    if (now->is_mixed) return "has instances of several versions. Deploy or revert it first";
    return grows && stored && stored->n_leaving ? "has instances that are still stopping. Retry when they have"
                                                  " terminated"
                                                : NULL;
}

/* The newest version whose update was not aborted, failed or rolled back, or NULL. */
static const struct api_stored_job_version *last_good_version(const struct job_versions *all)
{
    for (uint32_t i = 0; i < all->n; i++)
        if (!all->v[i]->info->has_failure) return all->v[i];
    return NULL;
}

void cmd_scale_job(struct command *c)
{
    const struct api_scale_job_args *args = c->args;
    if (!job_is_known(c, args->job) || !deployment_may_begin(c, args->job)) return;
    if (!args->has_instances || args->instances < 0) {
        command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "instances must be at least 0 (got %s).",
                     args->has_instances ? arena_strf(c->a, "%d", args->instances).p : "none");
        return;
    }

    /* A service without instances returns as its last good version. */
    struct deployed_job now = job_as_deployed(c->s, args->job);
    struct job_versions versions = store_job_versions(c->s->store, args->job);
    const struct api_stored_job_version *good = last_good_version(&versions);
    int32_t before = now.job.instance_count;
    if (!before && good) now.job = *good->job;
    const char *obstacle = find_obstacle(store_job(c->s->store, args->job), &now, args->instances > before);
    if (obstacle) {
        command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "Job %s %s.", job_key_text(args->job, c->a).p, obstacle);
        return;
    }
    if (args->instances == before) {
        command_note(c, arena_strf(c->a, "The job already has %s.", command_count(c, (uint32_t)before, "instance")).p);
        return;
    }

    now.job.instance_count = args->instances;
    struct api_deploy_request request = { .description = thrift_clone(&api_job_configuration_desc, &now.job, c->a),
                                          .message =
                                              arena_strf(c->a, "Scaled from %d to %d", before, args->instances) };
    if (now.job.cron_schedule.p || !before)
        deployment_apply(c, &request);
    else if (args->instances > before)
        add_instances(c, &request, args->instances - before);
    else
        remove_instances(c, &request);
    c->response->result = NULL;
}
