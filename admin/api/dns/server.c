#include "admin/api/dns/server.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "net/channel.h"
#include "net/datagram.h"
#include "net/descriptors.h"
#include "net/handles.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

enum { LENGTH_BYTES = 2, SWEEP_MS = 1000, PORT_ATTEMPTS = 16 };

struct connection {
    struct channel channel;
    struct dns_server *server;
    struct buf input;
    size_t consumed; /* of the input */
    uint64_t served_ms;
    bool has_ended; /* the client sends no more */
    bool is_ready;
    struct connection *prev, *next;             /* in `connections` */
    struct connection *ready_prev, *ready_next; /* in `ready` */
};

struct dns_server {
    uv_loop_t *loop;
    struct responder *responder;
    struct datagram_server *udp;
    struct listener listener;
    struct connection *connections; /* the one that was served longest ago first */
    struct connection *ready;       /* those with a complete query and no write in progress */
    uint32_t n_connections;
    uv_idle_t *work; /* active while a connection is ready */
    uv_timer_t *sweep;
    struct stat *connections_stat, *evicted_stat;
};

static size_t respond_by_udp(const uint8_t *request, size_t n, uint8_t *response, void *arg)
{
    struct dns_server *s = arg;
    struct str r = responder_respond(s->responder, request, n, DNS_UDP);
    assert(r.n <= LIMIT_DNS_UDP_BYTES);
    if (r.n) memcpy(response, r.p, r.n);
    return r.n;
}

/* ---- connections ---- */

static void close_connection(struct connection *c)
{
    struct dns_server *s = c->server;
    if (c->channel.is_closing) return;
    if (c->is_ready) DL_DELETE2(s->ready, c, ready_prev, ready_next);
    DL_DELETE(s->connections, c);
    stat_set(s->connections_stat, --s->n_connections);
    channel_close(&c->channel);
}

/* The size of the next query; 0 if not even that has arrived. */
static size_t next_query_bytes(const struct connection *c)
{
    if (c->input.len - c->consumed < LENGTH_BYTES) return 0;
    return (size_t)c->input.data[c->consumed] << 8 | c->input.data[c->consumed + 1];
}

static void serve_ready_connections(uv_idle_t *work);

/* Decides what the connection waits for. */
static void advance(struct connection *c)
{
    struct dns_server *s = c->server;
    if (c->channel.is_closing || c->is_ready) return;
    size_t n = next_query_bytes(c);
    bool has_query = c->input.len - c->consumed >= LENGTH_BYTES + n;
    channel_read(&c->channel, !has_query && !c->channel.is_writing);
    if (c->channel.is_writing) return;

    if (n > LIMIT_DNS_UDP_BYTES || (!has_query && c->has_ended)) {
        close_connection(c);
    } else if (has_query) {
        c->is_ready = true;
        DL_APPEND2(s->ready, c, ready_prev, ready_next);
        (void)uv_idle_start(s->work, serve_ready_connections);
    }
}

static void serve_query(struct connection *c)
{
    struct dns_server *s = c->server;
    size_t n = next_query_bytes(c);
    struct str r = responder_respond(s->responder, c->input.data + c->consumed + LENGTH_BYTES, n, DNS_TCP);
    c->consumed += LENGTH_BYTES + n;
    c->served_ms = uv_now(s->loop);
    DL_DELETE(s->connections, c);
    DL_APPEND(s->connections, c);

    struct buf out = { 0 };
    buf_add(&out, (uint8_t[]){ (uint8_t)(r.n >> 8), (uint8_t)r.n }, LENGTH_BYTES);
    buf_add_str(&out, r);
    if (!r.n || channel_write(&c->channel, &out, NULL) != 0) close_connection(c);
    buf_release(&out);
    advance(c);
}

static void serve_ready_connections(uv_idle_t *work)
{
    struct dns_server *s = work->data;
    uint64_t end_ns = uv_hrtime() + LIMIT_DNS_ITERATION_NS;
    while (s->ready) {
        struct connection *c = s->ready;
        DL_DELETE2(s->ready, c, ready_prev, ready_next);
        c->is_ready = false;
        serve_query(c);
        if (uv_hrtime() >= end_ns) return;
    }
    (void)uv_idle_stop(work);
}

static void on_read(struct channel *ch, const char *data, size_t n)
{
    struct connection *c = ch->data;
    if (c->consumed) buf_consume(&c->input, c->consumed);
    c->consumed = 0;
    buf_add(&c->input, data, n);
    advance(c);
}

static void on_end(struct channel *ch, int err)
{
    struct connection *c = ch->data;
    c->has_ended = true;
    if (err) close_connection(c);
    advance(c);
}

static void on_written(struct channel *ch, int err)
{
    if (err) close_connection(ch->data);
    advance(ch->data);
}

static void on_channel_closed(struct channel *ch)
{
    struct connection *c = ch->data;
    buf_release(&c->input);
    free(c);
}

static void on_connection(struct listener *l)
{
    static const struct channel_handlers handlers = {
        .on_read = on_read, .on_end = on_end, .on_written = on_written, .on_closed = on_channel_closed
    };
    struct dns_server *s = l->data;
    struct connection *c = xcalloc(1, sizeof(*c));
    c->server = s;
    c->channel.data = c;
    c->served_ms = uv_now(s->loop);
    DL_APPEND(s->connections, c);
    stat_set(s->connections_stat, ++s->n_connections);
    if (channel_accept(&c->channel, l, &handlers) != 0) {
        close_connection(c);
        return;
    }

    if (s->n_connections > LIMIT_DNS_CONNECTIONS ||
        channel_descriptor(&c->channel) >= descriptors_budget(DESCRIPTOR_CLIENT)) {
        stat_add(s->evicted_stat, 1);
        close_connection(s->connections);
    }
    advance(c);
}

static void close_idle_connections(uv_timer_t *t)
{
    struct dns_server *s = t->data;
    while (s->connections && uv_now(s->loop) - s->connections->served_ms > LIMIT_DNS_IDLE_MS)
        close_connection(s->connections);
}

/* ---- opening and closing ---- */

static int open_at_port(struct dns_server *s, const char *ip, uint16_t port)
{
    s->listener.data = s;
    s->work = loop_idle_new(s->loop, s);
    s->sweep = loop_timer_new(s->loop, s);
    (void)uv_timer_start(s->sweep, close_idle_connections, SWEEP_MS, SWEEP_MS);

    struct datagram_config c = { .loop = s->loop,
                                 .max_bytes = LIMIT_DNS_UDP_BYTES,
                                 .budget_ns = LIMIT_DNS_ITERATION_NS,
                                 .respond = respond_by_udp,
                                 .arg = s };
    int err = listener_open(&s->listener, s->loop, ip, port, on_connection);
    return err ? err : datagram_open(&c, ip, s->listener.port, &s->udp);
}

int dns_server_open(uv_loop_t *loop, struct responder *r, struct stats *stats, const char *ip, uint16_t port,
                    struct dns_server **ret)
{
    /* A port that is free for TCP may be taken for UDP. */
    for (int attempt = 1;; attempt++) {
        struct dns_server *s = xcalloc(1, sizeof(*s));
        s->loop = loop;
        s->responder = r;
        s->connections_stat = stats_int(stats, "dns_connections");
        s->evicted_stat = stats_int(stats, "dns_evicted_connections");
        int err = open_at_port(s, ip, port);
        if (err)
            dns_server_close(s);
        else
            *ret = s;
        if (err != ERR_BUSY || port || attempt == PORT_ATTEMPTS) return err;
    }
}

uint16_t dns_server_port(const struct dns_server *s)
{
    return s->listener.port;
}

static void on_listener_closed(struct listener *l)
{
    free(l->data);
}

void dns_server_close(struct dns_server *s)
{
    while (s->connections) close_connection(s->connections);
    if (s->udp) datagram_close(s->udp);
    listener_close(&s->listener, on_listener_closed);
    loop_handle_free(s->work);
    loop_handle_free(s->sweep);
}
