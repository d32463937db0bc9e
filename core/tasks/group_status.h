/* Folds the status updates of the members of a task group (core/launch/task_members.h) into those of one Aurora task.
 *
 *   - The task runs when all members run and have passed their first check, and is unhealthy while one of them is.
 *   - When one member has ended, the others are killed. The task ends with the last, so its resources and its volume
 *     are free by then. Its state is that of the main process, or FAILED if a sidecar was the cause.
 *   - What the master alone says of the main process, such as that it is unreachable or lost, holds for the task.
 *
 * Nothing about members is stored. A terminal update is acknowledged only with the end of the task, so Mesos repeats it
 * to a new leader, which asks about the other members. */
#ifndef AURORA_CORE_TASKS_GROUP_STATUS_H
#define AURORA_CORE_TASKS_GROUP_STATUS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature members_feature;

/* Returns false if the update is an ordinary one. Otherwise it has been applied, and is or will be acknowledged. */
bool members_take_update(struct sched *s, const struct status_update *u);
/* Whether a member has ended and the others are being killed, although no health check has failed. */
bool members_are_stopping(const struct sched *s, const struct task *t);
/* The Mesos task ids of the task's sidecars, if this leader has heard of the group. Valid during the step. */
uint32_t members_sidecar_ids(const struct sched *s, const struct task *t, const struct str **ret_ids);
/* Sets the field `sidecars`, if this leader has heard of any. */
void members_describe_sidecars(const struct sched *s, const struct task *t, struct api_instance_status *out,
                               struct arena *a);

#endif
