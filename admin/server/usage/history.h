/* The leader's history of usage: see README.md. */
#ifndef AURORA_ADMIN_SERVER_USAGE_HISTORY_H
#define AURORA_ADMIN_SERVER_USAGE_HISTORY_H

#include "admin/api/agents/sampler.h"
#include "admin/api/agents/survey.h"
#include "admin/api/rpc/calls.h"
#include "core/launch/plan.h"

struct usage_history_config {
    struct sampler_config sampler;
    const struct agent_survey *survey; /* for its list of agents */
    const char *log_directory;
    int64_t (*now_ms)(void *arg);
};

/* When this process begins to lead. */
struct usage_history *usage_history_start(const struct usage_history_config *c);
/* Both take NULL. The loop then runs until the present rows are written, and the second call follows its end. */
void usage_history_stop(struct usage_history *h);
void usage_history_free(struct usage_history *h);

/* Responds to getJobUsageHistory, immediately or later. */
void usage_history_serve(struct usage_history *h, struct rpc_call *call);
/* Stores a file of another scheduler (usage_file_mirror()), and then calls cb from the loop, unless the history stops.
 * It copies the file. No other may be on its way. */
void usage_history_mirror(struct usage_history *h, uint64_t replica, struct str file, void (*cb)(void *arg), void *arg);
/* See warn_below_peak(). It reads no file. `h` may be NULL. */
void usage_history_warn(const struct usage_history *h, const struct launch_plan *plan, struct buf *lines);

#endif
