/* Keeps the names of jobs resolvable while no scheduler answers. It is a DNS forwarder on 127.0.0.1, between the
 * resolver of tasks and the schedulers: `aurora-names` on an agent, and a part of mesos-local.
 *
 * It is no cache: while a scheduler answers, each query gets a new response. dnsmasq's --use-stale-cache would return
 * the old address first after every move, and Debian's packages of resolvers that can do better take port 53 of the
 * host when they are installed. */
#ifndef AURORA_MESOS_AGENT_NAMES_KEEPER_H
#define AURORA_MESOS_AGENT_NAMES_KEEPER_H

#include "mesos/agent/names/lookups.h"

struct keeper;

struct keeper_config {
    uint16_t port; /* 0 takes a free one */
    const struct sockaddr_storage *servers;
    uint32_t n_servers;         /* 1 to LOOKUP_SERVERS */
    const char *addresses_file; /* of job_addresses.h; borrowed, and may be NULL */
    bool serves_containers;     /* as in lookups.h */
};

/* NULL if it cannot listen. */
struct keeper *keeper_open(uv_loop_t *loop, const struct keeper_config *c);
/* As the file is now. */
const struct job_addresses *keeper_job_addresses(struct keeper *k);
const struct sockaddr_storage *keeper_address(const struct keeper *k);
/* The loop frees the memory. */
void keeper_close(struct keeper *k);

#endif
