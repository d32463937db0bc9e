/* Tasks on the leader's own machine, while it has no Mesos master. There they often end with the master, as at a
 * reboot, so no status counts them as available. Routes and names keep them, since they may just as well be running. */
#ifndef AURORA_CORE_TASKS_UNCONFIRMED_H
#define AURORA_CORE_TASKS_UNCONFIRMED_H

#include "core/sched/sched_impl.h"

bool task_is_unconfirmed(const struct sched *s, const struct task *t);
/* Whether that holds for the job's running tasks. One machine has all of them or none. */
bool job_is_unconfirmed(const struct sched *s, const struct job *j);

#endif
