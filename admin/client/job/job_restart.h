#ifndef AURORA_ADMIN_CLIENT_JOB_JOB_RESTART_H
#define AURORA_ADMIN_CLIENT_JOB_JOB_RESTART_H

#include "admin/client/job/each_job.h"

/* Restarts the jobs one after the other, as `job restart` does with its defaults. */
enum status jobs_restart(struct key_list keys, bool if_outdated);

#endif
