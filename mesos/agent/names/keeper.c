#include "mesos/agent/names/keeper.h"

#include "net/addr.h"
#include "net/channel.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#define LOOPBACK "127.0.0.1"

enum {
    QUERY_BYTES = 1232,
    MAX_CONNECTIONS = 128, /* a further one replaces the one that was served longest ago */
    PORT_ATTEMPTS = 16,
    TICK_MS = 250,
    REFRESH_AGE_MS = 30000,
};

/* It serves one query at a time, and is freed when it is closed and has no lookup. */
struct connection {
    struct channel channel;
    struct keeper *keeper; /* invalid once the channel is closing */
    struct buf input;
    bool has_lookup, is_advancing, is_closed;
    struct connection *prev, *next;
};

struct datagram_client {
    struct keeper *keeper;
    struct sockaddr_in address;
};

struct keeper {
    struct lookups lookups;
    struct sockaddr_storage address;
    uv_udp_t udp;
    char datagram[QUERY_BYTES];
    struct listener listener;
    struct connection *connections;
    uint32_t n_connections;
    uv_timer_t tick;
    unsigned open_handles; /* the keeper is freed with the last */
};

/* ---------------- UDP ---------------- */

static void respond_by_udp(struct str response, void *arg)
{
    struct datagram_client *client = arg;
    uv_buf_t bytes = uv_buf_init((char *)response.p, response.n);
    (void)uv_udp_try_send(&client->keeper->udp, &bytes, 1, (struct sockaddr *)&client->address);
    free(client);
}

static void lend_buffer(uv_handle_t *udp, size_t suggested, uv_buf_t *ret)
{
    struct keeper *k = udp->data;
    (void)suggested;
    *ret = uv_buf_init(k->datagram, sizeof(k->datagram));
}

static void on_datagram(uv_udp_t *udp, ssize_t n, const uv_buf_t *bytes, const struct sockaddr *from, unsigned flags)
{
    struct dns_query query = { .message = { bytes->base, (uint32_t)n }, .transport = DNS_UDP };
    if (n <= 0 || flags & UV_UDP_PARTIAL || !dns_is_query(query.message)) return;

    struct datagram_client *client = xmalloc(sizeof(*client));
    client->keeper = udp->data;
    memcpy(&client->address, from, sizeof(client->address));
    lookup_start(&client->keeper->lookups, &query, respond_by_udp, client);
}

/* ---------------- TCP ---------------- */

static void close_connection(struct connection *c)
{
    if (c->channel.is_closing) return;
    DL_DELETE(c->keeper->connections, c);
    c->keeper->n_connections--;
    channel_close(&c->channel);
}

static void on_channel_closed(struct channel *ch)
{
    struct connection *c = ch->data;
    c->is_closed = true;
    buf_release(&c->input);
    if (!c->has_lookup) free(c);
}

static void respond_by_tcp(struct str response, void *arg);

static bool is_idle(const struct connection *c)
{
    return !c->has_lookup && !c->channel.is_writing && !c->channel.is_closing;
}

/* Starts the next query that has arrived. Reads only while there is none. */
static void advance(struct connection *c)
{
    /* A lookup that responds immediately returns to the loop below. */
    if (c->is_advancing) return;
    c->is_advancing = true;

    while (is_idle(c)) {
        struct dns_query query = { .message = dns_first_framed(&c->input), .transport = DNS_TCP };
        if (!query.message.p) break;
        if (query.message.n > QUERY_BYTES || !dns_is_query(query.message)) {
            close_connection(c);
            break;
        }

        DL_DELETE(c->keeper->connections, c);
        DL_APPEND(c->keeper->connections, c);
        c->has_lookup = true;
        lookup_start(&c->keeper->lookups, &query, respond_by_tcp, c);
        buf_consume(&c->input, DNS_FRAME_BYTES + query.message.n);
    }

    c->is_advancing = false;
    if (!c->channel.is_closing) channel_read(&c->channel, is_idle(c));
}

static void respond_by_tcp(struct str response, void *arg)
{
    struct connection *c = arg;
    c->has_lookup = false;
    if (c->channel.is_closing) {
        if (c->is_closed) free(c);
        return;
    }

    struct buf out = { 0 };
    dns_write_framed(&out, response);
    if (channel_write(&c->channel, &out, NULL) != 0) close_connection(c);
    buf_release(&out);
    advance(c);
}

static void on_read(struct channel *ch, const char *data, size_t n)
{
    struct connection *c = ch->data;
    buf_add(&c->input, data, n);
    advance(c);
}

static void on_end(struct channel *ch, int err)
{
    (void)err;
    close_connection(ch->data);
}

static void on_written(struct channel *ch, int err)
{
    if (err) close_connection(ch->data);
    advance(ch->data);
}

static void on_connection(struct listener *l)
{
    static const struct channel_handlers handlers = {
        .on_read = on_read, .on_end = on_end, .on_written = on_written, .on_closed = on_channel_closed
    };
    struct keeper *k = l->data;
    if (k->n_connections == MAX_CONNECTIONS) close_connection(k->connections);

    struct connection *c = xmalloc(sizeof(*c));
    *c = (struct connection){ .channel.data = c, .keeper = k };
    DL_APPEND(k->connections, c);
    k->n_connections++;
    if (channel_accept(&c->channel, l, &handlers) != 0) close_connection(c);
    advance(c);
}

/* ---------------- the keeper ---------------- */

/* Names are checked again without a client, because a task may have looked up its database only once, days ago. */
static void refresh_one_name(uv_timer_t *tick)
{
    struct keeper *k = tick->data;
    struct dns_query query;
    job_addresses_refresh(&k->lookups.addresses);
    if (last_answers_take_oldest(&k->lookups.answers, uv_now(tick->loop), REFRESH_AGE_MS, &query))
        lookup_start(&k->lookups, &query, NULL, NULL);
}

static bool listen_at(struct keeper *k, uint16_t port)
{
    uv_loop_t *loop = k->lookups.loop;
    k->udp.data = k->tick.data = k->listener.data = k;
    k->open_handles = 3;
    (void)uv_udp_init(loop, &k->udp);
    (void)uv_timer_init(loop, &k->tick);
    (void)uv_timer_start(&k->tick, refresh_one_name, TICK_MS, TICK_MS);
    if (listener_open(&k->listener, loop, LOOPBACK, port, on_connection) != 0) return false;

    (void)addr_parse(LOOPBACK, k->listener.port, &k->address);
    if (uv_udp_bind(&k->udp, (struct sockaddr *)&k->address, 0) != 0) return false;
    return uv_udp_recv_start(&k->udp, lend_buffer, on_datagram) == 0;
}

struct keeper *keeper_open(uv_loop_t *loop, const struct keeper_config *c)
{
    assert(c->n_servers >= 1 && c->n_servers <= LOOKUP_SERVERS);

    /* Several ports are tried, because one that is free for TCP may be taken for UDP. */
    for (int attempts = c->port ? 1 : PORT_ATTEMPTS; attempts > 0; attempts--) {
        struct keeper *k = xcalloc(1, sizeof(*k));
        k->lookups = (struct lookups){ .loop = loop,
                                       .n_servers = c->n_servers,
                                       .addresses.path = c->addresses_file,
                                       .serves_containers = c->serves_containers };
        memcpy(k->lookups.servers, c->servers, c->n_servers * sizeof(*c->servers));
        job_addresses_refresh(&k->lookups.addresses);
        if (listen_at(k, c->port)) return k;
        keeper_close(k);
    }
    return NULL;
}

const struct job_addresses *keeper_job_addresses(struct keeper *k)
{
    job_addresses_refresh(&k->lookups.addresses);
    return &k->lookups.addresses;
}

const struct sockaddr_storage *keeper_address(const struct keeper *k)
{
    return &k->address;
}

static void release_handle(struct keeper *k)
{
    if (--k->open_handles == 0) free(k);
}

static void on_handle_closed(uv_handle_t *handle)
{
    release_handle(handle->data);
}

static void on_listener_closed(struct listener *l)
{
    release_handle(l->data);
}

void keeper_close(struct keeper *k)
{
    while (k->connections) close_connection(k->connections);
    lookups_release(&k->lookups);
    listener_close(&k->listener, on_listener_closed);
    uv_close((uv_handle_t *)&k->udp, on_handle_closed);
    uv_close((uv_handle_t *)&k->tick, on_handle_closed);
}
