/* A scheduler cluster in one process: hosts on which scheduler processes live and die, with everything around them.
 * A process runs the real core, pipeline, stream, replay and election on a node of the simulated log cluster. Short
 * versions of admin/server/app.c, admin/server/cluster/standby.c and mesos/driver.c connect them. */
#ifndef AURORA_SIM_PROCESS_H
#define AURORA_SIM_PROCESS_H

#include "core/sched/sched.h"
#include "test/sim/lib/cluster.h"
#include "test/sim/lib/mesos.h"
#include "test/sim/lib/promises.h"
#include "test/sim/lib/zookeeper.h"

struct process;

/* The wall clock at the start of a run: 12:26:40 UTC. */
#define EPOCH_MS INT64_C(1600000000000)

struct host {
    struct sched_cluster *s;
    unsigned id;
    int64_t clock_ms;  /* how far its clock is ahead */
    struct process *p; /* NULL: down */
};

struct sched_cluster {
    struct cluster c; /* first: the node's callbacks find the whole by it */
    struct truth truth;
    struct consents consents;
    struct zookeeper *zk;
    struct mesos *mesos;
    struct host hosts[SIM_NODES_MAX];
    bool over;          /* no process is started any more */
    unsigned processes; /* processes whose memory is not free yet */
    uint64_t snapshot_max_us;
    int64_t cron_catch_up_ms, mass_failure_max_tasks;
    unsigned n_takeovers, n_comparisons;
    /* A process has ended by itself or because its log failed. */
    void (*on_exit)(struct host *h);
    void (*on_reply)(struct host *h, uint64_t cookie, const struct api_response *response);
};

void sched_cluster_init(struct sched_cluster *s, uint64_t seed, unsigned n, bool auto_initialize);
/* Kills all processes and runs the remaining events. */
void sched_cluster_release(struct sched_cluster *s);

void process_start(struct host *h);
void process_kill(struct host *h);
void process_pause(struct host *h, uint64_t us);
/* Makes it a rival, which believes itself elected whatever ZooKeeper says. */
void process_usurp(struct host *h);
/* Returns false, and does nothing, if the process is down or not ready. */
bool process_call(struct host *h, uint64_t cookie, const char *method, const char *args_json);
/* It has won the election in ZooKeeper; a rival has not. */
bool process_is_elected(const struct host *h);
/* Its session with ZooKeeper is alive, and nobody has won an election of the log since it has. */
bool process_is_rightful(const struct host *h);
/* It leads and is registered with the master. */
bool process_is_active(const struct host *h);
const struct store *process_store(const struct host *h);
/* Positions that are not applied yet; 0 for a writer. */
uint64_t process_lag(const struct host *h);
struct zk_session *process_session(const struct host *h); /* of a process that is up */
struct mesos_link *process_link(const struct host *h);    /* NULL: it has none */

#endif
