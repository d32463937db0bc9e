/* Warnings of planJob and applyJob that follow from what the core does not know, such as the flags of the agents. They
 * are added when the response leaves, and come from memory alone: nothing here waits. */
#ifndef AURORA_ADMIN_SERVER_JOB_WARNINGS_H
#define AURORA_ADMIN_SERVER_JOB_WARNINGS_H

#include "admin/server/app.h"

/* Returns the response itself, or a copy in the arena with further details. */
const struct api_response *job_warnings_add(struct app *a, const struct rpc_request *q,
                                            const struct api_response *response, struct arena *arena);

/* The job that the call plans or applies; NULL for any other call. */
const struct api_job_configuration *job_warnings_job(const struct rpc_request *q);
/* Returns the response itself, or a copy in the arena with a warning for each line. */
const struct api_response *job_warnings_append(const struct api_response *response, struct str lines,
                                               struct arena *arena);

#endif
