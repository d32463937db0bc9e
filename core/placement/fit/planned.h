/* The places that a drain has planned for the tasks that it has yet to move.
 *
 * They bind only the successors and extras of drains, rebalanced instances, and cron runs that replace running ones.
 * Such a task starts wherever the policy sends it, as long as that takes no place of another job. A place belongs to a
 * job, not to an instance, and each task of the job that gets an agent uses one up. */
#ifndef AURORA_CORE_PLACEMENT_FIT_PLANNED_H
#define AURORA_CORE_PLACEMENT_FIT_PLANNED_H

#include "core/sched/sched_impl.h"

/* The places of one drain. The caller owns the memory, and sets idle_ms. A zeroed struct has no places. */
struct planned_places {
    int64_t idle_ms; /* all places are released if none has been used for this long */
    struct planned_place *first;
    struct sched_timer expiry;
};

/* Holds a place on the host for a task like this one, which is leaving its own. */
void planned_add(struct sched *s, struct planned_places *all, const struct task *leaving,
                 const struct api_host_attributes *host);
void planned_release(struct sched *s, struct planned_places *all);
/* Releases the places of all drains. */
void planned_release_all(struct sched *s);

/* ---- for core/placement ---- */

bool planned_any(const struct sched *s);
/* Uses up a place of the job (role/environment/name), whose task got the host. `own` is the task's hold, or NULL. */
struct hold;
void planned_use(struct sched *s, struct str job, const struct api_host_attributes *host, const struct hold *own);

#endif
