/* No instance goes missing: a task that an update has killed is replaced in the step in which it terminates, whether
 * the update is still rolling, is paused or has ended. The task's KILLING event names the update. */
#ifndef AURORA_CORE_UPDATE_REPLACEMENT_H
#define AURORA_CORE_UPDATE_REPLACEMENT_H

#include "core/tasks/update_configs.h"

void replacement_on_task_changed(struct sched *s, const struct task_changed *c);

/* Earlier releases and Java Aurora leave an instance without a task while its update is paused. A new leader fills
 * these gaps, so that an abort cannot make them permanent. */
void replacement_fill_gaps(struct sched *s, const struct api_job_update_details *d);

#endif
