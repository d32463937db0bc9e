/* The problems of agents, and whether any agent can take a task.
 *
 * A round examines all hosts, in batches. One follows each event that may begin a problem, and they repeat for as long
 * as time alone may begin or end one. A host that is back is examined immediately. */
#ifndef AURORA_CORE_STATUS_AGENT_PROBLEMS_H
#define AURORA_CORE_STATUS_AGENT_PROBLEMS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature agent_problems_feature;

#endif
