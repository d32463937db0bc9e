/* What the client decides itself while an older release leads. From 0.4.0 on, leaders decide deadlines and quotas:
 * core/status/deadline.h
 * and core/deploy/plan.c. */
#ifndef AURORA_ADMIN_CLIENT_JOB_OLDER_LEADER_H
#define AURORA_ADMIN_CLIENT_JOB_OLDER_LEADER_H

#include "admin/client/lib/rpc.h"

/* Asks the leader. False if it does not respond. */
bool leader_is_older(struct cluster *c);

/* Fails unless the leader keeps something of what it deletes, as 0.9.0 and later do. `advice` ends the message. */
enum status leader_require_safety_nets(struct cluster *c, const char *what, const char *advice);

/* The progress of one wait. All but the first two fields start as zero. */
struct stall {
    struct cluster *cluster;
    int64_t deadline_ms; /* 0: that of the job's version, if it has one */
    int64_t polled_ms, stalled_ms;
    int32_t waiting; /* the unavailable instances at the last progress */
};

/* Takes the status of each poll. Returns what a later leader would have in its `overdue`, or NULL. */
const char *older_leader_overdue(struct stall *w, const struct api_job_status_result *status, bool is_rolling_back,
                                 struct arena *a);

/* Completes a plan that was made as if its job were the only one: its quota, its rejection and `quotaTaken`. */
void older_leader_add_quota(struct api_plan_job_result *plan, const struct api_quota_claim *taken);

#endif
