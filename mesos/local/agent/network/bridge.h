/* What containers on the engine's bridge need to call jobs by name: a gateway (gateway.h) for each agent, and a
 * resolver at port 53 of each gateway. The resolver passes the jobs' domain on to the scheduler, and replaces the
 * addresses of agents by those of their gateways. All other queries go to the resolvers of the host. */
#ifndef AURORA_MESOS_LOCAL_BRIDGE_H
#define AURORA_MESOS_LOCAL_BRIDGE_H

#include "mesos/local/agent/container/engine.h"
#include "mesos/local/agent/network/relay.h"

struct bridge;

/* The domain is borrowed. Nothing starts yet. */
struct bridge *bridge_new(struct engine *engine, const struct sockaddr_storage *dns_server, const char *domain);
/* Removes the gateways. It is idle some time later. */
void bridge_stop(struct bridge *b);
/* No gateway is starting, running or stopping. */
bool bridge_is_idle(const struct bridge *b);
/* It must be idle. */
void bridge_free(struct bridge *b);

/* A port of a task, which is relayed from bridge_add_port() until bridge_remove_ports(). */
void bridge_add_port(struct bridge *b, const void *owner, struct in_addr agent, uint16_t port);
void bridge_remove_ports(struct bridge *b, const void *owner);
/* A job with an address on the loopback (job_relays.h) gets a gateway as an agent does. It may be added again. */
void bridge_add_job(struct bridge *b, struct in_addr job);
/* As bridge_add_port(), for a job that has been added. The choice is borrowed. */
void bridge_add_job_port(struct bridge *b, const void *owner, struct in_addr job, uint16_t port,
                         const struct relay_choice *choice);
/* Removes the other jobs, which must have no ports. */
void bridge_keep_jobs(struct bridge *b, bool (*stays)(struct in_addr job, const void *arg), const void *arg);
/* A container of this agent is about to start. From now on, each agent with a port has a gateway. */
void bridge_use(struct bridge *b, struct in_addr agent);
/* An adopted container depends on this agent's gateway, which is therefore started until it runs. */
void bridge_keep(struct bridge *b, struct in_addr agent);
/* Does what has become possible. Returns false while a gateway is starting. */
bool bridge_advance(struct bridge *b);

/* The address of the resolver that containers of this agent get now; 0: there is none. */
in_addr_t bridge_resolver(const struct bridge *b, struct in_addr agent);
/* Appends the options with which a container of this agent searches the domain first, and then those of the host.
 * False, with a reason in err_text, if the agent has no gateway. */
bool bridge_add_options(struct bridge *b, struct in_addr agent, const char *search_domain, struct words *options,
                        struct buf *err_text);
/* The same for a resolver that is no gateway's. */
void bridge_add_resolver_options(struct in_addr resolver, const char *search_domain, struct words *options);

#endif
