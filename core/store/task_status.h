/* Sets of task states, as bits. */
#ifndef AURORA_CORE_STORE_TASK_STATUS_H
#define AURORA_CORE_STORE_TASK_STATUS_H

#include "api.gen.h"

/* The state of a task that is not in the store. */
#define TASK_ABSENT ((enum api_schedule_status)19)
#define TASK_STATES 20

#define STATUS_BIT(s) (UINT32_C(1) << (s))
#define ST(name) STATUS_BIT(API_SCHEDULE_STATUS_##name)
#define TASKS_TERMINAL (ST(FAILED) | ST(FINISHED) | ST(KILLED) | ST(LOST))
#define TASKS_SLAVE_ASSIGNED                                                                                           \
    (ST(ASSIGNED) | ST(DRAINING) | ST(KILLING) | ST(PREEMPTING) | ST(RESTARTING) | ST(RUNNING) | ST(STARTING) |        \
     ST(PARTITIONED))
#define TASKS_ACTIVE (TASKS_SLAVE_ASSIGNED | ST(PENDING) | ST(THROTTLED))
#define TASKS_STORED (TASKS_ACTIVE | TASKS_TERMINAL | ST(INIT))
/* On its way to its agent: launched, and nobody has reported it yet. */
#define TASKS_STARTING ST(ASSIGNED)
/* A task that stays in one of these states becomes LOST after a time-out. */
#define TASKS_TRANSIENT (ST(ASSIGNED) | ST(PREEMPTING) | ST(RESTARTING) | ST(KILLING) | ST(DRAINING))
/* The scheduler is killing the task. */
#define TASKS_STOPPING (ST(RESTARTING) | ST(KILLING) | ST(DRAINING) | ST(PREEMPTING))

static inline bool status_in(enum api_schedule_status s, uint32_t set)
{
    return (STATUS_BIT(s) & set) != 0;
}

static inline bool status_valid(enum api_schedule_status s)
{
    return (unsigned)s < TASK_STATES && status_in(s, TASKS_STORED);
}

#endif
