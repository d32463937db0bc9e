/* {{docker.image[NAME][TAG]}} stands for the digest that the tag has when the job is deployed. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_AURORA_REGISTRY_H
#define AURORA_ADMIN_CLIENT_JOBFILE_AURORA_REGISTRY_H

#include "admin/client/lib/rpc.h"

/* Replaces these templates in the task, with anonymous requests to the cluster's docker_registry. */
enum status registry_resolve_images(const struct cluster *c, struct api_task_config *task);

#endif
