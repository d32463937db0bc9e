/* What the tasks of one executor have in common: the executor's sandbox and, if it names a CNI network, a network of
 * their own. An idle container holds that network and publishes its ports, and the tasks' containers join it. A single
 * task with a CNI network is treated as a group of one.
 *
 * On a server, that container also holds the PID namespace of the others, so a task with an `image` always has one. */
#ifndef AURORA_MESOS_LOCAL_GROUP_H
#define AURORA_MESOS_LOCAL_GROUP_H

#include "mesos/local/agent/network/names.h"

struct group;

/* Part of a task. The owner sets the callbacks. */
struct group_member {
    /* The network is ready if `failure` is NULL. A failure can also follow later. For the second argument, see
     * struct container_end. */
    void (*on_network)(const char *failure, bool has_engine_failed, void *arg);
    void (*on_left)(void *arg);
    void *arg;
    struct named_task *names; /* NULL without --dns-port */

    struct group *group; /* NULL: it is in none */
    bool wants_network;
    struct group_member *prev, *next;
};

struct group_config {
    struct engine *engine;
    const char *id;                    /* of the executor's container */
    const char *sandbox;               /* of the executor */
    const Mesos__NetworkInfo *network; /* NULL: that of the host */
    const char *address;               /* on which ports are published */
    const char *public_ports;          /* port_list.h: those that are published on all addresses */
    bool holds_processes;
};

/* Adds the member to the group with this id in the list, or to a new one. Copies what it needs. */
void group_join(struct group **list, const struct group_config *config, struct group_member *m);
/* Whether no member that has joined earlier is left. Also true for a task without a group. */
bool group_is_first(const struct group_member *m);
bool group_has_network(const struct group *g);
/* Returns true if the holder runs. Otherwise on_network follows. */
bool group_await_network(struct group_member *m);
/* For an adopted task: continues with the holder that has this name. on_network follows. */
void group_adopt_holder(struct group_member *m, const char *name);
/* The container that holds the network; NULL unless it runs. */
const struct container *group_network(const struct group *g);
/* The same, also if it holds no network. */
const struct container *group_holder(const struct group *g);
/* Returns true if that is all. The last member first has the network removed, so that its ports are free again; on_left
 * then follows. */
bool group_leave(struct group_member *m);

#endif
