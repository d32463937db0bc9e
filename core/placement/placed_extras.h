/* Where the extra instances of a job are (core/sla/surge.h). They leave soon, so spreading does not count them: an
 * instance goes where it would without surge. Limit constraints do count them. */
#ifndef AURORA_CORE_PLACEMENT_PLACED_EXTRAS_H
#define AURORA_CORE_PLACEMENT_PLACED_EXTRAS_H

#include "core/placement/agent_counts.h"
#include "core/placement/filter.h"
#include "core/store/store.h"

/* A zeroed one is empty. */
struct placed_extras {
    struct agent_counts per_agent;
    struct aggregate hosts;
};

/* `j` may be NULL. Visits all its tasks at most, and none unless it has extras. */
void placed_extras_count(struct placed_extras *x, const struct store *store, const struct job *j);
/* Of so many tasks of the job on an agent, those that are no extras. */
uint32_t placed_extras_deduct(const struct placed_extras *x, uint64_t agent, uint32_t n_tasks);
void placed_extras_release(struct placed_extras *x);

#endif
