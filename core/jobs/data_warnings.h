/* Warnings for a config with `data` that may have been renamed, or resizes volumes.
 * core/placement/explain/stranded.h warns of the volumes that lose their instances. */
#ifndef AURORA_CORE_JOBS_DATA_WARNINGS_H
#define AURORA_CORE_JOBS_DATA_WARNINGS_H

#include "core/launch/plan.h"
#include "core/sched/command.h"

void data_warn_of_changes(struct command *c, const struct launch_plan *after);
/* One of those: the config keeps fewer off-site copies than the job does now. */
void data_warn_of_retention(struct command *c, const struct api_task_config *task);

#endif
