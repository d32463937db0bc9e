/* The SLA statistics in /vars: how long tasks run, how long they wait, and how much of the time they could run the
 * platform let them. Computed from an image of the store, which may happen on another thread.
 *
 * Only jobs whose tasks have changed, or have events in the window, are measured. Of the others sla_memory keeps what
 * the statistics need: nothing happens to them in the window, so their instances have been up or down all the time, and
 * their tasks run a little longer. */
#ifndef AURORA_CORE_SLA_METRICS_H
#define AURORA_CORE_SLA_METRICS_H

#include "core/base/map.h"
#include "core/store/image.h"

enum sla_category { SLA_JOB_UPTIMES = 1, SLA_PLATFORM_UPTIME = 2, SLA_MEDIANS = 4 };

struct sla_window {
    int64_t from_ms, to_ms;      /* wall clock; without the last millisecond */
    unsigned production, others; /* sets of enum sla_category for the two kinds of services */
};

struct sla_metric {
    struct str name; /* with a NUL after it */
    double value;
};

struct sla_metrics {
    struct sla_metric *v; /* in the order of the names, each of which occurs once */
    uint32_t n, cap;
    struct arena arena;
};

/* What earlier measurements of the same store have found out. A zeroed one is empty. */
struct sla_memory {
    struct map jobs;
    uint32_t n_measured; /* jobs, the last time */
};

/* The result does not depend on what is in the memory. *ret must be zeroed. */
void sla_measure(struct sla_memory *memory, const struct image *image, const struct sla_window *w,
                 struct sla_metrics *ret);
void sla_memory_release(struct sla_memory *memory);
void sla_metrics_release(struct sla_metrics *m);

/* metrics_uptime.c */
struct sla_event {
    int64_t ms;
    uint32_t seq; /* breaks ties */
    enum api_schedule_status status;
};
struct sla_uptime {
    int64_t total_ms, up_ms; /* in the window: the time in which instances could have run, and that in which they did */
    uint32_t n_expected, n_up; /* instances that could run, and those that did, after their last events */
};
/* Adds one instance. Sorts the events, which are those of all its tasks. */
void sla_add_uptime(struct sla_event *v, uint32_t n, const struct sla_window *w, struct sla_uptime *sum);

#endif
