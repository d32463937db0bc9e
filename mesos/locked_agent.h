/* What a launch does differently on an agent of a locked cluster, which has the attribute aurora_locked.
 *
 * An executor there has a token with which it could start a container as root. Mesos gives the variables of a plain
 * command to its executor too, where LD_PRELOAD or MESOS_DOMAIN_SOCKET would hand that token to the job. */
#ifndef AURORA_MESOS_LOCKED_AGENT_H
#define AURORA_MESOS_LOCKED_AGENT_H

#include "core/launch/plan.h"

#include "mesos/mesos.pb-c.h"

/* On such an agent, has env(1) set the job's variables. Returns why the task cannot start there, or NULL. */
const char *locked_agent_adapt(Mesos__TaskInfo *info, const struct launch_plan *plan, const Mesos__Offer *offer,
                               struct arena *a);

#endif
