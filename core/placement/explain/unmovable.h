/* getPinnedInstances: the instances that a drain of some hosts would leave pending, because they have a volume, or
 * because they fit no other agent. Each job is considered by itself. */
#ifndef AURORA_CORE_PLACEMENT_EXPLAIN_UNMOVABLE_H
#define AURORA_CORE_PLACEMENT_EXPLAIN_UNMOVABLE_H

#include "core/sched/command.h"

void cmd_get_pinned_instances(struct command *c);

#endif
