/* Agents behind a Mesos allocator, for a scheduler core on virtual time. Once a second, and after a REVIVE, each
 * agent offers the CPUs that are neither used nor offered. The model records every process that ever ran; checkers
 * judge by that record. */
#ifndef AURORA_SIM_ALLOCATOR_H
#define AURORA_SIM_ALLOCATOR_H

#include "core/base/rng.h"
#include "test/lib/sched_rig.h"

enum { ALLOCATOR_AGENTS = 20, ALLOCATOR_LAUNCHES = 4000, ALLOCATOR_ROUND_MS = 1000 };
#define NOT_YET INT64_MAX

/* Agent i is "a<i>" on "host-a<i>", in rack i % 2 until it moves. */
struct allocator_agent {
    int used_cpus;
    int64_t refused_until_ms, died_ms; /* a scenario revives an agent by setting died_ms to NOT_YET */
    bool has_moved;
};

/* Job n is called "j<n>". A process whose command is "false" fails as soon as it has started. */
struct launched {
    struct str task_id;
    int agent, job, instance, cpus;
    int priority;
    bool is_production, fails;
    bool was_preempted;
    bool is_asked_about;                       /* by a reconciliation that the master has yet to respond to */
    int64_t launched_ms, killed_ms, exited_ms; /* NOT_YET */
    int64_t starts_ms, exits_ms;               /* when the next status update is due; NOT_YET: never */
};

struct allocator {
    struct rig rig;
    struct rng rng;
    struct arena arena;
    int n_agents, agent_cpus;
    int max_kill_ms;     /* a killed process exits after a random time up to this */
    bool honours_revive; /* in three of four seeds */
    int64_t next_round_ms;
    struct allocator_agent agents[ALLOCATOR_AGENTS];
    struct launched launches[ALLOCATOR_LAUNCHES];
    int n_launches;
    /* When pending tasks were deleted, or the scheduler failed over: plans for them were abandoned. */
    int64_t *upsets_ms;
    uint32_t n_upsets, cap_upsets;
};

struct allocator *allocator_new(uint64_t seed, const struct sched_config *config, int agents, int cpus);
void allocator_free(struct allocator *m);
void allocator_run(struct allocator *m, int64_t ms);
void allocator_fail_over(struct allocator *m);
/* The process exits by itself, with RIG_FINISHED or RIG_FAILED. */
void allocator_exit(struct allocator *m, struct launched *p, int state);
/* The agent dies with its processes, and the master reports them lost. */
void allocator_lose_agent(struct allocator *m, int agent);
/* The agent restarts in the other rack, and keeps its processes. */
void allocator_move_agent(struct allocator *m, int agent);
/* Calls a method with JSON arguments, in which ' stands for ". Returns whether the response is OK. */
bool allocator_call(struct allocator *m, const char *method, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Processes of the job that have not exited. */
int allocator_alive(const struct allocator *m, int job);
/* Uniform in [low, high]. */
int allocator_draw(struct allocator *m, int low, int high);

#endif
