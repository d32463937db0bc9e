/* Passes the connections and datagrams that arrive at a pair of sockets on to another address, and the responses back.
 * The sockets may belong to another network namespace; the target is always reached from that of mesos-local. */
#ifndef AURORA_MESOS_LOCAL_RELAY_H
#define AURORA_MESOS_LOCAL_RELAY_H

#include "core/base/str.h"

#include <uv.h>

struct relay;

/* Makes a relay one for DNS. A connection stays with the server of its first query. */
struct relay_dns {
    struct sockaddr_storage (*choose_server)(struct str query, void *arg);
    void (*edit_response)(uint8_t *response, size_t n, void *arg);
    void *arg;
};

/* Gives a relay a target for each connection and each datagram. False: there is none. */
struct relay_choice {
    bool (*choose)(const struct sockaddr_in *client, bool is_udp, struct sockaddr_storage *ret, void *arg);
    void *arg;
};

struct relay_config {
    uv_loop_t *loop;
    int tcp_fd, udp_fd; /* new IPv4 sockets, which the relay takes over, also after a failure */
    struct sockaddr_in address;
    struct in_addr netmask;            /* clients outside the network of `address` are ignored */
    struct sockaddr_storage target;    /* unless it has a choice, or is for DNS */
    const struct relay_choice *choice; /* borrowed; may be NULL */
    const struct relay_dns *dns;       /* borrowed; NULL: it is not */
};

/* NULL if the address cannot be bound. */
struct relay *relay_open(const struct relay_config *c);
/* Ends its connections. The address is free immediately, and the loop frees the memory. */
void relay_close(struct relay *r);

#endif
