/* Aurora's Container union as Mesos's ContainerInfo. */
#ifndef AURORA_MESOS_CONTAINER_H
#define AURORA_MESOS_CONTAINER_H

#include "core/store/store.h"
#include "mesos/executors.h"

#include "api.gen.h"
#include "mesos/mesos.pb-c.h"

/* The value of ExecutorInfo.container. NULL if the task asks for no container, so that the configured one stays. A
 * Mesos image becomes the volume "taskfs", in which the executor runs the task. Volumes without an image are ignored,
 * as in Aurora. */
Mesos__ContainerInfo *container_for_executor(const struct api_container *c, const struct executor *x, struct arena *a);

/* The value of TaskInfo.container for a task without an executor. Its command runs inside the image, if there is one,
 * and sees the volumes. NULL if the task asks for neither. */
Mesos__ContainerInfo *container_for_command(const struct api_container *c, struct arena *a);
/* A container of the Mesos containerizer with this Docker image, or with none. */
Mesos__ContainerInfo *container_with_image(struct str name, struct arena *a);
/* info->container, which becomes one without an image if it was NULL. */
Mesos__ContainerInfo *container_of_task(Mesos__TaskInfo *info, struct arena *a);

/* Makes the agent pull the container's image, if there is one, although it has one of that name. */
void container_pull_always(Mesos__ContainerInfo *m);
void container_add_parameter(Mesos__ContainerInfo *docker, struct str key, struct str value, struct arena *a);
/* Mounts what the main process has beyond Aurora's container: Docker's volumes, files, and the persistent volume. */
void container_add_mounts(Mesos__ContainerInfo *m, const struct launch_plan *plan, struct arena *a);
/* Mounts the directories of `storage`. `flag` is -shared_storage. */
void container_add_storage(Mesos__ContainerInfo *m, const struct launch_plan *plan, struct str flag, struct arena *a);
/* Gives a member with an image the directory `shared`. Others get a link from their script: a fetched archive could
 * replace the mount point by a link, and root would mount over any directory of the host. m may be NULL. */
void container_share_directory(Mesos__ContainerInfo *m, struct arena *a);
/* Mounts a file with this text in a container of the Mesos containerizer, also in one without an image. An agent
 * without the isolator volume/secret omits it. */
void container_mount_text(Mesos__ContainerInfo *m, struct str path, struct str text, struct arena *a);
/* Gives the container a network of its own: Docker's bridge, or else the CNI network. All ports of the task are mapped,
 * those without a container port to their own number. */
void container_map_ports(Mesos__ContainerInfo *m, const struct task *t, const struct api_command_task *c,
                         struct str cni_network, struct arena *a);

#endif
