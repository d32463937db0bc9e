/* The world of test/sim/availability.c: agents, the processes on them, and a leader that runs the real core.
 *
 * Unlike in lib/mesos.h, a connected leader hears of a change before its next timer. The agents' view is therefore
 * exact, and lib/guarantees.h needs no margins for news in transit. While no leader is connected, agents keep their
 * updates, and the master's reports of lost agents are dropped, as in Mesos. */
#ifndef AURORA_SIM_FLEET_H
#define AURORA_SIM_FLEET_H

#include "core/base/rng.h"
#include "core/sched/sched.h"

#define FLEET_SECOND INT64_C(1000)
#define FLEET_MINUTE (60 * FLEET_SECOND)
#define FLEET_NEVER (INT64_MAX / 2)
enum { FLEET_AGENTS = 6, FLEET_JOBS = 3, FLEET_INSTANCES = 32, FLEET_PROCESSES = 1024, FLEET_TICK_MS = 500 };

/* What a version does; its number modulo BEHAVIOURS. */
enum behaviour { WORKS, CRASHES_EARLY, CRASHES_LATE, TURNS_UNHEALTHY, NEVER_STARTS, BEHAVIOURS };

struct fleet_process {
    char id[80];
    unsigned job, instance, version, agent;
    int state; /* mesos.TaskState */
    bool healthy;
    bool doomed;      /* the scheduler has sent a kill, whether or not it arrived */
    bool written_off; /* its agent has been unreachable, so the scheduler may have replaced it */
    bool unreported;  /* the scheduler does not know its present condition */
    bool drained_by_mesos;
    int64_t launched_ms, healthy_ms; /* healthy_ms: since when it has been running and healthy */
    int64_t change_ms;               /* when it starts, breaks or recovers by itself */
    int64_t exit_ms;                 /* when it will have shut down after a kill */
};

struct fleet_agent {
    int64_t back_ms; /* unreachable until then; 0: reachable */
    unsigned offer;  /* outstanding; 0: none */
};

struct fleet {
    struct rng rng;
    int64_t now_ms;
    struct sched_config config;
    struct sched *leader;
    struct stats *stats;
    bool connected;
    int64_t connect_ms; /* when the leader registered, or will */
    bool healed;        /* every version works, no kill is lost, and coordinators agree */
    int64_t shutdown_max_ms[FLEET_JOBS];
    struct fleet_agent agents[FLEET_AGENTS];
    struct fleet_process processes[FLEET_PROCESSES];
    unsigned n_processes, n_offers;
    struct fleet_request *requests; /* that the next tick responds to */
    uint32_t n_requests, cap_requests;
    bool call_succeeded;
    struct guarantees *judge;
};

/* rng, config and judge must be set. */
void fleet_start(struct fleet *f);
void fleet_release(struct fleet *f);
void fleet_tick(struct fleet *f);
/* Returns whether the response is OK. */
bool fleet_call(struct fleet *f, const char *method, const char *json);

bool fleet_is_alive(const struct fleet_process *p);
/* Whether it would respond to a request of a user, and is not about to stop. */
bool fleet_serves(const struct fleet *f, const struct fleet_process *p);

/* ---- faults ---- */
void fleet_fail_over(struct fleet *f, int64_t pause_ms);
void fleet_partition(struct fleet *f, unsigned agent, int64_t ms);
void fleet_mesos_drain(struct fleet *f, unsigned agent);
/* Mesos announces maintenance of the agent that begins at start_ms. */
void fleet_inverse_offer(struct fleet *f, unsigned agent, int64_t start_ms);
void fleet_crash(struct fleet *f, struct fleet_process *p);
void fleet_fail_checks(struct fleet *f, struct fleet_process *p, int64_t ms);

#endif
