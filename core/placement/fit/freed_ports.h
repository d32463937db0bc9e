/* The host ports that tasks have had. With -job_addresses, an agent with old rules still leads a job's callers to such
 * a port, so no other job gets it until all present agents have confirmed the change. An absent agent may still run its
 * containers, so a port that it may know of also waits for that agent before it goes to another environment. It knows
 * of no task that has begun since, so it cannot use up the ports. core/platform/network/addresses reports ports and
 * confirmations.
 *
 * A new leader finds these ports in the terminal tasks, and in a record for each whose task has been deleted since. */
#ifndef AURORA_CORE_PLACEMENT_FIT_FREED_PORTS_H
#define AURORA_CORE_PLACEMENT_FIT_FREED_PORTS_H

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/store/store.h"

struct held_offer;
struct sched;

/* What a group of agents has applied. */
struct confirmation {
    uint64_t version;    /* of the addresses */
    struct buf laggard;  /* an agent that has no later one; may be empty */
    int64_t informed_ms; /* of the absent ones: none has heard of anything later; wall clock */
};

struct freed_ports {
    struct map hosts;
    struct map withholding; /* the hosts on which a task may be waiting for a confirmation */
    uint32_t n_ports;
    uint64_t newest;                     /* version of the addresses */
    struct confirmation present, absent; /* the latter without drained agents */
};

/* The task has terminated, and machines with this version of the addresses no longer lead to it. */
void freed_ports_add(struct sched *s, const struct task *t, uint64_t version);
/* For a task that has been added, and is being deleted. */
void freed_ports_outlast_task(struct sched *s, const struct task *t);
/* A new leader adds the ports of the records. */
void freed_ports_load(struct sched *s, uint64_t version);
void freed_ports_confirm(struct sched *s, const struct confirmation *present, const struct confirmation *absent);
bool freed_ports_await_confirmation(const struct sched *s);
void freed_ports_release(struct sched *s);

/* When a task last left the port, on the wall clock; 0: none is known to have had it. */
int64_t port_freed_ms(const struct sched *s, struct str host, uint32_t port);
/* Whether the job must wait for the port. The host's offer is then tried again after the confirmation. */
bool port_is_withheld(const struct sched *s, struct str host, uint32_t port, const struct api_job_key *job);
/* For how many ports of the offer that is so. */
uint32_t ports_withheld(const struct sched *s, const struct held_offer *o, const struct api_job_key *job);
/* The same as port_is_withheld() for the absent agents. */
bool port_awaits_absent_agent(const struct sched *s, struct str host, uint32_t port, const struct api_job_key *job);
/* Empty until the agents have been examined. */
struct str freed_ports_laggard(const struct sched *s);
struct str freed_ports_absent_laggard(const struct sched *s);

#endif
