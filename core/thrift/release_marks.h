/* What a release adds to a config, as metadata: its exact image, and the forced release that has replaced its tasks.
 * Either makes another config, and so an ordinary update. No file shows these *marks*, and no call can set them. */
#ifndef AURORA_CORE_THRIFT_RELEASE_MARKS_H
#define AURORA_CORE_THRIFT_RELEASE_MARKS_H

#include "api.gen.h"
#include "core/base/arena.h"

/* Each may be unset. */
struct release_marks {
    struct str image_id, image_digest;
    struct str forced_by; /* the number of that release */
};

/* They point into the task, which may be NULL. */
struct release_marks task_marks(const struct api_task_config *task);
/* Gives the task other metadata, in `a`. The order of normalized metadata is kept. */
void task_set_marks(struct api_task_config *task, struct release_marks marks, struct arena *a);
/* A shallow copy as a file would have it. */
struct api_job_configuration job_without_marks(const struct api_job_configuration *job, struct arena *a);

#endif
