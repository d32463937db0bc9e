/* When a client should stop waiting for a job that has a progress deadline. The updater fails an update by itself
 * (core/update/progress.c). The scheduler gives up neither new instances nor a rollback, which may still succeed, but
 * a pipeline must not wait for them forever. The answer follows from the tasks, so nothing is stored. */
#ifndef AURORA_CORE_STATUS_DEADLINE_H
#define AURORA_CORE_STATUS_DEADLINE_H

#include "core/sched/sched_impl.h"

/* For how long an active task has shown no progress of its instance. Each lookup of an ancestor costs 1 of *budget. */
int64_t task_quiet_ms(const struct sched *s, const struct task *t, int64_t *budget);

/* Why the wait is over, in `a`; unset if it is not. `status` is complete otherwise, and `quiet_ms` is the least
 * task_quiet_ms() of its instances. */
struct str job_overdue(const struct sched *s, const struct job *j, const struct api_job_wait *wait,
                       const struct api_job_status_result *status, int64_t quiet_ms, struct arena *a);

#endif
