/* The one translation of Mesos's status messages. The result is stored in the task's event, so every client shows the
 * same text. */
#ifndef AURORA_CORE_TASKS_STATUS_MESSAGE_H
#define AURORA_CORE_TASKS_STATUS_MESSAGE_H

#include "core/sched/sched.h"
#include "core/store/store.h"

/* The message for the event that an update causes, or the unset str. It points into the update or the arena. Messages
 * that name their cause well are kept, up to LIMIT_STATUS_MESSAGE_BYTES. `sidecar` is unset for the main process. */
struct str status_message(const struct status_update *u, const struct task *t, struct str sidecar, int64_t now_ms,
                          struct arena *a);

/* Begins the message of a task that was killed for memory. "FIELD: N MB)." follows. */
#define MESSAGE_OUT_OF_MEMORY "Memory limit exceeded: the task ran out of memory ("
/* Begins mesos-local's message, and so the task's, if no limit of the job was the cause. */
#define MESSAGE_MACHINE_OUT_OF_MEMORY "The machine ran out of memory, and the kernel chose this task."
/* In mesos-local's message about an end, if it has reported the same kill while the task ran. */
#define MESSAGE_KILL_WAS_REPORTED " The task has outlasted the kill for a while."

/* The memory that a process of a task may use, and the field of the job that sets it. */
struct memory_limit {
    const char *field;
    int64_t mb;
};
/* `sidecar` is unset for the main process. */
struct memory_limit task_memory_limit(const struct task *t, struct str sidecar);
/* Of the task, or with TASK_RUNNING of one of its processes. */
bool status_reports_memory_kill(const struct status_update *u);
/* Whether such a kill was for the memory of the whole machine. Only one server tells. */
bool status_blames_machine(const struct status_update *u);
/* Whether an earlier update has reported the same kill. */
bool status_repeats_memory_kill(const struct status_update *u);

#endif
