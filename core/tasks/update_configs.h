/* Which configuration a stored job update gives to an instance. The updater acts on it, and the quota counts it. */
#ifndef AURORA_CORE_TASKS_UPDATE_CONFIGS_H
#define AURORA_CORE_TASKS_UPDATE_CONFIGS_H

#include "core/sched/sched_impl.h"

/* NULL: the instance does not exist in that state. */
const struct api_task_config *update_config_before(const struct api_job_update_details *d, int32_t id);
const struct api_task_config *update_config_after(const struct api_job_update_details *d, int32_t id);

/* Whether the update has been turned back, whatever its state is now. */
bool update_turned_back(const struct api_job_update_details *d);
/* The time since its last event. */
int64_t update_idle_ms(const struct sched *s, const struct api_job_update_details *d);
/* The configuration that replaces a task that an update has killed. NULL if the update removes the instance, or if no
 * update has killed the task. */
const struct api_task_config *replacement_config(const struct sched *s, const struct task *t);

#endif
