/* The life cycle of a task as one table: for each pair of states, whether the change is legal and which actions follow.
 * The table knows nothing about storage, Mesos or time; core/tasks/tasks.c carries the actions out. */
#ifndef AURORA_CORE_SCHED_TASK_FSM_H
#define AURORA_CORE_SCHED_TASK_FSM_H

#include "core/store/task_status.h"

/* Actions in the order in which they are carried out. The failure is counted before the successor is made, and the
 * successor is made before anything is deleted. */
#define TASK_ACTION_MAP(X)                                                                                             \
    X(COUNT_FAILURE)                                                                                                   \
    X(SAVE)                                                                                                            \
    X(RESCHEDULE)                                                                                                      \
    X(MAKE_LOST) /* a second change, to LOST */                                                                        \
    X(KILL)                                                                                                            \
    X(DELETE)

enum task_action_order {
#define X(name) TASK_##name##_AT,
    TASK_ACTION_MAP(X)
#undef X
        TASK_ACTIONS
};
enum task_action {
#define X(name) TASK_##name = 1 << TASK_##name##_AT,
    TASK_ACTION_MAP(X)
#undef X
};

/* Facts about the task on which some cells of the table depend. */
struct task_facts {
    bool is_service;
    int32_t max_task_failures; /* -1: no limit */
    int32_t failure_count;     /* before this change */
    bool was_killing;          /* its events include KILLING */
    bool runs_once;            /* it gets no successor, whatever the table says */
};

enum task_change { TASK_NOOP, TASK_CHANGED, TASK_ILLEGAL, TASK_ILLEGAL_WITH_ACTIONS };

/* Looks up the change from `from` (may be TASK_ABSENT) to `to`. *ret_actions is a mask of enum task_action. */
enum task_change task_fsm(enum api_schedule_status from, enum api_schedule_status to, const struct task_facts *facts,
                          unsigned *ret_actions);

#endif
