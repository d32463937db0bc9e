/* What an earlier version of a job would open that the present one keeps closed. */
#ifndef AURORA_CORE_DEPLOY_OPENINGS_H
#define AURORA_CORE_DEPLOY_OPENINGS_H

#include "core/sched/command.h"
#include "core/thrift/task_routes.h"

/* Takes routes off `present`, up to the next one whose password `restored` lacks, and returns that. NULL is the end. */
const struct api_route *next_dropped_password(struct route_list *present, struct route_list restored,
                                              struct str environment);
/* Warns of each `password` that a revert to this config drops, and of each `allow` that it restores. */
void warn_of_openings(struct command *c, const struct api_task_config *restored);

#endif
