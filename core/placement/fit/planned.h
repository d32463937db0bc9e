/* The places that a drain has planned for the tasks that it has yet to move.
 *
 * They bind only tasks that are moved on purpose: the successors and extras of drains, and rebalanced instances. Such a
 * task starts wherever the policy sends it, as long as that takes no place of another job. A place belongs to a job,
 * not to an instance, and each task of the job that gets an agent uses one up. */
#ifndef AURORA_CORE_PLACEMENT_FIT_PLANNED_H
#define AURORA_CORE_PLACEMENT_FIT_PLANNED_H

#include "core/sched/sched_impl.h"

/* Those of one drain. The caller owns the memory, and sets idle_ms. A zeroed one has none. */
struct planned_places {
    int64_t idle_ms; /* after which all are released if none has been used */
    struct planned_place *first;
    struct sched_timer expiry;
};

/* Holds a place on the host for a task like this one, which is leaving its own. */
void planned_add(struct sched *s, struct planned_places *all, const struct task *leaving,
                 const struct api_host_attributes *host);
void planned_release(struct sched *s, struct planned_places *all);
/* The same for all drains. */
void planned_release_all(struct sched *s);

/* ---- for core/placement ---- */

bool planned_any(const struct sched *s);
/* A task of the job (role/environment/name) has been assigned to the host. `own` is its hold, or NULL. */
struct hold;
void planned_use(struct sched *s, struct str job, const struct api_host_attributes *host, const struct hold *own);

#endif
