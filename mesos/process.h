/* One process of a launch plan, the main process or a sidecar, in the terms of Mesos. */
#ifndef AURORA_MESOS_PROCESS_H
#define AURORA_MESOS_PROCESS_H

#include "core/launch/plan.h"
#include "core/store/store.h"

#include "mesos/mesos.pb-c.h"

struct process {
    const struct task *task;
    const struct launch_plan *plan;
    const struct launch_process *planned; /* one of plan->processes */
    const struct launch_policy *policy;
    struct secret_list secrets;   /* plan->secrets, with values */
    struct script_cache *scripts; /* may be NULL */
};

/* Sets the command, the kill policy and the health check. info->container must be set before: a Docker container gets
 * further parameters. */
void process_describe(Mesos__TaskInfo *info, const struct process *p, struct arena *a);
/* The part of that which also applies to a Docker task without an executor. */
void process_choose_docker_signal(Mesos__ContainerInfo *container, const struct launch_plan *plan, struct arena *a);

#endif
