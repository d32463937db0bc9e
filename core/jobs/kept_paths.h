/* Refuses a config with which a job would start without files that it has had. It is compared with the layouts that
 * the job's volumes and shared directories have stored (core/volumes/layout.h), and never with another config. */
#ifndef AURORA_CORE_JOBS_KEPT_PATHS_H
#define AURORA_CORE_JOBS_KEPT_PATHS_H

#include "core/jobs/checks.h"

enum path_terms {
    PATHS_STRICT,      /* for a method that does not call kept_paths_commit() */
    PATHS_NEW_CONFIG,  /* the mounts of a volume without files may be corrected */
    PATHS_REVERT,      /* an earlier version may also lack later paths */
    PATHS_START_EMPTY, /* a loss only gets a warning */
};

/* The task must be valid. False if the command has failed. */
bool kept_paths_admit(struct command *c, const struct api_task_config *task, enum path_terms terms);
/* The config is deployed, so the paths that it drops are given up. */
void kept_paths_commit(struct sched *s, const struct api_task_config *task);

#endif
