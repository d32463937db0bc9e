/* What a job update has to do with one instance next. The answer follows from the stored tasks, so that it is the same
 * after a fail-over. */
#ifndef AURORA_CORE_UPDATE_INSTANCE_H
#define AURORA_CORE_UPDATE_INSTANCE_H

#include "core/replace/replacement.h"

enum instance_verdict {
    INSTANCE_WAIT,  /* for the next change of the task */
    INSTANCE_WATCH, /* it runs, but not long enough yet */
    INSTANCE_ADD,
    INSTANCE_KILL,
    INSTANCE_DONE,
    INSTANCE_FAILED,
};

/* `t` is the present task, and `target` what the instance must run; either may be NULL. `stage` is the result of
 * watch_judge(), and counts only if the task has that config. */
enum instance_verdict instance_judge(const struct task *t, const struct config *target, enum replacement_stage stage);

/* Whether a task with the new configuration can take the place of one with the old configuration on its agent, and
 * has no reason to prefer another. */
bool instance_fits_in_place(const struct api_task_config *old, const struct api_task_config *new);

#endif
