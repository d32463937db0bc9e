/* Persistent volumes in the Mesos protocol (core/volumes/volumes.h).
 *
 * A volume is disk with a dynamic reservation of its own. The labels of the reservation have the id of the volume, its
 * instance and the name of the cluster. */
#ifndef AURORA_MESOS_VOLUMES_H
#define AURORA_MESOS_VOLUMES_H

#include "core/sched/sched.h"
#include "mesos/task_files.h"

#include "mesos/mesos.pb-c.h"

/* Whether the resource has such a reservation. Sets *ret, which points into r, except for its index and size. */
bool volume_from_resource(const Mesos__Resource *r, struct offer_volume *ret);

/* Adds the volume of a task, if it has one, to the TaskInfo of its main process. */
void volume_attach(Mesos__TaskInfo *info, const struct launch_task *lt, const Mesos__Offer *offer, struct arena *a);

/* Appends the volume operations of an EFFECT_LAUNCH. `principal` may be unset. */
void volume_operations_add(Mesos__Offer__Operation ***operations, size_t *n_operations, const struct effect *e,
                           const Mesos__Offer *offer, struct str role, struct str principal,
                           struct task_files_source scheduler, struct arena *a);

#endif
