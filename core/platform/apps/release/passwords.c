#include "core/platform/apps/release/passwords.h"

static struct deployed_file file_of(const struct api_release_request *request, bool deploys_whole_role)
{
    return (struct deployed_file){ .jobs = request->jobs,
                                   .n_jobs = request->n_jobs,
                                   .application = request->application,
                                   .deploys_whole_role = deploys_whole_role };
}

enum password_verdict release_admit_passwords(struct command *c, const struct api_release_request *request,
                                              bool deploys_whole_role)
{
    return passwords_admit(c, file_of(request, deploys_whole_role));
}

bool release_begin_passwords(struct sched *s, const struct api_stored_release *r,
                             const struct api_release_request *request)
{
    if (!routes_are_ready(s)) return false;
    if (!r->info->reverts_to) passwords_begin_release(s, file_of(request, r->deploys_whole_role));
    for (uint32_t i = 0; r->info->reverts_to && i < request->n_jobs; i++)
        passwords_keep(s, request->jobs[i].description->task_config);
    return true;
}

static enum deployment_progress progress_of(const struct api_release *r)
{
    if (r->state == API_RELEASE_STATE_SUCCEEDED) return DEPLOYMENT_SUCCEEDED;
    if (r->state != API_RELEASE_STATE_DEPLOYING || r->failure) return DEPLOYMENT_FAILED;

    /* A smoke test follows the services, and may call what the file has opened. */
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (j->action == API_RELEASE_ACTION_RUN || j->action == API_RELEASE_ACTION_STOP) continue;
        if (j->action != API_RELEASE_ACTION_SCHEDULE && j->state != API_RELEASE_JOB_STATE_DONE)
            return DEPLOYMENT_UNDER_WAY;
    }
    return DEPLOYMENT_HAS_REPLACED;
}

void release_follow_passwords(struct sched *s, const struct api_release *r)
{
    /* A rollback needs the passwords of the hosts that it brings back, so the change lasts until its end. */
    enum deployment_progress progress = progress_of(r);
    if (progress == DEPLOYMENT_FAILED && !r->finished_ms) progress = DEPLOYMENT_UNDER_WAY;
    for (uint32_t i = 0; i < r->n_jobs; i++) passwords_follow_release(s, r->application, r->jobs[i].key, progress);
}
