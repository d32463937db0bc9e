/* The settings, hosts, tasks and job updates with which Aurora's own benchmarks (src/jmh) work. As there, they are put
 * into the store without validation. A field that is 0 or NULL gets the value that it has there by default. */
#ifndef AURORA_TEST_BENCH_JMH_H
#define AURORA_TEST_BENCH_JMH_H

#include "test/bench/lib/direct.h"

/* Longer than any benchmark, in ms of virtual time. */
#define JMH_NEVER (INT64_C(10000) * 24 * 3600 * 1000)

/* Preemption is on, but no search starts. Nothing times out or is pruned. */
void jmh_settings(struct sched_config *c);
/* Ends the program unless a benchmark has done the work that it stands for. */
void jmh_require(bool holds, const char *what);

/* Host i has 8 CPUs, and shares its rack with one other. */
void jmh_store_host(struct direct *d, uint32_t i);
void jmh_offer(struct direct *d, uint32_t i);

struct jmh_job {
    const char *role, *environment, *name;
    bool is_production; /* its tier is not preemptible */
    double cpus;        /* 6 by default */
    enum jmh_constraint { JMH_ANY_HOST, JMH_HOST_DENIED, JMH_HOST_LIMIT_0 } constraint;
};
/* With a Docker container, URIs, links, metadata, and policies for SLA and partitions. */
struct api_task_config *jmh_config(struct arena *a, const struct jmh_job *j);

struct jmh_tasks {
    struct api_task_config *config;
    enum api_schedule_status status;
    uint32_t n, first_instance;
    bool has_hosts; /* one each, from first_host on */
    uint32_t first_host;
};
/* Before the scheduler leads. Returns the tasks, in a. */
const struct api_scheduled_task *jmh_store_tasks(struct direct *d, struct arena *a, const struct jmh_tasks *t);

struct jmh_update {
    uint32_t events, instance_events, overrides, metadata;
};
/* Each number gives an update of another job. */
const struct api_job_update_details *jmh_update(struct arena *a, const struct jmh_update *shape, uint32_t number);

#endif
