/* Which Docker image the tasks of a version run.
 *
 * A tag may come to name another image. So a release resolves the name once, and the version stores the result: the
 * image's id, and its digest if it came from the name's registry. The config keeps the name that the user wrote.
 *
 * Any agent can pull an image by its digest. An id names an image only on the machine that has it, so in a cluster a
 * version without a digest launches its name. Jobs outside applications have no resolved images. */
#ifndef AURORA_CORE_RECORD_IMAGES_H
#define AURORA_CORE_RECORD_IMAGES_H

#include "core/sched/sched_impl.h"

/* The name of the task's main image, for either containerizer; unset: it has none. */
struct str image_name(const struct api_task_config *task);
static inline bool image_is_for_docker(const struct api_task_config *task)
{
    return task->container && task->container->docker;
}
/* The name without its tag and its digest. */
struct str image_repository(struct str name);
/* Whether the name is an id or has a digest, so that it needs no resolving. */
bool image_name_is_exact(struct str name);

/* Whether the job's tasks run on agents that share one Docker, as those of mesos-local do. */
bool job_is_on_one_server(const struct sched *s, const struct api_job_key *key);
/* The id of the image that the job's tasks have reported for its present name; unset: unknown. */
struct str job_running_image_id(const struct sched *s, const struct api_job_key *key, struct arena *a);

/* A copy of the image of the job's present version; NULL: its name is not resolved. */
struct api_resolved_image *job_image(const struct sched *s, const struct api_job_key *key, struct arena *a);
/* Gives a stored version, or the present one, this image, which may be NULL. No task is restarted. */
void version_set_image(struct sched *s, const struct api_stored_job_version *stored,
                       const struct api_resolved_image *image);
void job_set_image(struct sched *s, const struct api_job_key *key, const struct api_resolved_image *image);

/* How an agent is asked for the image that this name has resolved to. `image` may be NULL. */
struct launch_image image_locate(struct str name, const struct api_resolved_image *image, bool is_one_server,
                                 struct arena *a);
/* The same for the next task with this config. */
struct launch_image image_of_launch(const struct sched *s, const struct config *config, bool is_one_server,
                                    struct arena *a);

/* Stores the image that a task reports, and lets the task's version adopt it unless that has one. Also notes an image
 * that is gone. */
void images_note_status(struct sched *s, const struct status_update *u);
/* For a config whose image neither an agent nor the registry has. Its version gets the tag's image instead, unless
 * that may be the image of a release that has failed. Returns whether it does. */
bool image_note_gone(struct sched *s, const struct config *config);
/* Whether a stored release of any application has resolved a name to this id. That does not count if the newest release
 * of the job's own has the image too, has succeeded, and is no revert. */
bool image_is_of_other_release(struct sched *s, const struct api_job_key *key, struct str id);

#endif
