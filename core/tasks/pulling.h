/* Tasks whose agent is pulling their image. Mesos does not report a pull, but nothing else keeps a container from
 * starting for long. */
#ifndef AURORA_CORE_TASKS_PULLING_H
#define AURORA_CORE_TASKS_PULLING_H

#include "core/sched/sched_impl.h"

/* Whether the task has an image, and its agent has not started it yet. */
bool task_may_be_pulling(const struct task *t);
/* The same, after the time that a start takes with an image that is present. */
bool task_is_pulling(const struct sched *s, const struct task *t);
/* How long ago a task of the job was last pulling; INT64_MAX: none of its latest tasks was. `j` may be NULL. */
int64_t job_since_pull_ms(const struct sched *s, const struct job *j);
/* What remains of a limit, which begins again after a pull of the job. Ask again when that time has passed. */
int64_t time_left_without_pulls(const struct sched *s, const struct job *j, int64_t limit_ms, int64_t waited_ms);

#endif
