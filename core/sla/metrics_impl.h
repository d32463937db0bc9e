/* Inside the SLA statistics. */
#ifndef AURORA_CORE_SLA_METRICS_IMPL_H
#define AURORA_CORE_SLA_METRICS_IMPL_H

#include "core/sla/metrics.h"
#include "core/store/task.h"

enum { SLA_SIZES = 5, SLA_RESOURCES = 3, SLA_RANKS = 5 };

struct sla_samples {
    int64_t *v;
    uint32_t n, cap;
};

/* What has happened in the window to a group of tasks: a job, the cluster, or the tasks of a size. */
struct sla_group {
    bool has_tasks;
    struct sla_samples assigned, starting, running; /* how long tasks were PENDING before */
    struct sla_uptime uptime;
};
void sla_group_release(struct sla_group *g);

/* Of all services that are production jobs, or that are not. */
struct sla_totals {
    struct sla_group cluster, sizes[SLA_RESOURCES][SLA_SIZES];
};

/* Between which two samples a percentile is, and where. */
struct sla_rank {
    int64_t low, high;
    uint32_t hundredths;
};
double sla_rank_value(const struct sla_rank *r, int64_t shift); /* of the samples plus `shift` */
double sla_median(struct sla_samples *s);

/* The services of a job that are production jobs, or those that are not. */
struct sla_job {
    struct map_link by_key; /* first member; the kind, then the text */
    /* The state of its tasks that was measured. As long as their number stays the same, the sum of task.change grows
     * with each change. */
    uint32_t n_tasks;
    uint64_t changes;
    /* In the image that is being measured. */
    uint32_t n_seen;
    uint64_t changes_seen;

    int64_t last_event_ms;
    uint32_t n_expected, n_up; /* as in struct sla_uptime */
    uint32_t n_running;
    struct sla_rank ranks[SLA_RANKS]; /* of minus the time since which its tasks run */
    uint8_t sizes[SLA_RESOURCES];     /* sets */

    bool production;
    struct str text;
};

/* metrics_job.c */
/* A task of a job that is measured. What the order depends on is here, so that sorting follows no pointer. */
struct sla_member {
    struct sla_job *job;
    int32_t instance_id;
    uint32_t at; /* in the image */
};
/* Measures the job that the n members are. They must be sorted by instance. *g must be zeroed. The waiting times are
 * also added to the totals. */
void sla_measure_job(const struct sla_member *v, uint32_t n, const struct image *image, const struct sla_window *w,
                     struct sla_group *g, struct sla_totals *totals);

#endif
