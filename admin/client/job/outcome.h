/* Waits for the scheduler's verdict on a service (core/replace/success.h), for work that does not end with it. */
#ifndef AURORA_ADMIN_CLIENT_JOB_OUTCOME_H
#define AURORA_ADMIN_CLIENT_JOB_OUTCOME_H

#include "admin/client/lib/rpc.h"

struct outcome_question {
    const struct api_job_key *job;
    int64_t waited_ms; /* on the client's clock; earlier crashes do not count */
    enum api_wait_cause cause;
    const int32_t *instance; /* NULL: the question is about all */
};

/* Reads the job's status into `a`. Its `outcome` is set. */
enum status outcome_ask(struct cluster *c, struct outcome_question q, struct arena *a,
                        const struct api_job_status_result **ret);
/* Asks until it is decided, and counts q.waited_ms itself. Sets *ret_why if the service does not work, and otherwise
 * clears it. */
enum status outcome_await(struct cluster *c, struct outcome_question q, struct str *ret_why);

#endif
