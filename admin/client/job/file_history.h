/* What the versions of jobs tell about the file that they came from. `job run` notes it there. */
#ifndef AURORA_ADMIN_CLIENT_JOB_FILE_HISTORY_H
#define AURORA_ADMIN_CLIENT_JOB_FILE_HISTORY_H

#include "admin/client/job/each_job.h"
#include "admin/client/job/job_set.h"

/* Puts the same digest of all jobs into each request. */
void file_set_digest(struct job_set *set);

/* For a set with all jobs of a file. Warns of each job that a file of this name had at its last run, and that is still
 * there. Puts the file's name and jobs into each request. */
void file_track_jobs(const char *path, struct job_set *set);

/* Keeps only the jobs that the last change of their file has given a new version, and that have one to go back to.
 * Fails if there are none. */
enum status file_keep_last_changed(struct key_list *keys);

#endif
