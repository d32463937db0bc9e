/* What is wrong with the launch of a stored job, although its tasks may all be running. */
#ifndef AURORA_CORE_TASKS_LAUNCH_NOTICES_H
#define AURORA_CORE_TASKS_LAUNCH_NOTICES_H

#include "core/launch/plan.h"
#include "core/sched/sched_impl.h"

struct launch_policy launch_policy_of(const struct sched_config *c);
/* launch_problem() under the flags of this scheduler. No task may be stopped for a successor that has one. */
const char *config_launch_problem(const struct sched *s, const struct config *c, struct arena *a);

#endif
