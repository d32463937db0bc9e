/* Kills for lack of memory, by job, and the problem job_out_of_memory.
 *
 * A kill that ends a task is in the task's last event, and the problems of crashes and runs name it. One that hits only
 * a child process, such as a worker, changes no state: mesos-local reports it in an update with TASK_RUNNING. The
 * leader keeps both in memory, until an hour after the job's last one. */
#ifndef AURORA_CORE_STATUS_MEMORY_KILLS_H
#define AURORA_CORE_STATUS_MEMORY_KILLS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature memory_kills_feature;

/* How many reports of either kind this leader has got. It returns to 0 after an hour without one. */
uint32_t memory_kills_of_job(const struct sched *s, struct str job_text);

#endif
