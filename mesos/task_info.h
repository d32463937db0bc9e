/* The TaskInfo with which Mesos starts a task. */
#ifndef AURORA_MESOS_TASK_INFO_H
#define AURORA_MESOS_TASK_INFO_H

#include "core/sched/sched.h"
#include "mesos/executors.h"
#include "mesos/task_files.h"

#include "mesos/mesos.pb-c.h"

struct task_info_config {
    const struct executors *executors;
    struct str cluster_name;
    bool populate_discovery_info;
    struct str cni_network;
    struct str dns_domain; /* unset: there is no DNS server */
    struct task_files_source files;
    struct script_cache *scripts; /* may be NULL */
};

/* Builds the TaskInfo of one task of an EFFECT_LAUNCH. The result is in a and points into the task and the offer. Each
 * of its resources is a copy of the offer's, with the same role, reservation, disk and allocation info, and with the
 * amount that the task takes. ERR_INVALID, with the reason in *ret_why, if the task's executor is not configured, it
 * has no tier, or a resource is not in the offer. ERR_UNSUPPORTED, also with a reason, if the job asks for something
 * impossible. The main process of a group has all resources of the instance; see mesos/group.h. */
int task_info_build(const struct launch_task *lt, const Mesos__Offer *offer, const struct task_info_config *c,
                    struct arena *a, Mesos__TaskInfo **ret, const char **ret_why);
/* One such resource. */
Mesos__Resource *carve_resource(const Mesos__Resource *whole, const struct carve *c, struct arena *a);

#endif
