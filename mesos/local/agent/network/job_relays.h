/* The addresses of jobs in the trial, which has no privileges and so no rules in the kernel. Its range is on the
 * loopback, and the file of aurora-addresses says where each port leads. Each such port gets two relays:
 *
 *     a task on the host's network ──► the job's address:PORT ─┐
 *     a container on the bridge ─────► the job's gateway:PORT ─┴─► mesos-local ──► an agent's address:HOST_PORT
 *
 * The first one is missing where the port needs root, or where a task on the host's network has the same number: that
 * task may listen on all addresses. */
#ifndef AURORA_MESOS_LOCAL_JOB_RELAYS_H
#define AURORA_MESOS_LOCAL_JOB_RELAYS_H

#include "mesos/local/agent/network/bridge.h"
#include "mesos/agent/names/job_addresses.h"

struct job_relays;

struct job_relays_config {
    uv_loop_t *loop;
    struct bridge *bridge;
    const struct job_addresses *addresses; /* borrowed; it may change between calls */
    /* Whether a task on the host's network has the port. */
    bool (*is_taken_on_host)(uint16_t port, void *arg);
    void *arg;
};

struct job_relays *job_relays_new(const struct job_relays_config *c);
void job_relays_free(struct job_relays *all);

/* Opens and closes relays and gateways as the addresses say. */
void job_relays_follow(struct job_relays *all);
/* Replaces the address of a job that itself runs on the host's network by that of an agent with an instance. */
struct in_addr job_relays_address_on_host(const struct job_relays *all, struct in_addr address);

#endif
