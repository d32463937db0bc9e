/* Refuses a config with which a job would start without files that it has had. It is compared with the layouts that
 * the job's volumes and shared directories have stored (core/volumes/layout.h). */
#ifndef AURORA_CORE_JOBS_KEPT_PATHS_H
#define AURORA_CORE_JOBS_KEPT_PATHS_H

#include "core/jobs/checks.h"

enum path_terms {
    PATHS_STRICT,      /* for a method that does not call kept_paths_commit() */
    PATHS_NEW_CONFIG,  /* the mounts of a volume without files may be corrected */
    PATHS_REVERT,      /* an earlier version may also lack later paths */
    PATHS_START_EMPTY, /* what PATHS_NEW_CONFIG refuses only gets a warning */
};

/* An empty directory refuses nothing, and only its agent can tell. So one of these two precedes the check of a file.
 * The request need not be valid. This one returns what is still awaited, without a period; unset: nothing. */
struct str kept_paths_awaited(struct sched *s, const struct api_deploy_request *request, int64_t since_ms);
/* False if the call must wait: core/sched/parked_calls.h. */
bool kept_paths_are_known(struct command *c, const struct api_deploy_request *request);
/* How old an answer may be for a caller that has no time of arrival. The searches of one job all end within it. */
enum { KEPT_PATHS_LATELY_MS = 12000 };

/* The task must be valid. False if the command has failed. */
bool kept_paths_admit(struct command *c, const struct api_task_config *task, enum path_terms terms);
/* The same for a job of an application's file, which the job `left` has left. A file does not tell of a renaming. */
bool kept_paths_admit_successor(struct command *c, const struct api_task_config *task, const struct api_job_key *left);
/* The config is deployed, so the paths that it drops are given up. */
void kept_paths_commit(struct sched *s, const struct api_task_config *task, enum path_terms terms);
/* The earlier config, or a copy of it in `a` that also mounts the shared directories which the job has used since.
 * `present` may be NULL. */
struct api_task_config *kept_paths_add_later(const struct store *store, struct api_task_config *earlier,
                                             const struct api_task_config *present, struct arena *a);

#endif
