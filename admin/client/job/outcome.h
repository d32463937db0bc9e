/* Waits for the scheduler's verdict on a service (core/gate/success.h), for work that does not end with it. */
#ifndef AURORA_ADMIN_CLIENT_JOB_OUTCOME_H
#define AURORA_ADMIN_CLIENT_JOB_OUTCOME_H

#include "admin/client/lib/rpc.h"

/* Sets *ret_why if the service does not work, and otherwise clears it. */
enum status outcome_await(struct cluster *c, const struct api_job_key *job, struct str *ret_why);

#endif
