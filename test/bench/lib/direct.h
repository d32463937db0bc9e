/* The scheduler called directly, on virtual time, without a log or a network: for benchmarks of the core. */
#ifndef AURORA_TEST_BENCH_DIRECT_H
#define AURORA_TEST_BENCH_DIRECT_H

#include "core/base/stats.h"
#include "core/sched/sched.h"

struct direct {
    struct sched *s;
    struct stats *stats;
    int64_t now_ms;
    bool is_calling;
    /* Both may be NULL. */
    void (*on_effect)(struct direct *d, const struct effect *e);
    void (*on_response)(struct direct *d, struct sched_update *u, const struct api_response *r);
};

/* Aurora's defaults, except that offers are held for ever. */
void direct_config(struct sched_config *c);
/* Its state may be filled with sched_apply() until it leads. */
void direct_new(struct direct *d, const struct sched_config *c);
/* Leads and is registered from then on. */
void direct_lead(struct direct *d);
void direct_step(struct direct *d, struct sched_event *ev);
/* Lets the time pass until the next timer is due, and runs it. */
void direct_next_timer(struct direct *d);
void direct_end(struct direct *d);
/* Runs until the call has its response. Ends the program if the call is refused. */
void direct_call(struct direct *d, const char *method, const void *args);

struct direct_job {
    const char *role, *name, *tier; /* the tier may be NULL */
    bool is_service;
    int instances;
    double cpus;
    int64_t ram_mb, disk_mb;
    int priority;
    const struct api_constraint *constraint; /* may be NULL */
};
void direct_create(struct direct *d, const struct direct_job *j);
struct direct_agent {
    const char *id; /* also that of its offer */
    const char *host, *rack;
    milli cpus;
    int64_t ram_mb, disk_mb;
};
void direct_offer(struct direct *d, const struct direct_agent *a);

#endif
