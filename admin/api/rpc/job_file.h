/* Job files in requests. They are parsed with the other arguments: off the loop if they are large, and before the call
 * is authorized for the job that the file names. */
#ifndef AURORA_ADMIN_API_RPC_JOB_FILE_H
#define AURORA_ADMIN_API_RPC_JOB_FILE_H

#include "admin/api/rpc/rpc.h"

/* In /api/v1, the body of planJob, applyJob, planRelease and startRelease may be the job file itself. If it is,
 * sets q->args and returns true. */
bool rpc_take_body_as_job_file(struct rpc_request *q);
/* Replaces the file of a DeployRequest by what it means, and sets q->warnings. Returns false if the file is not valid;
 * *a is then the whole response. */
bool rpc_parse_job_file(struct rpc_request *q, const struct api_server_info *server, struct rpc_answer *a);
/* People need not repeat the key of a job in its task. `job` may be NULL. */
void rpc_complete_job(struct api_job_configuration *job);
/* Whether the arguments have the file of an application, which has not been parsed. */
bool rpc_has_release_file(const struct rpc_request *q);

#endif
