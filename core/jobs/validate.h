/* Validation of the jobs that clients send, and their default values. The messages are Aurora's. */
#ifndef AURORA_CORE_SCHED_VALIDATE_H
#define AURORA_CORE_SCHED_VALIDATE_H

#include "core/base/arena.h"
#include "core/jobspec/jobspec.h"
#include "core/sched/sched.h"

struct validation {
    const struct sched_config *config;
    struct arena *arena;          /* for defaults and messages */
    bool lenient_isset;           /* an unset number looks like 0: do not check the limits of SLA policies */
    struct str message;           /* of the first check that failed */
    struct jobspec_report report; /* has the warnings about a valid task */
};

/* Sets the message, and yields false. */
#define FAIL(v, ...) ((v)->message = arena_strf((v)->arena, __VA_ARGS__), false)

/* Returns whether the job is valid, and fills in defaults. `job` must be normalized, and must be normalized again after
 * the call. */
bool validate_job(struct validation *v, struct api_job_configuration *job);
/* The same for a task without a job. */
bool validate_task(struct validation *v, struct api_task_config *task, int32_t instance_count);
/* -allowed_job_environments. The key must be valid. */
bool validate_environment(struct validation *v, const struct api_job_key *key);

/* ---- host_access.c: each function returns false with v->message, which begins with Aurora's ---- */

/* Also adds -default_docker_parameters. */
bool admit_docker_parameters(struct validation *v, struct api_docker_container *d);
/* For a task that has `volumes`. */
bool admit_host_paths(struct validation *v, const struct api_task_config *t);

#endif
