/* Which Docker image the tasks of a version run.
 *
 * A tag may come to name another image. So a release resolves the name once, and the config gets the result beside
 * that name (core/thrift/release_marks.h): the image's id, and its digest if it came from the name's registry. The
 * version has a copy, which is all that release 0.10 has stored.
 *
 * Any agent can pull an image by its digest. An id names an image only on the machine that has it, so in a cluster a
 * version without a digest launches its name. Jobs outside applications have no resolved images. */
#ifndef AURORA_CORE_RECORD_IMAGES_H
#define AURORA_CORE_RECORD_IMAGES_H

#include "core/sched/sched_impl.h"
#include "core/thrift/job_options.h"

/* The name of the task's main image, for either containerizer; unset: it has none. */
struct str image_name(const struct api_task_config *task);
/* The name without its tag and its digest. */
struct str image_repository(struct str name);
/* The same without the prefixes with which engines write the names of Docker Hub. */
struct str image_short_repository(struct str image);
/* The image of one process, with its tag; unset: it has none. */
struct str image_of_process(const struct api_task_config *task, uint32_t process, struct arena *a);
/* Whether the name is an id or has a digest, so that it needs no resolving. */
bool image_name_is_exact(struct str name);

/* Whether the job's tasks run on agents that share one Docker, as those of mesos-local do. */
bool job_is_on_one_server(const struct sched *s, const struct api_job_key *key);
/* The id of the image that the job's tasks have reported for its present name; unset: unknown. */
struct str job_running_image_id(const struct sched *s, const struct api_job_key *key, struct arena *a);

/* Copies of the image of a version, and of the job's present one; NULL: its name is not resolved. */
struct api_resolved_image *version_image(const struct api_stored_job_version *v, struct arena *a);
struct api_resolved_image *job_image(const struct sched *s, const struct api_job_key *key, struct arena *a);
/* job_image(), or else what its tasks have reported. It has no id if that is unknown. */
struct api_resolved_image job_present_image(const struct sched *s, const struct api_job_key *key, struct arena *a);

/* How an agent is asked for the image that this name has resolved to. `image` may be NULL. */
struct launch_image image_locate(struct str name, const struct api_resolved_image *image, bool is_one_server,
                                 struct arena *a);
/* The same for the next task with this config. */
struct launch_image image_of_launch(const struct sched *s, const struct config *config, bool is_one_server,
                                    struct arena *a);

/* Stores the image that a task of an application reports. */
void images_note_status(struct sched *s, const struct status_update *u);

#endif
