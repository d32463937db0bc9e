#include "core/tasks/stop_cause.h"

#include "core/sched/sched_impl.h"

enum stop_cause task_stop_cause(const struct task *t)
{
    /* The first request to stop decides, however the task exits afterwards. */
    const struct task_event *order = task_first_event(t, ST(KILLING) | ST(RESTARTING) | ST(DRAINING) | ST(PREEMPTING));
    if (order) return status_in(order->status, ST(KILLING) | ST(RESTARTING)) ? STOP_USER : STOP_PLATFORM;

    if (!status_in(t->status, TASKS_TERMINAL)) return STOP_NONE;
    if (status_in(t->status, ST(FAILED) | ST(FINISHED))) return STOP_OWN_FAILURE;

    /* LOST, or KILLED although the scheduler did not ask for it, as in a drain by the Mesos master. */
    return task_last_note(t) == API_TASK_EVENT_NOTE_OWN_FAILURE ? STOP_OWN_FAILURE : STOP_PLATFORM;
}

static const struct {
    const char *reason; /* mesos.TaskStatus.Reason */
    enum stop_cause cause;
} reasons[] = {
    { "REASON_COMMAND_EXECUTOR_FAILED", STOP_OWN_FAILURE },
    { "REASON_CONTAINER_LAUNCH_FAILED", STOP_OWN_FAILURE },
    { "REASON_CONTAINER_LIMITATION", STOP_OWN_FAILURE },
    { "REASON_CONTAINER_LIMITATION_DISK", STOP_OWN_FAILURE },
    { "REASON_CONTAINER_LIMITATION_MEMORY", STOP_OWN_FAILURE },
    { "REASON_EXECUTOR_REGISTRATION_TIMEOUT", STOP_OWN_FAILURE },
    { "REASON_EXECUTOR_TERMINATED", STOP_OWN_FAILURE },
    { "REASON_TASK_INVALID", STOP_OWN_FAILURE },
    { "REASON_TASK_UNAUTHORIZED", STOP_OWN_FAILURE },
    { "REASON_CONTAINER_PREEMPTED", STOP_PLATFORM },
    { "REASON_EXECUTOR_REREGISTRATION_TIMEOUT", STOP_PLATFORM },
    { "REASON_INVALID_OFFERS", STOP_PLATFORM },
    { "REASON_SLAVE_DISCONNECTED", STOP_PLATFORM },
    { "REASON_SLAVE_DRAINING", STOP_PLATFORM },
    { "REASON_SLAVE_REMOVED", STOP_PLATFORM },
    { "REASON_SLAVE_REMOVED_BY_OPERATOR", STOP_PLATFORM },
    { "REASON_SLAVE_RESTARTED", STOP_PLATFORM },
};

enum stop_cause status_stop_cause(const struct status_update *u)
{
    for (size_t i = 0; u->reason_name.p && i < sizeof(reasons) / sizeof(*reasons); i++)
        if (str_eq(u->reason_name, str_c(reasons[i].reason))) return reasons[i].cause;
    return STOP_NONE;
}
