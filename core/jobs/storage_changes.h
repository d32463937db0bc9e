/* Admits a job's `storage`, and warns of the files that a change of it leaves behind. */
#ifndef AURORA_CORE_JOBS_STORAGE_CHANGES_H
#define AURORA_CORE_JOBS_STORAGE_CHANGES_H

#include "core/jobs/checks.h"

/* The task must be valid. False if the command has failed. */
bool storage_accept(struct command *c, const struct api_task_config *task);
/* Fails the command if `storage` would take the place of the job's volumes, or a new volume that of a shared directory,
 * so that the job would start without its files. */
bool storage_keeps_files(struct command *c, const struct api_task_config *task);
/* The same if a path of `data` would show another part of the job's volumes. A plan only gets a warning. */
bool mounts_keep_files(struct command *c, const struct api_task_config *task);
/* For a revert to this config. Warns of either change, after which the job has its old files. */
void storage_warn_of_return(struct command *c, const struct api_task_config *restored);

#endif
