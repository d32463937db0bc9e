/* The end of `job run`. A service that has passed its rollout may crash while later jobs are deployed, or later in its
 * watch, so all of them are examined again, side by side. */
#ifndef AURORA_ADMIN_CLIENT_JOB_LAST_LOOK_H
#define AURORA_ADMIN_CLIENT_JOB_LAST_LOOK_H

#include "admin/client/job/rollout.h"

struct deployed_job {
    struct rollout rollout; /* whose result is the next field */
    struct rollout_result result;
    bool has_failed; /* set by last_look() */
};

/* Reports each job that fails, and then returns STATUS_FAILED. Without `waits`, a job is judged as it is now.
 * Otherwise --timeout ends the process if a service is still undecided. */
enum status last_look(struct deployed_job *jobs, uint32_t n, bool waits);

#endif
