/* The host ports that tasks have had. With -job_addresses, an agent with old rules still leads a job's callers to such
 * a port, so no other job gets it until all present agents have confirmed the change. core/addresses reports both. */
#ifndef AURORA_CORE_PLACEMENT_FIT_FREED_PORTS_H
#define AURORA_CORE_PLACEMENT_FIT_FREED_PORTS_H

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/store/store.h"

struct held_offer;
struct sched;

struct freed_ports {
    struct map hosts;
    struct map withholding; /* the hosts on which a task may be waiting for a confirmation */
    uint32_t n_ports;
    uint64_t newest, confirmed; /* versions of the addresses */
    struct buf laggard;         /* the agent that has confirmed the least */
};

/* The task has terminated, and machines with this version of the addresses no longer lead to it. */
void freed_ports_add(struct sched *s, const struct task *t, uint64_t version);
/* All present agents have this version. `laggard` is one that has no later one; it may be unset. */
void freed_ports_confirm(struct sched *s, uint64_t version, struct str laggard);
bool freed_ports_await_confirmation(const struct sched *s);
void freed_ports_release(struct sched *s);

/* When a task last left the port, on the wall clock; 0: none is known to have had it. */
int64_t port_freed_ms(const struct sched *s, struct str host, uint32_t port);
/* Whether the job must wait for the port. The host's offer is then tried again after the confirmation. */
bool port_is_withheld(const struct sched *s, struct str host, uint32_t port, const struct api_job_key *job);
/* For how many ports of the offer that is so. */
uint32_t ports_withheld(const struct sched *s, const struct held_offer *o, const struct api_job_key *job);
/* Empty until the agents have been examined. */
struct str freed_ports_laggard(const struct sched *s);

#endif
