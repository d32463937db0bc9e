/* Whether a task has failed because the disk of its machine was full. That earns its job no penalty for flapping.
 *
 * The leader keeps the hosts that EV_FULL_DISK has named in memory. A report counts for a minute, since tasks also fail
 * while the services that they need come back. */
#ifndef AURORA_CORE_TASKS_FULL_DISKS_H
#define AURORA_CORE_TASKS_FULL_DISKS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature full_disks_feature;

/* For a task that has terminated in this step. */
bool task_failed_on_full_disk(const struct sched *s, const struct task *t);

#endif
