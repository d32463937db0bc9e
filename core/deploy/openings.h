/* What an earlier version of a job would open that the present one keeps closed. */
#ifndef AURORA_CORE_DEPLOY_OPENINGS_H
#define AURORA_CORE_DEPLOY_OPENINGS_H

#include "core/sched/command.h"

/* Warns of each `password` that a revert to this config drops, and of each `allow` that it restores. */
void warn_of_openings(struct command *c, const struct api_task_config *restored);

#endif
