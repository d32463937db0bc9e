/* The one classification of why a task stopped. It follows from the stored events, so every leader agrees. Only
 * STOP_OWN_FAILURE counts for job updates, flapping and agent quarantine. */
#ifndef AURORA_CORE_TASKS_STOP_CAUSE_H
#define AURORA_CORE_TASKS_STOP_CAUSE_H

#include "core/sched/sched.h"

enum stop_cause {
    STOP_NONE,        /* the task is neither terminal nor being stopped */
    STOP_OWN_FAILURE, /* it exited by itself, failed its health checks, exceeded a limit or could not be started */
    STOP_PLATFORM,    /* lost agent or launch, partition, drain, preemption */
    STOP_USER,        /* kill, restart, job update */
};

enum stop_cause task_stop_cause(const struct task *t);

/* What the reason of a terminal status update says about the cause; STOP_NONE if it says nothing. */
enum stop_cause status_stop_cause(const struct status_update *u);

#endif
