/* Has the scheduler restart a job in batches (core/restart/restart.h), and follows that. */
#ifndef AURORA_ADMIN_CLIENT_JOB_ROLLING_RESTART_H
#define AURORA_ADMIN_CLIENT_JOB_ROLLING_RESTART_H

#include "admin/client/lib/keys.h"

struct restart_outcome {
    bool is_unsupported; /* by the scheduler, so nothing was restarted */
    bool gave_up;
    bool job_has_stopped; /* that is why it gave up */
    int failures, restarted;
};

/* First waits for a restart that is running. SIGINT, SIGTERM and --timeout abort the restart, and end the process.
 * STATUS_REFUSED if it is rejected or aborted, or if the leader no longer knows it. Without settings,
 * it is a rebalance. */
enum status rolling_restart_run(struct cluster *c, const struct job_key *key, struct api_restart_settings *settings,
                                int64_t poll_ms, struct restart_outcome *ret);
/* Aborts the job's restart, whoever has begun it. */
enum status rolling_restart_abort(struct cluster *c, const struct job_key *key, bool is_dry);

/* The line that announces a batch of n instances. */
void print_restart_batch(uint32_t n, uint32_t to_go);

#endif
