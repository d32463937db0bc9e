/* destroyApplication. It is an operation (core/operation/operation.h) with these steps:
 *
 *     stop the jobs ─► copy production's data ─► delete data ─► forget the jobs ─► remove certificates, application
 *
 * Its plan is stored in the application's record. While that is set, no command deploys the application or its jobs.
 * Each step can be repeated, so a new leader begins with the first. Agents remove the files afterwards. */
#ifndef AURORA_CORE_PLATFORM_APPS_DESTRUCTION_DESTRUCTION_H
#define AURORA_CORE_PLATFORM_APPS_DESTRUCTION_DESTRUCTION_H

#include "core/sched/command.h"

extern const struct sched_feature destruction_feature;

void cmd_destroy_application(struct command *c);
/* Handles deleteVolume, for a volume or a shared directory. */
void cmd_delete_data(struct command *c);

/* Cancels the destructions and the deletions of directories in a backup before it is restored, because their names may
 * have been given to new data since. Runs on any thread. */
void destructions_cancel(struct store *backup);

#endif
