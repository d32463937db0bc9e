/* Who owns the sandbox and the volume of a `docker` job whose file does not say (OPTION_DOCKER_OWNER).
 *
 * With -executor_user as the owner, the role needs no account. But an image whose USER has the role's id writes both as
 * their owner, and the scheduler cannot see that id. So a job keeps the owner that it has had. */
#ifndef AURORA_CORE_JOBS_DOCKER_OWNER_H
#define AURORA_CORE_JOBS_DOCKER_OWNER_H

#include "core/sched/command.h"

/* For every call: gives the task -executor_user if its job has had that owner. */
void docker_owner_keep(struct command *c, struct api_task_config *task);
/* For a job file: also if the role has owned nothing of the job. The task need not be valid. */
void docker_owner_choose(struct command *c, struct api_task_config *task);

#endif
