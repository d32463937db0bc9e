/* What a deployment may open. Only a file opens anything: a version that returns keeps the present passwords, and
 * admits no environment that the job has ceased to allow. */
#ifndef AURORA_CORE_DEPLOY_OPENINGS_H
#define AURORA_CORE_DEPLOY_OPENINGS_H

#include "core/sched/command.h"

/* The value of OPTION_ALLOW with only the environments that both configs allow; unset: none. `present` may be NULL. */
struct str allow_of_both(const struct api_task_config *earlier, const struct api_task_config *present, struct arena *a);
/* Warns of each `password` and each `allow` in which a revert to this config keeps the present state. */
void warn_of_kept_access(struct command *c, const struct api_task_config *earlier);

#endif
