/* The persistent volumes of agents on disk. They outlive mesos-local, whose agents may return with new ids.
 *
 *     WORK_DIR/volumes/AGENT/checkpoint        the reservations and volumes of the agent with this number
 *     WORK_DIR/volumes/AGENT/checkpoint.copy   the same, for the operator if that is damaged
 *     WORK_DIR/volumes/AGENT/roles/ROLE/ID/    the content of a volume, or a link to:
 *     WORK_DIR/volumes/AGENT/sealed/ID/        the content of a sealed one (confinement.h)
 *     WORK_DIR/volumes/AGENT/mounted/ID/       exists once a container has had the volume
 *     WORK_DIR/volumes/AGENT/NAME.trash/       a destroyed volume, until upkeep.h has deleted it */
#ifndef AURORA_MESOS_LOCAL_AGENT_VOLUMES_H
#define AURORA_MESOS_LOCAL_AGENT_VOLUMES_H

#include "mesos/local/agent/run.h"

/* VOLUME_GROUP_ID, which has no members on the host. */
enum { VOLUME_GID = 64997 };

#define VOLUMES_TRASH "volumes/*/*.trash"

/* WORK_DIR/volumes/AGENT/NAME */
char *volumes_path(const char *work_dir, uint32_t agent, const char *name, struct arena *a);
/* False, with errno, on failure. */
bool volumes_move_to_trash(const char *work_dir, uint32_t agent, const Mesos__Resource *volume);

bool volumes_any(const Mesos__TaskInfo *info);
/* Whether a task has volumes, and whether a container has ever had one of them. */
enum volume_use { VOLUMES_NONE, VOLUMES_OF_COMMANDS, VOLUMES_OF_CONTAINERS };
enum volume_use volumes_use(const struct run *run);
/* Precedes the creation of the task's container. False, with a message in err_text. */
bool volumes_record_container(const struct run *run, struct buf *err_text);

/* Precedes volumes_link(). If the task cannot use its volumes while they are sealed, unseals them in the thread pool
 * and returns true. cb then gets errno, or 0. */
bool volumes_unseal(const struct run *run, void (*cb)(int error, void *arg), void *arg);

/* Links the volumes among the task's resources into its sandbox, and gives them to its user, as Mesos's POSIX
 * filesystem isolator does. Appends the name and the directory of each to `found`. A task with an image or on a server
 * gets no links, since its volumes are mounted. ERR_IO, with a message in err_text. */
int volumes_link(const struct run *run, struct words *found, struct buf *err_text);
/* Whether the task has a volume that exists and is not sealed. */
bool volumes_any_open(const char *work_dir, const struct task *t, const Mesos__TaskInfo *info);
/* Whether a directory that volumes_link() has found is sealed. */
bool volumes_is_sealed(const struct run *run, const char *directory);

#endif
