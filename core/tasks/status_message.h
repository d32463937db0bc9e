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

#endif
