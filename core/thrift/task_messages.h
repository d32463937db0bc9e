/* Messages of task events that carry state. Aurora's data model has no fields for these facts; as messages they survive
 * a failover to any release, and to Java Aurora. They are stored, so they must never change. */
#ifndef AURORA_CORE_THRIFT_TASK_MESSAGES_H
#define AURORA_CORE_THRIFT_TASK_MESSAGES_H

#include "api.gen.h"

/* Additional RUNNING events. The latest one tells whether the task is healthy. */
#define MESSAGE_UNHEALTHY "Health check failed."
#define MESSAGE_HEALTHY "Health check passed."
/* Prefix of a FAILED event. */
#define MESSAGE_CHECKS_FAILED "Killed because its health checks failed."
/* Prefix of a KILLED event; the seconds follow. */
#define MESSAGE_FORCED_KILL "Killed with SIGKILL after "
/* Of an ASSIGNED event: core/tasks/downloads.h. */
#define MESSAGE_DOWNLOADS_VARIABLES "Downloads its secret variables."
/* Prefix of a KILLING event; the id of the update follows. */
#define MESSAGE_UPDATE_KILL "Killed for job update "
/* Prefix of the first event of an extra instance: core/gate/surge.h. */
#define MESSAGE_EXTRA "Extra instance (surge)."
/* Prefix of a LOST event that the task caused, not the platform. */
#define MESSAGE_OWN_FAILURE "Task failure: "
/* Prefix of a RESTARTING event, and of the FAILED event that follows it. */
#define MESSAGE_TIME_LIMIT "Exceeded its time limit of "
/* Part of a FAILED event. */
#define MESSAGE_VOLUME_OVERFULL "The volume is overfull"
/* Prefixes of a THROTTLED event; the wait in milliseconds follows. */
#define MESSAGE_PENALTY "Rescheduled, penalized for "
#define MESSAGE_RETRY_DELAY "Rescheduled, with a retry delay of "

/* Of the events of an instance in an update. The gate is the same for `sla`, `max_unavailable` and surge. */
#define MESSAGE_SLA_CHECKING "Checking SLA before continuing."
#define MESSAGE_SLA_PASSED "SLA check passed, continuing."
#define MESSAGE_WAS_UNAVAILABLE "The instance was unavailable before the update."

/* Whether an event reports the result of a health check, and not a new state. */
bool is_health_event(enum api_schedule_status status, struct str message);
/* Whether the latest of these events reports a failure. */
bool task_api_unhealthy(const struct api_scheduled_task *api);

/* Begins the message of a version that revertJob has made. */
#define REVERT_MESSAGE "Revert to version "

#endif
