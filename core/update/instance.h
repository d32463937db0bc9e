/* What a job update has to do with one instance next. The answer follows from the stored tasks, so that it is the same
 * after a fail-over. */
#ifndef AURORA_CORE_UPDATE_INSTANCE_H
#define AURORA_CORE_UPDATE_INSTANCE_H

#include "core/sched/sched_impl.h"

struct instance_facts {
    const struct config *target; /* what the instance must run; NULL: nothing */
    const struct task *task;     /* the present one; NULL: none */
    bool stable;                 /* it has been available for long enough */
    int64_t failures, max_failures;
};

enum instance_verdict {
    INSTANCE_WAIT,  /* for the next change of the task */
    INSTANCE_WATCH, /* it runs, but not long enough yet */
    INSTANCE_ADD,
    INSTANCE_KILL,
    INSTANCE_DONE,
    INSTANCE_FAILED,
};

enum instance_verdict instance_judge(const struct instance_facts *f);

/* How often the instance has failed with the configuration of its present task since a time: its ancestors that
 * stopped by their own failure. Stops counting above `most`. */
int64_t instance_failures(const struct store *s, const struct task *t, int64_t since_ms, int64_t most);
/* The same, without a single failure for which the agent may be to blame. */
int64_t instance_own_failures(const struct sched *s, const struct task *t, int64_t since_ms, int64_t most);
/* The latest of these ancestors; NULL: there is none, or it has been pruned. */
const struct task *instance_last_failure(const struct store *s, const struct task *t);

/* Whether a task with the new configuration can take the place of one with the old configuration on its agent, and
 * has no reason to prefer another. */
bool instance_fits_in_place(const struct api_task_config *old, const struct api_task_config *new);

#endif
