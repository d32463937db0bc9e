/* Tasks that got SIGKILL because they outlasted their grace period. */
#ifndef AURORA_CORE_TASKS_FORCED_KILL_H
#define AURORA_CORE_TASKS_FORCED_KILL_H

#include "core/sched/sched_impl.h"

/* The message for the last event of a task that Mesos has killed. It is `message`, unless the kill was forced. */
struct str forced_kill_message(struct sched *s, const struct task *t, const struct status_update *u,
                               struct str message);
/* The latest of the job's last terminal tasks with such a message, or NULL. */
const struct task *forced_kill_latest(const struct job *j);

#endif
