/* Agents with reservations and persistent volumes behind a Mesos master, for a scheduler core on virtual time. As in
 * Mesos, operations have no result, and a volume is offered as soon as its task is terminal. The model judges each call
 * by what exists on the agents:
 *
 *   data     a task with `data` is launched on the volume of its instance, and no other task on any volume
 *   size     that volume has at least `data.size`, unless the master has dropped operations
 *   once     no two processes of an instance with `data` are alive, not even while the agent destroys one
 *   single   no volume is created for an instance that has one
 *   kept     only volumes that a user has deleted are destroyed */
#ifndef AURORA_SIM_VOLUME_AGENTS_H
#define AURORA_SIM_VOLUME_AGENTS_H

#include "core/base/rng.h"
#include "test/lib/sched_rig.h"

enum { VOLUME_AGENTS = 3, VOLUME_AGENT_DISK_MB = 10000, MODEL_RESERVATIONS = 1000, MODEL_PROCESSES = 2000 };
/* The only port that agents offer, and the memory that they offer with each CPU. */
enum { MODEL_PORT = 8080, MODEL_MB_PER_CPU = 1000 };

struct model_reservation {
    enum { DISK_UNRESERVED, DISK_RESERVED, DISK_IS_VOLUME } state;
    struct str id, instance;
    int agent, size_mb;
    struct str offer_id; /* unset: it is not offered */
    bool is_deleted;     /* by a user */
    bool was_used;
};

struct model_process {
    struct str task_id, instance;
    int agent, cpus, disk_mb;
    bool has_port;
    struct model_reservation *volume; /* NULL: none */
    bool is_alive;
    int64_t exits_ms;     /* after a kill; 0: none has arrived */
    int64_t destroyed_ms; /* its children may write until then; 0: it is alive, or its agent has died */
    int state;            /* RIG_RUNNING and so on */
    bool is_acknowledged;
};

struct model_offer {
    struct str id; /* unset: the place is free */
    int cpus, disk_mb;
    bool has_port;
};

struct model_agent {
    bool is_down;
    int generation; /* part of its id */
    struct model_offer offers[2];
    int64_t refused_until_ms;
};

struct volume_agents {
    struct rig rig;
    struct rng rng;
    struct arena arena;
    char *why; /* the first violation, in 256 bytes */
    int agent_cpus;
    struct model_agent agents[VOLUME_AGENTS];
    struct model_reservation reservations[MODEL_RESERVATIONS];
    struct model_process processes[MODEL_PROCESSES];
    int n_reservations, n_processes, n_offers;
    int64_t next_round_ms;
    struct str *asked; /* task ids of a reconciliation; an unset one stands for all */
    uint32_t n_asked, cap_asked;

    bool honours_revive;
    bool may_refuse_growth; /* drop_percent has been set */
    int forget_percent;     /* of new volumes, whose agent crashes before it has read their creation and first launch */
    int drop_percent;       /* of operations on reservations, which the master drops */
    int crash_percent;      /* of ACCEPT calls, before or after which the leader crashes */
    bool has_crashed;       /* its further calls are lost */
    int n_crashes;
    int64_t failover_ms; /* the last one */

    /* Called after each effect that has left the leader. NULL: nothing is. */
    void (*observe)(const struct effect *e, void *observer);
    void *observer;
};

struct volume_agents *volume_agents_new(uint64_t seed, const struct sched_config *config, int cpus, char why[256]);
void volume_agents_free(struct volume_agents *m);
/* Returns whether the response is OK. In the JSON arguments, ' stands for ". */
bool volume_agents_call(struct volume_agents *m, const char *method, const char *arguments);
void volume_agents_run(struct volume_agents *m, int64_t ms);
/* A new leader takes over with this state, or with NULL that of the log. */
void volume_agents_fail_over(struct volume_agents *m, const struct store *state);
/* The master reports the agent's tasks as lost. In a partition their processes go on. */
void volume_agents_lose(struct volume_agents *m, int agent, bool is_partition);
/* With a new id, its processes are gone. */
void volume_agents_return(struct volume_agents *m, int agent, bool with_new_id);
/* The agent, the master and the leader restart together. The agent's tasks are gone, and no one reports them. */
void volume_agents_cut_power(struct volume_agents *m, int agent);
void volume_agents_exit(struct model_process *p, int state);

/* `instance` is role/environment/name/number. NULL: there is none. */
struct model_reservation *volume_agents_volume(struct volume_agents *m, struct str instance);
struct model_process *volume_agents_process(struct volume_agents *m, struct str instance);
void volume_agents_require(struct volume_agents *m, bool holds, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
