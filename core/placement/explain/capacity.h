/* Counts how many instances of a config the agents could take now, without preemption. It fills one agent after the
 * other with the scheduler's own filter, some per step, and changes nothing. While a secret of the
 * config cannot be read, the count is 0, and the response has a warning. */
#ifndef AURORA_CORE_PLACEMENT_EXPLAIN_CAPACITY_H
#define AURORA_CORE_PLACEMENT_EXPLAIN_CAPACITY_H

#include "core/placement/explain/stranded.h"
#include "core/sched/command.h"

/* For a plan that is one of several: earlier_plans.h. */
struct capacity_chain {
    const struct api_agent_claims *taken; /* by the earlier ones; NULL: the plan stands alone, and reports no claims */
    int32_t extras;                       /* of `starting`, those that go away again */
    int32_t size;                         /* of the job afterwards */
};

/* Looks for places for `starting` new instances, and for those in `kept` that have no agent yet. `kept` is in the order
 * of instances; all other tasks of the job are assumed to stop. `done` completes the response, perhaps in a later
 * step. */
void capacity_start(struct command *c, struct config *config, uint32_t starting, struct task_list kept,
                    struct pinned_starts pinned, struct capacity_chain chain,
                    void (*done)(struct command *c, struct api_placement_plan *result));

#endif
