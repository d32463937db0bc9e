/* Which tasks of a job keep a pending task of the same job from starting. A job update asks when it cannot go on. */
#ifndef AURORA_CORE_PLACEMENT_EXPLAIN_BLOCKERS_H
#define AURORA_CORE_PLACEMENT_EXPLAIN_BLOCKERS_H

#include "core/sched/sched_impl.h"

/* Whether placement has tried the pending task, and has neither an agent nor victims for it. */
bool blockers_hold_back(const struct sched *s, const struct task *pending);

typedef bool (*blocker_fn)(const struct task *t, void *arg);
/* Suppose that all tasks of the job for which will_stop() holds were gone. Returns one of them on whose agent the
 * pending task would then fit, or NULL. In a large job it tries a random sample of the agents. Visits all tasks of the
 * job, and adds its work to step.sla_looks. */
const struct task *blockers_find(struct sched *s, const struct task *pending, blocker_fn will_stop, void *arg);
/* Keeps the blocker's agent for the pending task, as after a preemption. Returns false, and the blocker had better
 * stay, if the agent is kept for another task. */
bool blockers_reserve(struct sched *s, const struct task *pending, const struct task *blocker);

#endif
