/* A status update as the core sees it. */
#ifndef AURORA_MESOS_STATUS_CONVERT_H
#define AURORA_MESOS_STATUS_CONVERT_H

#include "core/sched/sched.h"

#include "mesos/messages.pb-c.h"

/* The strings of the result point into m or a. An update wants an acknowledgement, and has a uuid in the result, only
 * if it comes from an agent (its pid is not null), its uuid has 16 bytes, and the id of the agent is known. */
void status_convert(const Mesos__Internal__StatusUpdateMessage *m, struct status_update *ret, struct arena *a);

#endif
