/* Whether an instance that can run on only one agent has room there: it has a volume, or its job has one instance per
 * agent. Updates and the gate ask before they stop such an instance or wait for it. */
#ifndef AURORA_CORE_PLACEMENT_EXPLAIN_BOUND_FIT_H
#define AURORA_CORE_PLACEMENT_EXPLAIN_BOUND_FIT_H

#include "core/placement/explain/blockers.h"

struct bound_question {
    const struct config *config; /* of the instance's next task */
    int32_t instance;
    blocker_fn will_stop; /* other tasks of the job that will make room; may be NULL */
    void *arg;
    struct buf *why; /* gets "on HOST (VETOES)" if room is missing; may be NULL */
};

/* Whether the next task would not fit on its agent, even in the place of the present one and of all that it may
 * preempt. False if the instance is free to choose an agent. Adds its work to step.sla_looks. */
bool bound_lacks_room(struct sched *s, const struct bound_question *q);
/* Whether the task of a job with one instance per agent is pending because its agent is full, and will stay so. */
bool bound_is_crowded_out(struct sched *s, const struct task *t);
/* Whether every agent with free resources has had the time to offer them to this leader. */
bool bound_offers_are_in(const struct sched *s);

#endif
