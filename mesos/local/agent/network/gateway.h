/* An agent, as containers with a network of their own see it.
 *
 * The agents of a trial have loopback addresses, which such a container cannot reach. A gateway is an idle container on
 * the engine's bridge. Its only process hands sockets of its network to mesos-local, which relays what arrives there:
 *
 *     container ──► gateway's address:PORT ──► mesos-local ──► agent's address:PORT
 *
 * That takes no privilege, not even for port 53, opens no port in the host's network, and works with a rootless
 * engine, whose bridge the host cannot reach. */
#ifndef AURORA_MESOS_LOCAL_GATEWAY_H
#define AURORA_MESOS_LOCAL_GATEWAY_H

#include "mesos/local/agent/container/engine.h"
#include "mesos/local/agent/network/relay.h"

/* The first argument with which mesos-local is the process of a gateway. */
#define GATEWAY_MODE "--be-gateway"

struct gateway;

enum gateway_state {
    GATEWAY_STARTING,
    GATEWAY_READY,
    GATEWAY_ENDED, /* its container has been removed, or never existed */
};

/* `id` differs from that of all other gateways that have not ended. */
struct gateway *gateway_start(struct engine *engine, const char *id);
/* Looks whether a starting gateway has become ready. */
enum gateway_state gateway_poll(struct gateway *g);
/* The state becomes GATEWAY_ENDED some time later. */
void gateway_stop(struct gateway *g);
/* It must have ended. */
void gateway_free(struct gateway *g);

/* Of a gateway that has been ready. */
struct in_addr gateway_address(const struct gateway *g);
/* Of one that has ended. */
const char *gateway_failure(struct gateway *g);
/* Opens a relay at this port of a ready gateway. Of `c`, it needs the target or `dns`. NULL: try again later. */
struct relay *gateway_open_relay(struct gateway *g, uint16_t port, struct relay_config c);

/* The main function of the process in the container. */
int gateway_main(void);

/* Appends the options with which a container of ENGINE_EMPTY_IMAGE runs mesos-local, whose path this is. */
void gateway_add_program(const char *program, struct words *options);

#endif
