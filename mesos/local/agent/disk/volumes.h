/* The persistent volumes of agents on disk. They outlive mesos-local, whose agents then return with new ids.
 *
 *     WORK_DIR/volumes/AGENT/checkpoint        the reservations and volumes of the agent with this number
 *     WORK_DIR/volumes/AGENT/roles/ROLE/ID/    the content of a volume, or a link to:
 *     WORK_DIR/volumes/AGENT/sealed/ID/        the content of a sealed one (confinement.h)
 *
 * All calls block. */
#ifndef AURORA_MESOS_LOCAL_AGENT_VOLUMES_H
#define AURORA_MESOS_LOCAL_AGENT_VOLUMES_H

#include "mesos/local/agent/run.h"

/* VOLUME_GROUP_ID, which has no members on the host. */
enum { VOLUME_GID = 64997 };

/* Stores the list, and deletes the content of the volumes that have left it. */
void volumes_checkpoint(const char *work_dir, uint32_t agent, const Mesos__Offer__Operation__Reserve *list);
/* The last list, in `a`; NULL: there is none. */
Mesos__Offer__Operation__Reserve *volumes_recover(const char *work_dir, uint32_t agent, struct arena *a);

/* Links the volumes among the task's resources into its sandbox, and gives them to its user, as Mesos's POSIX
 * filesystem isolator does. Appends the name and the directory of each to `found`. A task with an image or on a server
 * gets no links, since its volumes are mounted. ERR_IO, with a message in err_text. */
int volumes_link(const struct run *run, struct words *found, struct buf *err_text);
/* Whether the task has a volume that exists and is not sealed. */
bool volumes_any_open(const char *work_dir, const struct task *t, const Mesos__TaskInfo *info);
/* Whether a directory that volumes_link() has found is sealed. */
bool volumes_is_sealed(const struct run *run, const char *directory);

#endif
