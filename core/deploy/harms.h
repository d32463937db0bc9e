/* The harms of giving a job more instances, for the plans of scaleJob, applyJob and releases (core/sched/plan.h). */
#ifndef AURORA_CORE_DEPLOY_HARMS_H
#define AURORA_CORE_DEPLOY_HARMS_H

#include "core/deploy/deployment.h"
#include "core/sched/plan.h"

/* It is a harm if visitors would reach a new, empty volume beside one with files. `added` is ascending, and the job
 * has `count` instances afterwards. `task` may be NULL. */
void plan_empty_volumes(struct command *c, struct call_plan *plan, const struct api_task_config *task,
                        const int32_t *added, uint32_t n_added, int32_t count);

/* The same for the instances that a file adds. */
void plan_harms_of_file(struct command *c, struct call_plan *plan, const struct deployment *d);

#endif
