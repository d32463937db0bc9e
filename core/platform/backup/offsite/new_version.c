/* A restore with a job file that has data.backup.dump. That job loads the dump, and is deployed in the transaction of
 * the switch, so neither version of a database ever starts on the files of the other. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/deploy/deployment.h"
#include "core/jobs/checks.h"
#include "core/record/record.h"

/* Checks the deployment as a dry run. Returns the job as it would be stored, or NULL with an error in the response. */
static const struct api_job_configuration *rehearse(struct command *dry, const struct api_job_configuration *job,
                                                    bool *ret_restarts)
{
    struct deployment d;
    struct api_deploy_request request = { .description = (struct api_job_configuration *)job };
    THRIFT_SET(&request, start_empty, true); /* the dump fills a new volume */
    if (!deployment_init(&d, dry, &request, (struct change_terms){ 0 })) return NULL;

    *ret_restarts = d.action == API_DEPLOY_ACTION_UPDATE;
    bool has_others = job->instance_count > 1 || record_load(dry->s, job->key, dry->a)->instances > 1;
    if (has_others && d.action != API_DEPLOY_ACTION_NONE)
        REJECT(dry, "A restore deploys only a job with one instance, since the others would keep their files. Run the "
                    "file first, and then restore each instance.");
    else
        (void)deployment_execute(&d, dry);
    deployment_release(&d);
    return dry->response->response_code == API_RESPONSE_CODE_OK ? d.job : NULL;
}

static const char *deploy(struct sched *s, const struct api_volume_transfer *t, struct api_job_configuration *job)
{
    struct command c = command_of_feature(s, "restoreVolume", t->user), dry = command_rehearsal(&c);
    bool restarts = false;
    if (!rehearse(&dry, job, &restarts)) return deployment_error(dry.response, c.a).p;
    if (!restarts && job_exists(s, job->key)) return NULL;

    /* Replace the waiting task without an update, whose rollback would start the old version on the new volume. */
    struct api_deploy_request request = { .description = job, .message = STR("Restored from a dump") };
    THRIFT_SET(&request, start_empty, true);
    if (restarts) job_stop(&c, job->key, request.message);
    if (c.response->response_code == API_RESPONSE_CODE_OK) deployment_apply(&c, &request, (struct change_terms){ 0 });
    return deployment_error(c.response, c.a).p;
}

bool offsite_take_new_version(struct command *c, const struct api_job_configuration *description,
                              struct transfer_request *r)
{
    /* Permissions are checked for the request's job. */
    if (r->instance == SHARED_DIRECTORY || !job_key_valid(description->key) || !job_key_eq(description->key, r->job))
        return REJECT(c, "description.key must be job, without shared.");

    struct command dry = command_rehearsal(c);
    dry.deploys_whole_role = false;
    bool restarts = false;
    r->new_job = rehearse(&dry, description, &restarts);
    if (!r->new_job) return command_fail(c, dry.response->response_code, "%s", deployment_error(dry.response, c->a).p);
    r->task = r->new_job->task_config;
    r->deploy = deploy;
    return true;
}
