/* Keeps the SLA statistics in /vars: computes them in the thread pool every -sla_stat_refresh_interval, and removes
 * those of jobs that no longer exist. */
#ifndef AURORA_ADMIN_SERVER_PROCESS_SLASTATS_H
#define AURORA_ADMIN_SERVER_PROCESS_SLASTATS_H

#include "core/base/stats.h"
#include "core/sla/metrics.h"

#include <uv.h>

struct slastats;

struct slastats_config {
    uv_loop_t *loop;
    struct stats *stats;
    int64_t interval_ms;
    unsigned production, others; /* sets of enum sla_category */
    int64_t (*now_ms)(void *arg);
    void *arg;
};

/* The set of categories with these names: JOB_UPTIMES, PLATFORM_UPTIME, MEDIANS. */
unsigned slastats_categories(const struct str *names, uint32_t n);

struct slastats *slastats_new(const struct slastats_config *c);
/* Begins with the first interval. The store must outlive this. */
void slastats_start(struct slastats *s, const struct store *store);
void slastats_close(struct slastats *s);

#endif
