/* The scheduler's side of aurora-edge (admin/edge/README.md). No request of a user passes through here. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_EDGES_EDGES_H
#define AURORA_CORE_PLATFORM_NETWORK_EDGES_EDGES_H

#include "core/sched/command.h"

extern const struct sched_feature edges_feature;

void cmd_get_edge_state(struct command *c);
void cmd_list_routes(struct command *c);

#endif
