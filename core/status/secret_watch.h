/* Finds the jobs whose next task could not start for lack of a secret, before any task has stopped.
 *
 * Nothing announces that a file of -secrets_dir has gone, so the secrets of each job are read again and again, one job
 * at a time and in the way of a launch. Only the error is kept. */
#ifndef AURORA_CORE_STATUS_SECRET_WATCH_H
#define AURORA_CORE_STATUS_SECRET_WATCH_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature secret_watch_feature;

/* The job is watched from now on, for as long as its latest active task uses secrets. Returns the cost, in
 * tasks examined. */
uint32_t secret_watch_add(struct sched *s, const struct job *j);
/* A sentence that names the secret. Unset if the last read has succeeded, or there was none. */
struct str secret_watch_problem(const struct sched *s, struct str job_text);

#endif
