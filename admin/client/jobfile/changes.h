/* What a new description would change about a job. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_CHANGES_H
#define AURORA_ADMIN_CLIENT_JOBFILE_CHANGES_H

#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/rpc.h"

/* The job as the scheduler exports it, or with the config of the instance that the key names. STATUS_PARAMETER if there
 * is no such job. */
enum status job_description(struct cluster *c, const struct job_key *key, struct api_job_configuration **ret);

/* Reads a job as Aurora's subcommands do: jobfile_find(), and then aurora_job_prepare() for its cluster. */
enum status job_load(const char *path, struct job_key *key, struct job *ret, struct cluster **ret_cluster);

/* The update to this job, limited to the instances in the key if it has some. */
struct api_job_update_request update_request_for(const struct job *job, const struct job_key *key);

/* Fills in the defaults of the scheduler. Refuses what it would refuse, with STATUS_REFUSED. */
enum status job_populate(struct cluster *c, struct api_job_configuration *job);

/* Prints which instances an update with this job would add, remove and change, and the differences between the configs.
 * Only for the instances in the key, if it has some. */
enum status print_changes(struct cluster *c, const struct job *job, const struct job_key *key);
/* Prints the differences of two jobs, by $DIFF_VIEWER or diff. */
enum status print_diff(const struct api_job_configuration *old, const struct api_job_configuration *new);

#endif
