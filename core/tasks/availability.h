/* The one definition of an available instance: its task is RUNNING (so it is reachable and not being stopped), its
 * latest health check has not failed (but see failed_checks.h), and Mesos has not reported it lost.
 *
 * Health is stored with the task (core/thrift/task_messages.h), and features see a change of it as a change from
 * RUNNING to RUNNING. A report of loss leaves a task RUNNING only while core/tasks/brake.h holds the report back. */
#ifndef AURORA_CORE_TASKS_AVAILABILITY_H
#define AURORA_CORE_TASKS_AVAILABILITY_H

#include "core/sched/sched_impl.h"

/* The part of the definition that follows from the stored task, which followers know too. */
static inline bool task_runs_healthy(const struct task *t)
{
    return t->status == API_SCHEDULE_STATUS_RUNNING && !t->unhealthy;
}

/* The job's tasks for which that holds. */
static inline uint32_t job_running_healthy(const struct job *j)
{
    return j->n_in[API_SCHEDULE_STATUS_RUNNING] - j->n_unhealthy;
}

/* For an available task, task_age_ms() tells how long it has been available without interruption. */
bool task_is_available(const struct sched *s, const struct task *t);

/* A running task whose health check has only just failed is unavailable, but the next check may well pass. Returns the
 * time until the failure counts as sustained; 0 if it does, and for any other task. */
int64_t task_recovery_left_ms(const struct sched *s, const struct task *t);
static inline bool task_may_recover(const struct sched *s, const struct task *t)
{
    return t->unhealthy && task_recovery_left_ms(s, t) > 0;
}

/* Whether its tasks are RUNNING only after a health check has passed. */
bool config_has_check(const struct config *config);
/* The time after which the failure of a config's health checks is sustained. */
int64_t config_sustained_failure_ms(const struct config *config);
/* These are 0 without a check: the time in which the next check has begun, and its failure would have been reported;
 * the same for a check that has begun; and the time in which a new task may fail its checks. */
int64_t config_check_round_ms(const struct config *config);
int64_t config_check_timeout_ms(const struct config *config);
int64_t config_grace_ms(const struct config *config);

/* Completes "the instance ...", for example with "is failing its health check". NULL if the task is available. */
const char *task_why_unavailable(const struct sched *s, const struct task *t);

/* Whether at least `needed` tasks of the job have been available for longer than duration_ms. A negative duration
 * counts all available tasks. Adds the tasks that it examines to step.sla_looks. */
bool job_has_available(struct sched *s, const struct job *j, int64_t needed, int64_t duration_ms);

#endif
