/* Gives a task the resolver configuration for short names (core/launch/names.h). */
#ifndef AURORA_MESOS_TASK_NAMES_H
#define AURORA_MESOS_TASK_NAMES_H

#include "core/launch/plan.h"

#include "mesos/mesos.pb-c.h"

/* For a single task, or one member of a group. Changes nothing if the domain is unset, as it is without -dns_port, or
 * if the agent of the offer names no resolver. */
void task_names_add(Mesos__TaskInfo *info, const struct launch_plan *plan, const Mesos__Offer *offer, struct str domain,
                    struct arena *a);

#endif
