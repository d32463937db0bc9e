/* Where the probe of an image runs (core/replace/pulls.h). It uses only an offer that is held, and preempts nothing. */
#ifndef AURORA_CORE_PLACEMENT_PROBE_TASKS_H
#define AURORA_CORE_PLACEMENT_PROBE_TASKS_H

#include "core/operation/operation.h"

/* An offer that can take the probe: that of the agent, or without one that of an agent which suits the probe's job.
 * With NULL, *ret_is_coming tells whether such an offer is expected. */
const struct offer *probe_find_offer(struct sched *s, const struct config *probe, struct str agent_id,
                                     bool *ret_is_coming);
/* Launches a task that is not stored on the offer of its agent, as one of the operation's. It chooses the resources,
 * and copies the rest. */
void probe_launch(struct sched *s, struct operation *op, struct launch_task probe);

#endif
