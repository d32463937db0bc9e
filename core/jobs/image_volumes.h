/* The file of a job with `data` names each VOLUME of its image, by a mount or in `data.scratch`. Only an agent knows an
 * image's VOLUMEs, so the check takes them from a pull (core/replace/pulls.h). A VOLUME with which the job has run
 * before needs no name, and stays on the volume (mesos/agent/scripts/image_volumes.sh). */
#ifndef AURORA_CORE_JOBS_IMAGE_VOLUMES_H
#define AURORA_CORE_JOBS_IMAGE_VOLUMES_H

#include "core/sched/command.h"

enum image_change {
    IMAGE_BY_NAME,   /* it is another image if the name differs */
    IMAGE_HAS_MOVED, /* a release has found another image under the same name */
};

/* Whether the VOLUMEs of the task's image may lack a name. The task must be valid. */
bool image_volumes_need_check(struct sched *s, const struct api_task_config *task, enum image_change change);
/* The refusal, in the step's scratch memory; unset: the file names enough. `volumes` is from a pull_result. */
struct str image_volumes_refusal(struct sched *s, const struct api_task_config *task, enum image_change change,
                                 struct str volumes);
/* Both, for a call. False if it has failed, or awaits the pull (core/sched/parked_calls.h). */
bool image_volumes_admit(struct command *c, const struct api_task_config *task);

#endif
