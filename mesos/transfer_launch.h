/* The TaskInfo of a task that packs or fills a volume (core/launch/transfer_task.h). */
#ifndef AURORA_MESOS_TRANSFER_LAUNCH_H
#define AURORA_MESOS_TRANSFER_LAUNCH_H

#include "core/launch/transfer_task.h"
#include "mesos/task_files.h"

/* What takes the place of a login for that task. Unset without a key. */
struct str transfer_ticket(struct str key, struct str transfer_id, enum transfer_side side, struct arena *a);

/* `volume` is the new one of a receiver, and NULL for a sender. */
Mesos__TaskInfo *transfer_task_info(const struct transfer_task *t, Mesos__Resource *volume, const Mesos__Offer *offer,
                                    struct task_files_source scheduler, struct arena *a);

#endif
