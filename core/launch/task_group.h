/* An instance that runs as a Mesos task group, and how its resources are divided.
 *
 * TaskConfig.resources is the total of an instance, so quota, placement and older leaders need not know about groups.
 * A job file gives the main process's part: reading adds the other parts, and an export subtracts them. The rules
 * below therefore decide what stored jobs mean, and cannot change after a release. */
#ifndef AURORA_CORE_LAUNCH_TASK_GROUP_H
#define AURORA_CORE_LAUNCH_TASK_GROUP_H

#include "core/thrift/command_task.h"

/* CPUs are in thousandths, the precision of Mesos. */
struct group_share {
    int64_t milli_cpus, ram_mb, disk_mb;
};

/* The least that Mesos accepts for its default executor. */
#define GROUP_EXECUTOR_SHARE ((struct group_share){ .milli_cpus = 10, .ram_mb = 32, .disk_mb = 1 })

struct group_share group_sidecar_share(const struct api_sidecar *sidecar);
/* The parts of the executor and of all sidecars; zero unless the task runs as a group. */
struct group_share group_overhead(const struct api_task_config *task, const struct api_command_task *command);
/* What remains for the main process, which also has the GPUs and the ports. Positive for a valid task. */
struct group_share group_main_share(const struct api_task_config *task, const struct api_command_task *command);
/* Gives the task a copy of its resources with the overhead added, or subtracted (sign -1). */
void group_add_overhead(struct api_task_config *task, const struct api_command_task *command, int sign,
                        struct arena *a);

#endif
