/* The job field `data`: each instance has a persistent volume (core/volumes/volumes.h). */
#ifndef AURORA_CORE_THRIFT_TASK_DATA_H
#define AURORA_CORE_THRIFT_TASK_DATA_H

#include "core/thrift/job_options.h"
#include "core/thrift/task_routes.h"

/* In TaskConfig.metadata: the size of the volume, and where it appears in an image. */
#define OPTION_DATA_SIZE "aurora.data.size_mb"
#define OPTION_DATA_MOUNT "aurora.data.mount"
/* In TaskConfig.metadata: the paths of `data.scratch` in their order, with commas between them. */
#define OPTION_DATA_SCRATCH "aurora.data.scratch"
/* Where the volume appears in the sandbox. */
#define DATA_DIRECTORY "data"
/* In a volume: directories that a mount of the whole volume does not show (mesos/agent/scripts/image_volumes.sh). */
#define HIDDEN_DIRECTORY_PREFIX ".aurora-"
/* That of a path which the job has got beside such a mount. Its name in `data.mounts` follows. */
#define HIDDEN_MOUNT_PREFIX HIDDEN_DIRECTORY_PREFIX "mount-"
/* That with the VOLUMEs of the image which the job's file does not name. */
#define IMAGE_VOLUMES_DIRECTORY HIDDEN_DIRECTORY_PREFIX "rescued"
/* In that: release 0.11.0's list for each VOLUME in which an image has files. */
#define IMAGE_FILES_DIRECTORY IMAGE_VOLUMES_DIRECTORY "/.image-files"

/* In place of an instance's number: the job key is that of a shared directory (core/volumes/directories.h). */
enum { SHARED_DIRECTORY = -1 };

/* 0: the task, which may be NULL, has no volume. */
static inline int32_t task_data_mb(const struct api_task_config *task)
{
    return task && task->n_metadata ? option_positive(task_option(task, OPTION_DATA_SIZE)) : 0;
}

static inline bool task_is_data_service(const struct api_task_config *task)
{
    return task_data_mb(task) > 0 && task->is_service;
}

/* The one definition of a *database*. */
static inline bool task_is_database(const struct api_task_config *task)
{
    return task_data_mb(task) > 0 && !task_has_routes(task);
}

/* How full a volume of a positive size is, rounded down. It may be above 100. */
static inline int64_t data_percent(int64_t used_bytes, int64_t size_mb)
{
    return used_bytes / 1024 * 100 / 1024 / size_mb;
}

#endif
