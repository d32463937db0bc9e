#include "net/handles.h"
#include "net/libprocess_impl.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "net/addr.h"
#include "net/tls.h"

#include <stdlib.h>

enum { KEEP_OUT_BYTES = 1 << 20 };

static void on_channel_closed(struct channel *ch)
{
    free(ch->data);
}

void conn_end(struct lp_conn *c)
{
    if (c->ch.is_closing) return;
    c->peer = NULL;
    DL_DELETE(c->lp->conns, c);
    channel_close(&c->ch);
    loop_handle_free(c->timer);
}

/* Gives up the connection and its peer. cause: for the log line. */
static void conn_failed(struct lp_conn *c, const char *cause)
{
    struct lp_peer *p = c->peer;
    char text[ADDR_TEXT_MAX];
    conn_end(c);
    if (!p) return;
    /* A peer that cannot be reached is tried again with every message. */
    logline(c->connected ? LOG_INFO : LOG_DEBUG, c->connected ? "libprocess-disconnected" : "libprocess-unreachable",
            "peer=%s error=%s", addr_text(&p->addr, text), log_value(str_c(cause)).text);
    peer_end(p);
}

static void on_timer(uv_timer_t *t)
{
    conn_failed(t->data, "ETIMEDOUT");
}

/* Answers are ignored, but must be read: otherwise they fill the buffers until the peer stops reading from us. */
static void on_read(struct channel *ch, const char *data, size_t n)
{
    (void)ch;
    (void)data;
    (void)n;
}

static void on_end(struct channel *ch, int err)
{
    conn_failed(ch->data, err ? ch->error : "closed");
}

/* Sends what waits for the peer, unless a write is under way: on_written continues. */
static void conn_write(struct lp_conn *c)
{
    struct lp_peer *p = c->peer;
    if (!p || !c->connected || c->ch.is_writing) return;
    size_t n = p->out.len;
    if (channel_write(&c->ch, &p->out, NULL))
        conn_failed(c, c->ch.error);
    else if (p->out.cap > KEEP_OUT_BYTES)
        buf_release(&p->out);
    else if (c->ch.is_writing) /* the channel has taken the buffer, and as much may gather meanwhile */
        (void)buf_reserve(&p->out, n < KEEP_OUT_BYTES ? n : KEEP_OUT_BYTES);
}

static void on_written(struct channel *ch, int err)
{
    if (err)
        conn_failed(ch->data, ch->error);
    else
        conn_write(ch->data);
}

static void connect_peer(struct lp_peer *p, struct tls *tls);

static void on_connected(struct channel *ch, int err)
{
    struct lp_conn *c = ch->data;
    struct lp_peer *p = c->peer;
    uv_timer_stop(c->timer);
    /* As in Mesos, every failed handshake leads to a downgrade, even one that failed over a certificate. */
    if (p && err && ch->is_encrypted && tls_allows_plain(ch->tls)) {
        conn_end(c);
        connect_peer(p, NULL);
        return;
    }
    if (err) {
        conn_failed(c, ch->error);
        return;
    }
    c->connected = true;
    channel_read(ch, true);
    conn_write(c);
}

static const struct channel_handlers handlers = {
    .on_connected = on_connected,
    .on_read = on_read,
    .on_end = on_end,
    .on_written = on_written,
    .on_closed = on_channel_closed,
};

static struct lp_conn *conn_open(struct lp_peer *p, struct tls *tls)
{
    struct libprocess *lp = p->lp;
    struct lp_conn *c = xcalloc(1, sizeof(*c));
    c->timer = loop_timer_new(lp->loop, c);
    c->ch.data = c;
    c->ch.tls = tls;
    c->lp = lp;
    c->peer = p;
    DL_APPEND(lp->conns, c);
    if (channel_connect(&c->ch, lp->loop, &p->addr, &handlers)) {
        conn_end(c);
        return NULL;
    }
    uv_timer_start(c->timer, on_timer, lp->cfg.connect_timeout_ms, 0);
    return c;
}

static void connect_peer(struct lp_peer *p, struct tls *tls)
{
    p->conn = conn_open(p, tls);
    if (p->conn) return;
    p->failing = true;
    peer_touch(p);
}

/* The connection may complete the write under way, and then waits for the peer to close its side. */
static void conn_retire(struct lp_conn *c)
{
    c->peer = NULL;
    if (!c->connected || !c->ch.is_writing) {
        conn_end(c);
        return;
    }
    channel_end(&c->ch);
    uv_timer_start(c->timer, on_timer, c->lp->cfg.connect_timeout_ms, 0);
}

void libprocess_name_peer(struct libprocess *lp, const struct sockaddr_in *address, const char *host)
{
    struct in_addr literal;
    if (lp->cfg.tls && uv_inet_pton(AF_INET, host, &literal) != 0) tls_name_server(lp->cfg.tls, address, str_c(host));
}

static uint64_t peer_key(uint32_t ip, uint16_t port)
{
    return (uint64_t)ip << 16 | port;
}

int peer_get(struct libprocess *lp, uint32_t ip, uint16_t port, struct lp_peer **ret)
{
    uint64_t key = peer_key(ip, port);
    struct lp_peer *p;
    HASH_FIND(hh, lp->peers, &key, sizeof(key), p);
    if (!p) {
        if (HASH_COUNT(lp->peers) >= LIMIT_LIBPROCESS_PEERS) return ERR_FULL;
        p = xcalloc(1, sizeof(*p));
        p->lp = lp;
        p->key = key;
        *(struct sockaddr_in *)&p->addr =
            (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = ip };
        HASH_ADD(hh, lp->peers, key, sizeof(p->key), p);
        connect_peer(p, lp->cfg.tls);
    }
    *ret = p;
    return 0;
}

size_t peer_waiting(const struct lp_peer *p)
{
    return p->out.len + (p->conn ? channel_waiting(&p->conn->ch) : 0);
}

size_t lp_unsent_bytes(const struct lp_process *p, const struct upid *to)
{
    uint64_t key = peer_key(to->ip, to->port);
    struct lp_peer *peer;
    HASH_FIND(hh, p->lp->peers, &key, sizeof(key), peer);
    return peer ? peer_waiting(peer) : 0;
}

void peer_touch(struct lp_peer *p)
{
    if (p->is_dirty) return;
    p->is_dirty = true;
    DL_APPEND(p->lp->dirty, p);
    p->lp->n_dirty++;
    lp_kick(p->lp);
}

static void peer_untouch(struct lp_peer *p)
{
    if (!p->is_dirty) return;
    p->is_dirty = false;
    DL_DELETE(p->lp->dirty, p);
    p->lp->n_dirty--;
}

void peer_pump(struct lp_peer *p)
{
    peer_untouch(p);
    if (p->failing)
        peer_end(p);
    else
        conn_write(p->conn);
}

/* Frees a link that is only in the list of its process. */
static void link_free(struct lp_link *l)
{
    DL_DELETE2(l->process->links, l, p_prev, p_next);
    free(l);
}

void link_drop(struct lp_link *l)
{
    struct lp_link **list = l->peer ? &l->peer->links : &l->process->lp->local_links;
    DL_DELETE(*list, l);
    link_free(l);
}

/* The peer leaves the table first, since a process may link to the same address again in on_exited. */
void peer_end(struct lp_peer *p)
{
    struct libprocess *lp = p->lp;
    peer_untouch(p);
    HASH_DEL(lp->peers, p);
    if (p->conn) conn_end(p->conn);
    if (p->out.len) lp_count(lp->dropped);
    buf_release(&p->out);
    struct lp_link *l;
    while ((l = p->links)) {
        struct lp_process *process = l->process;
        struct upid to = l->to;
        DL_DELETE(p->links, l);
        link_free(l);
        lp_count(lp->exits);
        if (!lp->closing && process->handlers.on_exited)
            process->handlers.on_exited(process, &to, process->handlers.arg);
    }
    free(p);
}

void peer_reconnect(struct lp_peer *p)
{
    if (p->failing) return;
    conn_retire(p->conn);
    connect_peer(p, p->lp->cfg.tls);
}
