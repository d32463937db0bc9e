/* Every kill goes to Mesos through this file. Mesos does not acknowledge kills, so each is retried with backoff until
 * a status update shows that the task is gone. */
#ifndef AURORA_CORE_TASKS_KILLS_H
#define AURORA_CORE_TASKS_KILLS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature kills_feature;

/* Kills the task, unless it is still within its shutdown delay. If the task is in one of TASKS_STOPPING,
 * core/tasks/task_timers.c retries. agent_id may be unset. */
void kill_send(struct sched *s, struct str task_id, struct str agent_id);
/* Kills a stopping task although its shutdown delay has not ended. Retries begin only at that end. */
void kill_send_early(struct sched *s, const struct task *t);
/* kill_send(), counted and logged as a retry. */
void kill_retry(struct sched *s, struct str task_id, struct str agent_id);
/* The delay before the next retry; last_ms is 0 before the first. */
int64_t kill_backoff(struct sched *s, int64_t last_ms);

/* Retries the kill of a stray: a task that may be running although it is terminal or unknown here. */
void kill_pursue_stray(struct sched *s, struct str task_id, struct str agent_id);
/* Mesos has reported the task terminal or unreachable. */
void kill_forget_stray(struct sched *s, struct str task_id);

/* What remains of the shutdown delay of a task that is being stopped. A task that never ran has none. */
int64_t kill_delay_left_ms(const struct sched *s, const struct task *t);
/* The `stop` of a plan that runs a command; -1 for any other. */
int64_t kill_stop_ms(const struct launch_plan *plan);
/* The `stop` of the update that is killing the task, if that is longer than the task's own; otherwise 0. Kills ask
 * Mesos for this time. The command executor grants it only on an agent with --http_command_executor. */
int64_t kill_raised_stop_ms(struct sched *s, const struct task *t);
/* How long the task's executor may take to stop it. Parses the executor's data. */
int64_t kill_grace_ms(struct sched *s, const struct task *t);

#endif
