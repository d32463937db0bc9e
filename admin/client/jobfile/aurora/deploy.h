/* The parts of a job in Aurora's formats that depend on the cluster. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_AURORA_DEPLOY_H
#define AURORA_ADMIN_CLIENT_JOBFILE_AURORA_DEPLOY_H

#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/clusters.h"

/* Chooses the tier, resolves {{docker.image[..][..]}}, and reuses the deployed job's executor data if it is equivalent,
 * so that a change of client restarts no task. Does nothing for other formats. Fails with STATUS_CONFIG. */
enum status aurora_job_prepare(struct cluster *c, struct job *job);

#endif
