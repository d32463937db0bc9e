/* What state jobs are in, and why. The command line and the web interface show these verdicts. */
#ifndef AURORA_CORE_STATUS_STATUS_H
#define AURORA_CORE_STATUS_STATUS_H

#include "core/sched/command.h"

void cmd_get_job_status(struct command *c);
void cmd_get_cluster_status(struct command *c);

/* ---- runs.c ---- */

/* Whether a terminal task failed by its own fault. A service fails by exiting, whatever its exit status. */
bool task_has_failed(const struct task *t);
struct api_task_exit *task_exit(const struct task *t, struct arena *a);
/* The last runs of a batch or cron job, newest first, as far as their tasks are stored. Returns their number. Each task
 * examined is taken from *budget; a run that it does not cover is judged by its last tasks. */
uint32_t job_runs(const struct job *j, struct api_job_run *runs, uint32_t max, int64_t *budget, struct arena *a);

#endif
