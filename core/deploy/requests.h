/* A DeployRequest beside what is stored: as a version, with the job's size, and compared with another. */
#ifndef AURORA_CORE_DEPLOY_REQUESTS_H
#define AURORA_CORE_DEPLOY_REQUESTS_H

#include "core/deploy/deployment.h"

static inline bool job_is_batch(const struct api_job_configuration *job)
{
    return !job->task_config->is_service && !job->cron_schedule.p;
}

/* The version that the request would make, without `info`. It points into the request. */
struct api_stored_job_version version_of_request(const struct api_deploy_request *request);
/* The request that would make the version. It has no marks, and points into the version. */
struct api_deploy_request request_of_version(const struct api_stored_job_version *v, struct arena *a);
/* Gives the request the job's present number of instances, for keepInstances. */
void request_keep_size(struct sched *s, struct api_deploy_request *request);
/* Sets j->changes. `before` may be NULL. */
void requests_compare(struct api_release_job *j, const struct api_deploy_request *before,
                      const struct api_deploy_request *after, struct arena *a);

#endif
