/* TCP between the nodes. The bytes of a connection arrive in order, after a random delay. While a link is cut or the
 * receiver has no power, they are retransmitted; a reset loses them. A killed process closes its connections, and a
 * machine that loses power tells nobody. Send buffers are unlimited.
 *
 * loop_tcp.c puts these sockets behind libuv, and sockets.c behind libc. */
#ifndef AURORA_SIM_NETWORK_H
#define AURORA_SIM_NETWORK_H

#include "core/base/buf.h"
#include "test/sim/lib/cluster.h"

#include <netinet/in.h>

/* Stays allocated until the run ends. */
struct socket {
    struct sim_node *node, *remote;
    struct socket *peer;
    struct socket *prev, *next; /* the open sockets of the node */
    struct socket *backlog;     /* of a listener: the first connection to accept; of that connection: the next */
    int fd;
    unsigned references;
    uint16_t port, remote_port;
    bool listening, connected, closed;
    bool eof;  /* the peer sends nothing after `received` */
    int error; /* an errno value */
    struct buf received;
    struct segment *in_flight;
    bool transmitting; /* an event is scheduled for in_flight */

    void (*on_data)(struct socket *s); /* see socket_attach() */
    void *arg;
};

struct socket *socket_new(struct sim_node *n);
/* NULL: the descriptor is not a simulated socket. */
struct socket *socket_of(int fd);
void socket_connect(struct socket *s, const struct sockaddr_in *to);
/* NULL: no connection is waiting. */
struct socket *socket_accept(struct socket *listener);
void socket_write(struct socket *s, const void *data, size_t n);
/* Returns the number of bytes, 0 at the end of the stream, or a negated errno value. */
ssize_t socket_receive(struct socket *s, void *out, size_t n);
bool socket_is_readable(const struct socket *s);
bool socket_is_writable(const struct socket *s);
void socket_shutdown(struct socket *s);
void socket_close(struct socket *s);
struct sockaddr_in node_address(const struct sim_node *n, uint16_t port);

/* Connects to a port without delays or faults, for a checker that must see a response at the moment it leaves. on_data
 * runs within the server's write. NULL: nothing listens there. */
struct socket *socket_attach(struct sim_node *n, uint16_t port, void (*on_data)(struct socket *s), void *arg);

/* The node's process is gone. */
void network_close_all(struct sim_node *n);

#endif
