/* A Mesos master with its agents, as a scheduler sees them: registration and fail-over of the framework, offers,
 * launches, status updates that agents repeat until they are acknowledged, kills, reconciliation, agents that are lost,
 * and agents that are cut off and return with their tasks. Each agent has room for some tasks with one cpu.
 *
 * It fails the run if an offer is used twice, or if a launch takes more than the offer has.
 *
 * A link is the connection of one scheduler process. Its messages keep their order, as with TCP, apart from some status
 * updates. Any of them may be lost. When the link is cut, all messages under way are lost. The master listens only to
 * the scheduler that registered last. */
#ifndef AURORA_SIM_MESOS_H
#define AURORA_SIM_MESOS_H

#include "core/sched/sched.h"
#include "test/sim/lib/cluster.h"

#define MESOS_AGENTS 4
#define MESOS_CPUS 6

/* mesos.TaskState */
enum {
    MESOS_STARTING,
    MESOS_RUNNING,
    MESOS_FINISHED,
    MESOS_FAILED,
    MESOS_KILLED,
    MESOS_LOST,
    MESOS_DROPPED = 9,
    MESOS_UNREACHABLE,
    MESOS_GONE,
    MESOS_GONE_BY_OPERATOR,
};

struct mesos;
struct mesos_link;

struct mesos_faults {
    unsigned lose;      /* of messages; per mille */
    unsigned task_ends; /* of tasks that end by themselves; per mille */
    unsigned unhealthy; /* of tasks that fail their health checks for a while; per mille */
    unsigned slow_kill; /* of kills; per mille */
    unsigned late;      /* of status updates; per mille */
    /* Per second; per mille. An agent that is lost returns without its tasks, one that is cut off with them. */
    unsigned agent_lost, agent_cut_off;
    uint64_t delay_max_us;
};

struct mesos *mesos_new(struct world *w, struct checker *check);
void mesos_set_faults(struct mesos *m, const struct mesos_faults *f);

/* on_event: registered, offers, ...; borrowed until it returns. on_fatal: another scheduler has taken over. */
struct mesos_link *mesos_connect(struct mesos *m, void (*on_event)(struct sched_event *ev, void *arg),
                                 void (*on_fatal)(void *arg), void *arg);
/* The process is gone. No callback follows. */
void mesos_vanish(struct mesos_link *l);
/* Breaks the connection. The process sees EV_DISCONNECTED and must register again. */
void mesos_cut(struct mesos_link *l);
/* framework_id is unset for the first registration ever. */
void mesos_register(struct mesos_link *l, struct str framework_id);
/* Any effect except a reply. */
void mesos_effect(struct mesos_link *l, const struct effect *e);

/* The state that an update with this uuid reported. */
int mesos_state_of(const uint8_t uuid[16]);
/* Calls fn for each task that is alive on an agent. */
void mesos_each_task(const struct mesos *m, void (*fn)(struct str task_id, int state, void *arg), void *arg);
/* Whether the master has ever told a scheduler that the task is lost. */
bool mesos_reported_lost(const struct mesos *m, struct str task_id);
unsigned mesos_launched(const struct mesos *m);
/* How often an agent was cut off. */
unsigned mesos_partitions(const struct mesos *m);

#endif
