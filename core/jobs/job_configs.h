/* The configs of a job, for commands that must know whether it still needs some data. */
#ifndef AURORA_CORE_JOBS_JOB_CONFIGS_H
#define AURORA_CORE_JOBS_JOB_CONFIGS_H

#include "core/sched/sched_impl.h"

typedef void config_visitor(const struct api_task_config *task, void *arg);

/* Visits the configs that the job runs, or will run without another deployment: those of its active tasks, of its
 * schedule, of both sides of its active update, and the one that it was stopped with. A config may come twice. */
void job_each_config(const struct sched *s, const struct job *j, config_visitor *visit, void *arg);

#endif
