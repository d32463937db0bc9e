/* Where the probe of an image runs (core/release/probe.c). It uses only an offer that is held, and preempts nothing. */
#ifndef AURORA_CORE_PLACEMENT_PROBE_TASKS_H
#define AURORA_CORE_PLACEMENT_PROBE_TASKS_H

#include "core/launch/task_secrets.h"
#include "core/operation/operation.h"

/* An offer with the memory for the probe, of an agent on which its job has a task if there is one. NULL: none. */
const struct offer *probe_find_offer(struct sched *s, const struct config *probe);
/* Launches a task that is not stored on the offer of its agent, as one of the operation's. */
void probe_launch(struct sched *s, struct operation *op, const struct task *probe, struct secret_list secrets);

#endif
