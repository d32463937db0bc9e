/* Admits the parts of a task that can reach its agent: Docker parameters and `volumes`. Each function returns false
 * with v->message, which begins with Aurora's. */
#ifndef AURORA_CORE_JOBS_HOST_ACCESS_H
#define AURORA_CORE_JOBS_HOST_ACCESS_H

#include "core/jobs/validate.h"

/* Also adds -default_docker_parameters. */
bool admit_docker_parameters(struct validation *v, struct api_docker_container *d);
/* For a task that has `volumes`. */
bool admit_host_paths(struct validation *v, const struct api_task_config *t);

#endif
