#include "test/sim/lib/network.h"

#include "test/sim/lib/thread.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

enum { FIRST_FD = 1 << 24, RETRANSMIT_MIN_US = 200000, RETRANSMIT_MAX_US = 1000000, CLIENT_PORT = 40000 };
enum segment_type { SYN, SYN_ACK, DATA, FIN, RST };

struct segment {
    struct segment *prev, *next;
    enum segment_type type;
    uint64_t arrives_us;
    size_t n;
    uint8_t data[];
};

struct transmission {
    struct sim_event e;
    struct socket *from;
};

static struct socket **by_fd, *open_sockets[NODES];
static size_t n_sockets, cap_sockets;

static void send_segment(struct socket *s, enum segment_type type, const void *data, size_t n);

struct socket *socket_new(struct sim_node *n)
{
    struct socket *s = xcalloc(1, sizeof(*s));
    *s = (struct socket){ .node = n, .fd = FIRST_FD + (int)n_sockets, .references = 1, .port = CLIENT_PORT };
    DL_APPEND(open_sockets[n->id], s);

    if (n_sockets == cap_sockets) {
        cap_sockets = 2 * cap_sockets + 64;
        by_fd = xrealloc(by_fd, cap_sockets * sizeof(struct socket *));
    }
    by_fd[n_sockets++] = s;
    return s;
}

struct socket *socket_of(int fd)
{
    return fd >= FIRST_FD ? by_fd[fd - FIRST_FD] : NULL;
}

struct sockaddr_in node_address(const struct sim_node *n, uint16_t port)
{
    return (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = { inet_addr(n->ip) } };
}

/* ---- arrival ---- */

static void drop_in_flight(struct socket *s)
{
    while (s->in_flight) {
        struct segment *first = s->in_flight;
        s->in_flight = first->next;
        free(first);
    }
}

static void break_connection(struct socket *s)
{
    s->error = s->connected ? ECONNRESET : ECONNREFUSED;
    drop_in_flight(s);
    threads_wake(s->node, s->node);
}

/* Creates the server's end of a connection, which accepts or refuses it. */
static void receive_syn(struct socket *client)
{
    struct socket *listener = open_sockets[client->remote->id];
    while (listener && !(listener->listening && listener->port == client->remote_port)) listener = listener->next;

    struct socket *server = client->peer = socket_new(client->remote);
    server->peer = client;
    server->remote = client->node;
    server->port = client->remote_port;
    server->remote_port = client->port;
    if (!listener) {
        socket_close(server);
        send_segment(server, RST, NULL, 0);
        return;
    }

    server->connected = true;
    LL_APPEND2(listener->backlog, server, backlog);
    send_segment(server, SYN_ACK, NULL, 0);
    threads_wake(server->node, server->node);
}

static void receive_segment(struct socket *from, enum segment_type type, const void *data, size_t n)
{
    struct socket *to = from->peer;
    if (type == SYN) {
        receive_syn(from);
    } else if (type == RST) {
        break_connection(to);
    } else if (to->closed || to->error) {
        if (type != FIN) send_segment(to, RST, NULL, 0);
    } else {
        to->connected = true;
        to->eof |= type == FIN;
        buf_add(&to->received, data, n);
        if (to->on_data && n) to->on_data(to);
        threads_wake(to->node, to->node);
    }
}

/* Delivers the segments that are due, and postpones itself while more are in flight. */
static void on_transmission(struct sim_event *e)
{
    struct socket *s = ((struct transmission *)e)->from;
    struct cluster *c = s->node->c;
    if (s->node->powered_off) drop_in_flight(s);
    if (s->in_flight && (c->cut[s->node->id][s->remote->id] || s->remote->powered_off)) {
        e->at_us += world_between(&c->w, RETRANSMIT_MIN_US, RETRANSMIT_MAX_US);
        return;
    }

    if (s->in_flight && s->connected && world_chance(&c->w, c->faults.reset)) {
        node_trace(s->node, "sim: connection to %u reset", s->remote->id);
        break_connection(s);
        break_connection(s->peer);
    }
    while (s->in_flight && s->in_flight->arrives_us <= c->w.now_us) {
        struct segment *first = s->in_flight;
        DL_DELETE(s->in_flight, first);
        receive_segment(s, first->type, first->data, first->n);
        free(first);
    }

    s->transmitting = s->in_flight != NULL;
    if (s->in_flight) e->at_us = s->in_flight->arrives_us;
}

/* ---- sending ---- */

static void send_segment(struct socket *s, enum segment_type type, const void *data, size_t n)
{
    struct cluster *c = s->node->c;
    if (s->on_data || (s->peer && s->peer->on_data)) {
        receive_segment(s, type, data, n);
        return;
    }

    /* The model of Mesos adds delays of its own. */
    bool late = s->node->id != NODE_MESOS && s->remote->id != NODE_MESOS && world_chance(&c->w, c->faults.late);
    uint64_t delay_us = world_between(&c->w, 50, late ? c->faults.late_max_us : c->faults.delay_max_us);
    struct segment *segment = xmalloc(sizeof(*segment) + n);
    *segment = (struct segment){ .type = type, .arrives_us = c->w.now_us + delay_us, .n = n };
    if (n) memcpy(segment->data, data, n);
    DL_APPEND(s->in_flight, segment);

    if (s->transmitting) return;
    s->transmitting = true;
    struct transmission *t = world_after(&c->w, delay_us, sizeof(*t), on_transmission);
    t->from = s;
}

void socket_connect(struct socket *s, const struct sockaddr_in *to)
{
    struct sim_node *nodes = s->node->c->nodes;
    uint32_t id = ntohl(to->sin_addr.s_addr) - ntohl(inet_addr(nodes[0].ip));
    if (id >= NODES) {
        s->error = EHOSTUNREACH;
        return;
    }
    s->remote = &nodes[id];
    s->remote_port = ntohs(to->sin_port);
    send_segment(s, SYN, NULL, 0);
}

struct socket *socket_attach(struct sim_node *n, uint16_t port, void (*on_data)(struct socket *s), void *arg)
{
    struct socket *s = socket_new(n);
    struct sockaddr_in to = node_address(n, port);
    s->on_data = on_data;
    s->arg = arg;
    socket_connect(s, &to);
    if (s->connected) return s;

    socket_close(s);
    return NULL;
}

struct socket *socket_accept(struct socket *listener)
{
    struct socket *s = listener->backlog;
    if (s) listener->backlog = s->backlog;
    return s;
}

void socket_write(struct socket *s, const void *data, size_t n)
{
    if (s->connected && !s->error) send_segment(s, DATA, data, n);
}

ssize_t socket_receive(struct socket *s, void *out, size_t n)
{
    if (!s->received.len) return s->eof ? 0 : s->error ? -s->error : -EAGAIN;
    if (n > s->received.len) n = s->received.len;
    memcpy(out, s->received.data, n);
    buf_consume(&s->received, n);
    return (ssize_t)n;
}

bool socket_is_readable(const struct socket *s)
{
    return s->listening ? s->backlog != NULL : s->received.len || s->eof || s->error;
}

bool socket_is_writable(const struct socket *s)
{
    return s->connected || s->error;
}

void socket_shutdown(struct socket *s)
{
    if (s->connected && !s->error) send_segment(s, FIN, NULL, 0);
}

void socket_close(struct socket *s)
{
    if (s->closed) return;
    s->closed = true;
    DL_DELETE(open_sockets[s->node->id], s);
    buf_release(&s->received);
    while (s->listening && s->backlog) socket_close(socket_accept(s));

    if (s->connected && !s->node->powered_off)
        socket_shutdown(s);
    else
        drop_in_flight(s);
}

void network_close_all(struct sim_node *n)
{
    while (open_sockets[n->id]) socket_close(open_sockets[n->id]);
}
