/* How -closed_environments recognize the tasks of a config as callers. The rules are in admin/addresses/wall.py. */
#ifndef AURORA_CORE_LAUNCH_WALL_H
#define AURORA_CORE_LAUNCH_WALL_H

#include "core/launch/plan.h"

/* The start of a container's MAC address. Two bytes of its job's address follow, and then its task's tag. */
#define WALL_MAC_PREFIX "02:ae:"

enum { WALL_TAG_DIGITS = 4 };

/* The last hexadecimal digits of a task's id. With closed environments, no two live tasks of a job have the same. */
uint16_t wall_tag_of(struct str task_id);

/* Whether its container is put on Docker's bridge, with such a MAC address. */
bool launch_gets_wall_mac(const struct api_task_config *task);
/* Whether its tasks can reach the jobs of other roles. */
bool launch_escapes_role(const struct launch_plan *plan);
/* What its tasks can reach in spite of the wall, for the job's users. NULL: nothing. */
const char *launch_wall_gap(const struct launch_plan *plan, struct arena *a);

#endif
