/* The check of a volume whose subdirectories are mounted (`data.mounts`).
 *
 * Root follows links when it mounts, and the last task may have replaced a subdirectory by one. So a short Mesos task
 * checks the volume before each launch, and creates the directories that are missing. Its result is not stored: it
 * holds until the next launch on the volume, and a new leader checks again. */
#ifndef AURORA_CORE_VOLUMES_VOLUME_CHECK_H
#define AURORA_CORE_VOLUMES_VOLUME_CHECK_H

#include "core/volumes/volumes.h"

/* Whether a task with this config may be launched on the volume, as far as checks go. */
bool volume_is_checked(struct sched *s, const struct api_persistent_volume *v, const struct config *config);
/* Why such a task can neither be launched nor have the volume checked now, in the step's scratch memory. Unset if it
 * can. */
struct str volume_check_obstacle(struct sched *s, const struct api_persistent_volume *v, const struct config *config);
/* Whether a check has had the volume a moment ago. */
bool volume_check_is_recent(const struct sched *s, const struct api_persistent_volume *v);
/* Returns the operation that launches the check on the offered volume, in the arena of the step's update. */
struct volume_operation *volume_check_begin(struct sched *s, const struct offer_volume *offered,
                                            const struct config *config);

#endif
