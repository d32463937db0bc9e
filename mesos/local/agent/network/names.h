/* --dns-port: the resolver of the agents, without port 53 of the host and without a change to its configuration.
 *
 * Where an agent's attribute ATTRIBUTE_DNS names its own address, the scheduler gives tasks a resolver there
 * (core/launch/names.h). mesos-local takes that request out of the task, and meets it in a way that fits its network:
 *
 *     a network of its own   the resolver of bridge.h
 *     the host's network     a file at /etc/hosts that follows the scheduler's DNS server (host_table.h)
 *
 * Both ask through one keeper (mesos/agent/names/keeper.h), which thus knows the names of all tasks.
 *
 * While the file of --job-addresses exists, the kernel carries calls, and new containers get the machine's own resolver
 * (mesos/agent/names/job_addresses.h). They need no gateway, except in the trial (job_relays.h). */
#ifndef AURORA_MESOS_LOCAL_NAMES_H
#define AURORA_MESOS_LOCAL_NAMES_H

#include "mesos/local/agent/container/container.h"

#include "mesos/mesos.pb-c.h"
#include "mesos/stored_task.pb-c.h"

struct names;
struct named_task;

struct named_task_config {
    Mesos__TaskInfo *info;         /* loses the request; it must have been unpacked, and outlive the named task */
    const struct sandbox *sandbox; /* likewise borrowed */
    const char *agent_address;     /* only read by names_join() */
    bool may_have_own_network;
    /* The task can start: names are up to date. Called once, from the loop. */
    void (*on_ready)(void *arg);
    /* Its container has no names any more, but a new one would have. Called at most once, from the loop. */
    void (*on_resolver_moved)(void *arg);
    void *arg;
};

/* The domain and the file, which may be NULL, are borrowed. NULL on failure. */
struct names *names_new(struct engine *engine, const struct sockaddr_storage *dns_server, const char *domain,
                        const char *addresses_file);
/* cb is called when all tasks have left, and `n` has been freed. */
void names_close(struct names *n, void (*cb)(void *arg), void *arg);

/* Every task joins, since others may call it. */
struct named_task *names_join(struct names *n, const struct named_task_config *c);
/* Not before on_ready. This and the next two functions accept NULL. */
void names_leave(struct named_task *t);

/* Adds to the request for a container what its network needs. If that is impossible, says so in the task's stderr. */
void names_add_to_container(struct named_task *t, struct container_request *request);
/* What the last function has given the task, for the next mesos-local. */
void names_store(const struct named_task *t, Mesos__Stored__Names *out);
/* Follows names_join() for an adopted container, in place of on_ready. `stored` may be NULL. */
void names_resume(struct named_task *t, const Mesos__Stored__Names *stored);
/* For a process of the host: returns the file for own_hosts_spawn(), which lives until names_leave(), or NULL. */
const char *names_make_hosts_file(struct named_task *t);

#endif
