/* -reject_unplaceable_jobs: one server never gets another agent, so a job that cannot fit would wait for ever. */
#ifndef AURORA_CORE_JOBS_UNPLACEABLE_H
#define AURORA_CORE_JOBS_UNPLACEABLE_H

#include "core/sched/command.h"

/* Returns false, with an error in the response, if the flag is set and it is certain that an instance of this valid job
 * could never start. A job that only has to wait for other tasks is allowed. */
bool job_can_be_placed(struct command *c, const struct api_job_configuration *job);

#endif
