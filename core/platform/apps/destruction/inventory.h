/* Decides which data goes with an application. Volumes go with the jobs of its file. A directory or a secret of the
 * environment goes if no other job names it, and if either the application names it or nothing else is left there. */
#ifndef AURORA_CORE_PLATFORM_APPS_DESTRUCTION_INVENTORY_H
#define AURORA_CORE_PLATFORM_APPS_DESTRUCTION_INVENTORY_H

#include "core/sched/sched_impl.h"

/* The plan, without its time and user, in `a`. It visits all jobs of the environment in one step, so that none can be
 * deployed between the verdict and a deletion. */
struct api_destruction *inventory_take(struct sched *s, const struct api_stored_application *app, bool with_data,
                                       struct arena *a);
/* A job that names the shared directory in a config, a stored version or a release, in the step's scratch memory.
 * Unset: the directory is unused. */
struct str inventory_find_directory_user(struct sched *s, const struct api_job_key *directory);
/* A volume of the job that no user has deleted; NULL: none. */
const struct api_persistent_volume *inventory_find_volume(const struct sched *s, const struct api_job_key *job);

#endif
