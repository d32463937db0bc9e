/* What is wrong with the launch of a stored job, although its tasks may all be running. */
#ifndef AURORA_CORE_TASKS_LAUNCH_NOTICES_H
#define AURORA_CORE_TASKS_LAUNCH_NOTICES_H

#include "core/launch/plan.h"
#include "core/sched/sched.h"
#include "core/store/store.h"

struct launch_policy launch_policy_of(const struct sched_config *c);
/* launch_problem() under the flags of this scheduler. No task may be stopped for a successor that has one. */
const char *config_launch_problem(const struct sched *s, const struct config *c, struct arena *a);

/* False if the job has none. The notice is in the arena. Adds the number of tasks examined to *looks. */
bool launch_notice_of(const struct sched *s, const struct job *j, struct arena *a, uint32_t *looks,
                      struct api_cluster_notice *ret);
/* Whether a job with this config can have a notice. It needs no plan. */
bool launch_may_have_notice(const struct api_task_config *task);
/* Warns in the process log if the job has a notice. Returns the number of tasks examined. */
uint32_t launch_notice_log(struct sched *s, const struct job *j);

#endif
