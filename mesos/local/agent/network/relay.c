#include "mesos/local/agent/network/relay.h"

#include "core/base/buf.h"
#include "net/addr.h"
#include "net/handles.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

enum {
    MAX_CONNECTIONS = 2048, /* of one relay; a further one is closed */
    MAX_FLOWS = 256,        /* likewise; a further one replaces the one that has been idle for the longest time */
    CHUNK_BYTES = 65536,
    LENGTH_BYTES = 2, /* before a DNS message on a connection */
    PAUSE_MS = 100,   /* before the next accept(), when descriptors have run out */
};

enum side { CLIENT, SERVER, SIDES };

/* A socket with its watcher. It is freed after it has been closed, so its owner need not wait. */
struct watched {
    uv_poll_t poll;
    int fd;
};

struct connection {
    struct relay *relay;
    struct {
        struct watched *socket; /* the server's is NULL until a DNS query has chosen it */
        struct buf received;    /* and not yet sent to the other side */
        bool is_ready;          /* to be sent; no more is read meanwhile */
        bool has_ended;
    } sides[SIDES];
    struct connection *prev, *next;
};

/* The datagrams between one client and one target. */
struct flow {
    struct relay *relay;
    struct sockaddr_in client;
    struct sockaddr_storage target;
    struct watched *socket;
    struct flow *prev, *next;
};

struct relay {
    struct relay_config c;
    struct watched *listener, *datagrams;
    uv_timer_t pause;
    struct connection *connections;
    struct flow *flows; /* the one that was used longest ago first */
    uint32_t n_connections, n_flows;
};

/* ---------------- sockets ---------------- */

static struct watched *watch(uv_loop_t *loop, int fd, void *owner)
{
    struct watched *w = xcalloc(1, sizeof(*w));
    int err = uv_poll_init(loop, &w->poll, fd);
    assert(!err);
    w->fd = fd;
    w->poll.data = owner;
    return w;
}

static void close_watched(struct watched *w)
{
    if (!w) return;
    loop_handle_free(&w->poll);
    close(w->fd);
}

/* NULL on failure. */
static struct watched *connect_to(uv_loop_t *loop, int type, const struct sockaddr_storage *target, void *owner)
{
    int fd = socket(target->ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return NULL;
    if (connect(fd, (const struct sockaddr *)target, sizeof(*target)) == 0 || errno == EINPROGRESS)
        return watch(loop, fd, owner);
    close(fd);
    return NULL;
}

/* For datagrams to a task. It is not connected, since a task that listens on all addresses responds from 127.0.0.1
 * whichever loopback address was called. NULL on failure. */
static struct watched *bind_beside(uv_loop_t *loop, const struct sockaddr_storage *target)
{
    struct sockaddr_in own;
    assert(target->ss_family == AF_INET);
    memcpy(&own, target, sizeof(own));
    own.sin_port = 0;

    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return NULL;
    if (bind(fd, (struct sockaddr *)&own, sizeof(own)) == 0) return watch(loop, fd, NULL);
    close(fd);
    return NULL;
}

static bool is_neighbor(const struct relay *r, struct in_addr client)
{
    return ((client.s_addr ^ r->c.address.sin_addr.s_addr) & r->c.netmask.s_addr) == 0;
}

static bool find_target(const struct relay *r, const struct sockaddr_in *client, bool is_udp,
                        struct sockaddr_storage *ret)
{
    *ret = r->c.target;
    return !r->c.choice || r->c.choice->choose(client, is_udp, ret, r->c.choice->arg);
}

static void send_without_delay(int fd)
{
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
}

/* ---------------- connections ---------------- */

static void close_connection(struct connection *c)
{
    for (enum side side = CLIENT; side < SIDES; side++) {
        close_watched(c->sides[side].socket);
        buf_release(&c->sides[side].received);
    }
    DL_DELETE(c->relay->connections, c);
    c->relay->n_connections--;
    free(c);
}

static bool connect_server(struct connection *c, const struct sockaddr_storage *target)
{
    c->sides[SERVER].socket = connect_to(c->relay->c.loop, SOCK_STREAM, target, c);
    if (c->sides[SERVER].socket) send_without_delay(c->sides[SERVER].socket->fd);
    return c->sides[SERVER].socket != NULL;
}

static size_t missing_from_message(const struct buf *received)
{
    if (received->len < LENGTH_BYTES) return LENGTH_BYTES - received->len;
    return LENGTH_BYTES + (size_t)(received->data[0] << 8 | received->data[1]) - received->len;
}

/* DNS is passed on in whole messages. This and the next two functions return false if the connection has failed. */
static bool take_message(struct connection *c, enum side from)
{
    const struct relay_dns *dns = c->relay->c.dns;
    struct buf *received = &c->sides[from].received;
    if (missing_from_message(received)) return true;

    uint8_t *message = received->data + LENGTH_BYTES;
    uint32_t n = (uint32_t)received->len - LENGTH_BYTES;
    c->sides[from].is_ready = true;
    if (from == SERVER) dns->edit_response(message, n, dns->arg);
    if (c->sides[SERVER].socket) return true;

    struct sockaddr_storage server = dns->choose_server((struct str){ (char *)message, n }, dns->arg);
    return connect_server(c, &server);
}

static bool receive(struct connection *c, enum side from)
{
    struct buf *received = &c->sides[from].received;
    size_t most = CHUNK_BYTES;
    if (c->relay->c.dns) most = missing_from_message(received);
    ssize_t n = recv(c->sides[from].socket->fd, buf_reserve(received, most), most, 0);
    if (n < 0) return errno == EAGAIN;

    /* One direction may end long before the other. */
    if (n == 0) {
        const struct watched *other = c->sides[!from].socket;
        c->sides[from].has_ended = true;
        return other && !c->sides[!from].has_ended && shutdown(other->fd, SHUT_WR) == 0;
    }

    buf_commit(received, (size_t)n);
    if (c->relay->c.dns) return take_message(c, from);
    c->sides[from].is_ready = true;
    return true;
}

static bool pass_on(struct connection *c, enum side from)
{
    struct buf *received = &c->sides[from].received;
    ssize_t n = send(c->sides[!from].socket->fd, received->data, received->len, MSG_NOSIGNAL);
    if (n < 0) return errno == EAGAIN;

    buf_consume(received, (size_t)n);
    c->sides[from].is_ready = received->len > 0;
    return true;
}

static void on_connection_event(uv_poll_t *poll, int status, int events);

static void await_events(struct connection *c)
{
    for (enum side side = CLIENT; side < SIDES; side++) {
        int events = 0;
        if (!c->sides[side].is_ready && !c->sides[side].has_ended) events |= UV_READABLE;
        if (c->sides[!side].is_ready) events |= UV_WRITABLE;
        if (c->sides[side].socket) (void)uv_poll_start(&c->sides[side].socket->poll, events, on_connection_event);
    }
}

/* After a reset, what the peer has sent before can still be read. So errors are left to recv() and send(). */
static void on_connection_event(uv_poll_t *poll, int status, int events)
{
    struct connection *c = poll->data;
    enum side side = poll == &c->sides[CLIENT].socket->poll ? CLIENT : SERVER;
    (void)status, (void)events;

    bool ok = true;
    if (!c->sides[side].is_ready && !c->sides[side].has_ended) ok = receive(c, side);
    if (ok && c->sides[side].is_ready) ok = pass_on(c, side);
    if (ok && c->sides[!side].is_ready) ok = pass_on(c, !side);
    if (ok)
        await_events(c);
    else
        close_connection(c);
}

static void on_listener_event(uv_poll_t *poll, int status, int events);

static void start_accepting(uv_timer_t *pause)
{
    struct relay *r = pause->data;
    (void)uv_poll_start(&r->listener->poll, UV_READABLE, on_listener_event);
}

static void on_listener_event(uv_poll_t *poll, int status, int events)
{
    struct relay *r = poll->data;
    struct sockaddr_in client = { 0 };
    (void)status, (void)events;
    int fd = accept4(r->listener->fd, (struct sockaddr *)&client, &(socklen_t){ sizeof(client) },
                     SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        (void)uv_poll_stop(poll);
        (void)uv_timer_start(&r->pause, start_accepting, PAUSE_MS, 0);
        return;
    }
    if (!is_neighbor(r, client.sin_addr) || r->n_connections == MAX_CONNECTIONS) {
        close(fd);
        return;
    }

    struct connection *c = xcalloc(1, sizeof(*c));
    c->relay = r;
    c->sides[CLIENT].socket = watch(r->c.loop, fd, c);
    send_without_delay(fd);
    DL_APPEND(r->connections, c);
    r->n_connections++;
    struct sockaddr_storage target;
    if (r->c.dns || (find_target(r, &client, false, &target) && connect_server(c, &target)))
        await_events(c);
    else
        close_connection(c);
}

/* ---------------- datagrams ---------------- */

static void close_flow(struct flow *f)
{
    close_watched(f->socket);
    free(f);
}

static void remove_flow(struct relay *r, struct flow *f)
{
    assert(f && r->flows);
    assert(f->next || r->flows->prev == f);
    DL_DELETE(r->flows, f);
    r->n_flows--;
    close_flow(f);
}

static void on_response(uv_poll_t *poll, int status, int events)
{
    struct flow *f = poll->data;
    struct relay *r = f->relay;
    uint8_t datagram[CHUNK_BYTES];
    (void)events;
    if (status < 0) {
        remove_flow(r, f);
        return;
    }

    struct sockaddr_storage sender = { 0 };
    ssize_t n = recvfrom(f->socket->fd, datagram, sizeof(datagram), 0, (struct sockaddr *)&sender,
                         &(socklen_t){ sizeof(sender) });
    if (n < 0 || addr_port(&sender) != addr_port(&f->target)) return;
    if (r->c.dns) r->c.dns->edit_response(datagram, (size_t)n, r->c.dns->arg);
    (void)sendto(r->datagrams->fd, datagram, (size_t)n, 0, (struct sockaddr *)&f->client, sizeof(f->client));
}

/* NULL on failure. */
static struct flow *use_flow(struct relay *r, const struct sockaddr_in *client, const struct sockaddr_storage *target)
{
    struct flow *f = r->flows;
    while (f && (memcmp(&f->client, client, sizeof(*client)) != 0 || memcmp(&f->target, target, sizeof(*target)) != 0))
        f = f->next;
    if (f) {
        DL_DELETE(r->flows, f);
        DL_APPEND(r->flows, f);
        return f;
    }

    if (r->n_flows == MAX_FLOWS) remove_flow(r, r->flows);
    struct watched *socket =
        r->c.dns ? connect_to(r->c.loop, SOCK_DGRAM, target, NULL) : bind_beside(r->c.loop, target);
    if (!socket) return NULL;

    f = socket->poll.data = xmalloc(sizeof(*f));
    *f = (struct flow){ .relay = r, .client = *client, .target = *target, .socket = socket };
    DL_APPEND(r->flows, f);
    r->n_flows++;
    (void)uv_poll_start(&socket->poll, UV_READABLE, on_response);
    return f;
}

static void on_datagram(uv_poll_t *poll, int status, int events)
{
    struct relay *r = poll->data;
    struct sockaddr_in client = { 0 };
    char datagram[CHUNK_BYTES];
    (void)status, (void)events;
    ssize_t n = recvfrom(r->datagrams->fd, datagram, sizeof(datagram), 0, (struct sockaddr *)&client,
                         &(socklen_t){ sizeof(client) });
    if (n < 0 || !is_neighbor(r, client.sin_addr)) return;

    struct sockaddr_storage target;
    if (!find_target(r, &client, true, &target)) return;
    if (r->c.dns) target = r->c.dns->choose_server((struct str){ datagram, (uint32_t)n }, r->c.dns->arg);
    struct flow *f = use_flow(r, &client, &target);
    if (f) (void)sendto(f->socket->fd, datagram, (size_t)n, 0, (struct sockaddr *)&target, sizeof(target));
}

/* ---------------- the relay ---------------- */

static bool bind_sockets(const struct relay_config *c)
{
    const struct sockaddr *address = (const struct sockaddr *)&c->address;
    if (setsockopt(c->tcp_fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int))) return false;
    if (bind(c->tcp_fd, address, sizeof(c->address)) || listen(c->tcp_fd, SOMAXCONN)) return false;
    return bind(c->udp_fd, address, sizeof(c->address)) == 0;
}

struct relay *relay_open(const struct relay_config *c)
{
    if (!bind_sockets(c)) {
        close(c->tcp_fd);
        close(c->udp_fd);
        return NULL;
    }

    struct relay *r = xcalloc(1, sizeof(*r));
    r->c = *c;
    r->listener = watch(c->loop, c->tcp_fd, r);
    r->datagrams = watch(c->loop, c->udp_fd, r);
    r->pause.data = r;
    (void)uv_timer_init(c->loop, &r->pause);
    (void)uv_poll_start(&r->datagrams->poll, UV_READABLE, on_datagram);
    start_accepting(&r->pause);
    return r;
}

static void free_relay(uv_handle_t *pause)
{
    free(pause->data);
}

void relay_close(struct relay *r)
{
    for (struct connection *c = r->connections, *next; c; c = next) {
        next = c->next;
        close_connection(c);
    }
    for (struct flow *f = r->flows, *next; f; f = next) {
        next = f->next;
        close_flow(f);
    }
    close_watched(r->listener);
    close_watched(r->datagrams);
    uv_close((uv_handle_t *)&r->pause, free_relay);
}
