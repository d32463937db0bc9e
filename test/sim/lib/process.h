/* A cluster of whole schedulers. Each process runs the daemon from app_start() to app_free(). Clients reach it over
 * HTTP, and everything that it releases is checked against the log. */
#ifndef AURORA_SIM_PROCESS_H
#define AURORA_SIM_PROCESS_H

#include "core/sched/sched.h"
#include "test/sim/lib/cluster.h"
#include "test/sim/lib/mesos.h"
#include "test/sim/lib/promises.h"

struct host {
    struct sched_cluster *s;
    unsigned id;
    struct app *app; /* valid while process_is_up() */
    struct reconfigure_goal goal;
};

struct sched_cluster {
    struct cluster c; /* first: the node's callbacks find the whole by it */
    struct truth truth;
    struct consents consents;
    struct mesos *mesos;
    struct host hosts[SIM_NODES_MAX];
    bool standalone;            /* a single scheduler without ZooKeeper */
    bool leases;                /* -fast_failover */
    uint64_t acting_ballot;     /* of the latest leader that has released anything */
    uint64_t config_references; /* each process takes its flag from one of these bits */
    unsigned snapshot_secs;     /* 0: the default */
    int64_t cron_catch_up_ms, mass_failure_max_tasks;
    unsigned n_takeovers, n_comparisons;
    unsigned n_deposed; /* leaders that were still active when their successor acted */
    void (*on_reply)(struct host *h, uint64_t cookie, const struct api_response *response);
};

void sched_cluster_init(struct sched_cluster *s, uint64_t seed, unsigned n, struct fault_counts *counts);

/* Sends a request, whose response goes to on_reply. Returns false, and does nothing, if the process is not up. */
bool process_call(struct host *h, uint64_t cookie, const char *method, const char *args_json);
/* See cluster.command. */
void process_command(struct sim_node *n, struct reconfigure_goal goal);
/* It has started, and is not shutting down. */
bool process_is_up(const struct host *h);
/* Its responses must be up to date. With leases that is always so; without, only until a successor wins the log. */
bool process_is_rightful(const struct host *h);
/* It leads and is registered with the master. */
bool process_is_active(const struct host *h);
const struct store *process_store(const struct host *h);
/* Positions that are not applied yet; 0 for a writer. */
uint64_t process_lag(const struct host *h);

#endif
