/* Admission of new connections. One that is above a limit gets a place in a small reserve, for a short time and one
 * request, so that a health check succeeds however many connections others hold. */
#include "net/http_server.h"

#include "core/base/limits.h"
#include "net/descriptors.h"

/* With a low file limit, the reserves of three ports must fit between the budgets of clients and peers. */
enum { DESCRIPTORS_PER_PLACE = 32 };

static bool is_within_budget(const struct http_conn *c, enum descriptor_use use)
{
    return channel_descriptor(&c->ch) < descriptors_budget(use);
}

/* Closes the connection that has waited longest for a request, unless it was used just now. */
static bool evict_idle_connection(struct http_server *s)
{
    struct http_conn *c = s->waiting[WAIT_IDLE];
    if (!c || uv_now(s->loop) - c->wait_since < LIMIT_HTTP_SPARED_MS) return false;
    conn_close(c);
    return true;
}

/* Charges the connection to its address. Returns as http_host_refuses_connection(). */
static int charge_connection(struct http_conn *c)
{
    struct http_server *s = c->server;
    int status = 0;
    if (s->cfg.hosts) {
        c->host = http_host_join(s->cfg.hosts, addr_ip(&c->ch.peer));
        status = http_host_refuses_connection(s->cfg.hosts, c->host);
        if (status && status != 503) return status;
    }

    bool is_full = status || s->n_conns > s->cfg.max_connections ||
                   !is_within_budget(c, s->cfg.as_libprocess ? DESCRIPTOR_PEER : DESCRIPTOR_CLIENT);
    if (!is_full) return 0;

    /* A full server admits a connection only in the place of an idle one. */
    if (!evict_idle_connection(s)) return 503;
    return is_within_budget(c, DESCRIPTOR_OVERFLOW) ? 0 : 503;
}

/* A full reserve drops its oldest connection, preferably one of an address that is above its share. */
static void make_place_in_reserve(const struct http_conn *c)
{
    struct http_conn *oldest = c->server->waiting[WAIT_RESERVE], *victim = NULL;
    uint32_t n = 0;
    for (struct http_conn *other = oldest; other; other = other->wait_next) {
        if (!victim && other->rejection == 429) victim = other;
        n++;
    }
    if (n < LIMIT_HTTP_REFUSED_CONNECTIONS && n < descriptors_budget(DESCRIPTOR_OWN) / DESCRIPTORS_PER_PLACE) return;
    if (oldest) conn_expired(victim ? victim : oldest);
}

/* Without a reserve, a client is told the status unless that needs a handshake or too many are being told. */
static bool can_send_rejection(const struct http_conn *c)
{
    const struct http_server *s = c->server;
    return !s->cfg.tls && s->n_conns <= (uint64_t)s->cfg.max_connections + LIMIT_HTTP_REFUSED_CONNECTIONS &&
           is_within_budget(c, DESCRIPTOR_OVERFLOW);
}

void conn_accept(struct http_server *s)
{
    struct http_conn *c = conn_open(s);
    if (!c) return;

    int status = charge_connection(c);
    if (status && s->cfg.is_health_check) {
        make_place_in_reserve(c);
        c->rejection = status < 0 ? 429 : status;
    } else if (status > 0 && can_send_rejection(c)) {
        conn_refuse(c, status, NULL);
    } else if (status) {
        conn_close(c);
    }
    conn_update(c);
}
