/* The agents that an update of a job with one instance per agent makes eligible. Their instances are additions of the
 * update, and so are watched, count as canaries, and are removed by a rollback.
 *
 * One update takes as many as the quota and -max_tasks_per_job allow, and at most LIMIT_STEP_CHANGED_TASKS. The others
 * are left to core/per_agent, like agents that join during the update. */
#ifndef AURORA_CORE_UPDATE_NEW_AGENTS_H
#define AURORA_CORE_UPDATE_NEW_AGENTS_H

#include "core/sched/sched_impl.h"
#include "core/update/diff.h"

struct new_agents {
    struct str *hosts;
    int32_t *numbers; /* that the hosts have or will get, in ascending order; the two arrays are not parallel */
    uint32_t n;
};

/* `d` compares the present instances with the config. Changes nothing. The result is in `a`. */
struct new_agents new_agents_find(const struct sched *s, const struct config *config, const struct diff *d,
                                  struct arena *a);
/* Gives the hosts their numbers, in the step that has found them. */
void new_agents_number(struct sched *s, const struct new_agents *agents);

#endif
