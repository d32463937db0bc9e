/* The LAUNCH_GROUP of an instance that runs as a task group (core/launch/task_group.h). */
#ifndef AURORA_MESOS_GROUP_H
#define AURORA_MESOS_GROUP_H

#include "mesos/task_info.h"

/* NULL if the task is no group. Otherwise `main_task`, from task_info_build(), becomes the first member, and gives up
 * the resources of the sidecars and of the executor. */
Mesos__Offer__Operation__LaunchGroup *group_build(Mesos__TaskInfo *main_task, const struct launch_task *lt,
                                                  const Mesos__Offer *offer, const struct task_info_config *c,
                                                  struct arena *a);

#endif
