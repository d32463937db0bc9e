/* Records the shared directories that inherited tasks have used, and removes deleted copies from the disk. */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_DIRECTORY_UPKEEP_H
#define AURORA_CORE_PLACEMENT_VOLUMES_DIRECTORY_UPKEEP_H

#include "core/volumes/directories.h"

extern const struct sched_feature directory_upkeep_feature;

/* The copy is DELETING until a task has removed its files, which is retried, also by later leaders. */
void directory_delete_copy(struct sched *s, const struct api_job_key *key, struct str id);
/* Deletes the files that jobs mount, but no spare. Tasks that mount the directory wait until they are gone.
 *
 * One script creates an empty copy, and a second moves the directory into it and removes both. If the second one runs
 * late or twice, it finds no copy, and so cannot delete a new directory of the same name. */
void directory_delete(struct sched *s, const struct api_job_key *key);
/* The same, but the files stay as a spare for a week. Returns its id, in the step's scratch memory. */
struct str directory_retire(struct sched *s, const struct api_job_key *key);

#endif
