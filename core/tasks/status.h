/* Applies the status updates of Mesos to tasks. */
#ifndef AURORA_CORE_TASKS_STATUS_H
#define AURORA_CORE_TASKS_STATUS_H

#include "core/sched/sched_impl.h"

/* mesos.TaskState */
enum {
    MESOS_STARTING,
    MESOS_RUNNING,
    MESOS_FINISHED,
    MESOS_FAILED,
    MESOS_KILLED,
    MESOS_LOST,
    MESOS_STAGING,
    MESOS_ERROR,
    MESOS_KILLING,
    MESOS_DROPPED,
    MESOS_UNREACHABLE,
    MESOS_GONE,
    MESOS_GONE_BY_OPERATOR,
    MESOS_UNKNOWN,
    MESOS_STATES
};

extern const struct sched_feature status_update_feature;

/* Whether the task has left its agent, or the agent is unreachable. */
bool status_update_is_final(const struct status_update *u);
/* Whether the master has rejected the task's launch, or the driver had no master to send it to. */
bool status_update_rejects_launch(const struct status_update *u);
/* `state` is below MESOS_STATES. */
enum api_schedule_status status_meaning(int state);
/* Also before its agent was cut off: when the agent returns, the master reports RUNNING and says nothing of health. */
bool task_has_run(const struct task *t);
/* Changes the task, unless the brake holds the update back: then it returns false. `sidecar` is the member whose
 * message the update has; unset for the main process. */
bool status_apply(struct sched *s, const struct status_update *u, struct str sidecar);
void status_acknowledge(struct sched *s, const struct status_update *u);

#endif
