/* --server: the cgroup of ours above a container (process/cgroups.h). It has the task's weight, and keeps the kernel's
 * counts when the engine's cgroup has ended. The limits stay with the engine, so a task also runs without it. */
#ifndef AURORA_MESOS_LOCAL_TASK_CGROUP_H
#define AURORA_MESOS_LOCAL_TASK_CGROUP_H

#include "mesos/local/agent/run.h"

/* Appends the command for container_request.preparation, if the task can have one. */
void task_cgroup_add_creation(const struct run *run, struct words *argv);
/* Its directory, which the caller frees. NULL: it has none. */
char *task_cgroup_find(const struct run *run);

/* Both work in the background, and spare a cgroup that has a process. The second is for the start, and removes all
 * that no run has adopted, also those of commands. */
void task_cgroup_remove(const struct run *run);
void task_cgroups_sweep(struct runner *r);

#endif
