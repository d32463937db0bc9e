/* Records the shared directories that inherited tasks have used, and removes deleted copies from the disk. */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_DIRECTORY_UPKEEP_H
#define AURORA_CORE_PLACEMENT_VOLUMES_DIRECTORY_UPKEEP_H

#include "core/volumes/directories.h"

extern const struct sched_feature directory_upkeep_feature;

/* The copy is DELETING until a task has removed its files, which is retried, also by later leaders. */
void directory_delete_copy(struct sched *s, const struct api_job_key *key, struct str id);

#endif
