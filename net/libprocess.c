#include "net/handles.h"
#include "net/libprocess_impl.h"

#include "core/base/err.h"
#include "core/base/limits.h"

#include <assert.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

/* Numbers the processes with one prefix. */
struct lp_counter {
    char prefix[UPID_ID_MAX + 1];
    uint64_t n;
    UT_hash_handle hh;
};

void lp_count(struct stat *st)
{
    if (st) stat_add(st, 1);
}

/* ---- processes ---- */

struct lp_process *lp_find(struct libprocess *lp, const char *id)
{
    struct lp_process *p;
    HASH_FIND_STR(lp->processes, id, p);
    return p;
}

int lp_spawn(struct libprocess *lp, const char *id, const struct lp_handlers *h, struct lp_process **ret)
{
    assert(h->on_message && !lp->closing);
    size_t n = strlen(id);
    if (!n || n > UPID_ID_MAX) return ERR_INVALID;
    if (lp_find(lp, id)) return ERR_EXISTS;
    struct lp_process *p = xcalloc(1, sizeof(*p));
    p->lp = lp;
    p->self.ip = lp->ip;
    p->self.port = lp->port;
    memcpy(p->self.id, id, n + 1);
    upid_text(&p->self, p->self_text);
    p->handlers = *h;
    p->serial = lp->next_serial++;
    HASH_ADD_STR(lp->processes, self.id, p);
    *ret = p;
    return 0;
}

int lp_spawn_numbered(struct libprocess *lp, const char *prefix, const struct lp_handlers *h, struct lp_process **ret)
{
    char id[UPID_ID_MAX + 32];
    struct lp_counter *c;
    if (strlen(prefix) > UPID_ID_MAX - 24) return ERR_INVALID;
    HASH_FIND_STR(lp->counters, prefix, c);
    if (!c) {
        c = xcalloc(1, sizeof(*c));
        memcpy(c->prefix, prefix, strlen(prefix) + 1);
        HASH_ADD_STR(lp->counters, prefix, c);
    }
    snprintf(id, sizeof(id), "%s(%llu)", prefix, (unsigned long long)++c->n);
    return lp_spawn(lp, id, h, ret);
}

void lp_terminate(struct lp_process *p)
{
    struct libprocess *lp = p->lp;
    struct lp_link *l, *next;
    if (lp->closing) return;
    assert(lp_find(lp, p->self.id) == p);
    HASH_DEL(lp->processes, p);
    while (p->links) link_drop(p->links);
    DL_FOREACH_SAFE(lp->local_links, l, next)
    {
        if (strcmp(l->to.id, p->self.id) != 0) continue;
        lp_local_exit(l->process, &l->to);
        link_drop(l);
    }
    /* This may be a handler of p, so its memory is freed later, by the pump. */
    p->next_dead = lp->dead;
    lp->dead = p;
    lp_kick(lp);
}

const struct upid *lp_self(const struct lp_process *p)
{
    return &p->self;
}

/* ---- sending and linking ---- */

static bool is_ours(const struct libprocess *lp, const struct upid *u)
{
    return u->ip == lp->ip && u->port == lp->port;
}

int lp_send(struct lp_process *p, const struct upid *to, const char *name, const void *body, size_t n)
{
    struct libprocess *lp = p->lp;
    struct lp_peer *peer;
    if (n > LIMIT_LIBPROCESS_BODY_BYTES) return ERR_TOO_BIG;
    if (lp->closing || !to->ip || !to->port || !lp_id_sendable(to->id)) return 0;
    lp_count(lp->sent);
    if (is_ours(lp, to)) return lp_local_send(p, to, name, body, n);
    int rv = peer_get(lp, to->ip, to->port, &peer);
    if (rv || peer->failing) return rv;
    if (peer_waiting(peer) + n > lp->cfg.max_out_bytes) {
        peer->failing = true;
        peer_touch(peer);
        return ERR_FULL;
    }
    lp_encode(&peer->out, p->self_text, to, name, body, n, p->handlers.no_answers);
    peer_touch(peer);
    return 0;
}

static bool is_linked(const struct lp_process *p, const struct upid *to)
{
    const struct lp_link *l;
    DL_FOREACH2(p->links, l, p_next) if (upid_eq(&l->to, to)) return true;
    return false;
}

static void link_add(struct lp_process *p, struct lp_peer *peer, const struct upid *to)
{
    if (is_linked(p, to)) return;
    struct lp_link *l = xcalloc(1, sizeof(*l));
    struct lp_link **list = peer ? &peer->links : &p->lp->local_links;
    l->process = p;
    l->peer = peer;
    l->to = *to;
    DL_APPEND(*list, l);
    DL_APPEND2(p->links, l, p_prev, p_next);
}

static void link_to(struct lp_process *p, const struct upid *to, bool reconnect)
{
    struct libprocess *lp = p->lp;
    struct lp_peer *peer;
    if (lp->closing) return;
    if (is_ours(lp, to)) {
        if (lp_find(lp, to->id))
            link_add(p, NULL, to);
        else
            lp_local_exit(p, to);
        return;
    }
    unsigned before = HASH_COUNT(lp->peers);
    if (!to->ip || !to->port || peer_get(lp, to->ip, to->port, &peer)) {
        lp_local_exit(p, to);
        return;
    }
    if (reconnect && HASH_COUNT(lp->peers) == before) peer_reconnect(peer);
    link_add(p, peer, to);
}

void lp_link(struct lp_process *p, const struct upid *peer)
{
    link_to(p, peer, false);
}

void lp_relink(struct lp_process *p, const struct upid *peer)
{
    link_to(p, peer, true);
}

/* ---- the pump ---- */

static void free_dead(struct libprocess *lp)
{
    while (lp->dead) {
        struct lp_process *p = lp->dead;
        lp->dead = p->next_dead;
        free(p);
    }
}

/* Does the work that is queued now. What is queued meanwhile waits for the next pass, so that the loop can poll. */
static void on_pump(uv_idle_t *h)
{
    struct libprocess *lp = h->data;
    free_dead(lp);
    for (unsigned n = lp->n_dirty; n && lp->dirty && !lp->closing; n--) peer_pump(lp->dirty);
    lp_local_deliver(lp);
    if (!lp->dirty && !lp->local && !lp->dead) uv_idle_stop(h);
}

void lp_kick(struct libprocess *lp)
{
    if (!lp->closing) uv_idle_start(lp->pump, on_pump);
}

/* ---- start and end ---- */

/* The address in the ids of our processes. Resolving the host name may block; the loop has no other work yet. */
static int own_ip(const struct libprocess_config *c, uint32_t *ret)
{
    char host[256] = "";
    struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_STREAM }, *ai = NULL;
    uint32_t ip;
    if (uv_inet_pton(AF_INET, c->advertise_ip ? c->advertise_ip : c->ip, &ip)) return ERR_INVALID;
    if (!ip) {
        size_t n = sizeof(host);
        if (!uv_os_gethostname(host, &n) && !getaddrinfo(host, NULL, &hints, &ai))
            ip = ((const struct sockaddr_in *)ai->ai_addr)->sin_addr.s_addr;
        if (ai) freeaddrinfo(ai);
        if (!ip) ip = htonl(INADDR_LOOPBACK);
    }
    *ret = ip;
    return 0;
}

static void make_stats(struct libprocess *lp)
{
    struct stats *s = lp->cfg.stats;
    if (!s) return;
    lp->sent = stats_int(s, "libprocess_messages_sent");
    lp->received = stats_int(s, "libprocess_messages_received");
    lp->unknown = stats_int(s, "libprocess_messages_unknown_receiver");
    lp->dropped = stats_int(s, "libprocess_queues_dropped");
    lp->exits = stats_int(s, "libprocess_exits");
}

int libprocess_new(const struct libprocess_config *c, struct libprocess **ret)
{
    uint32_t ip, bind_ip;
    int rv = own_ip(c, &ip);
    if (rv || uv_inet_pton(AF_INET, c->ip, &bind_ip)) return ERR_INVALID;
    struct libprocess *lp = xcalloc(1, sizeof(*lp));
    lp->cfg = *c;
    lp->loop = c->loop;
    if (!lp->cfg.connect_timeout_ms) lp->cfg.connect_timeout_ms = LIMIT_LIBPROCESS_CONNECT_MS;
    if (!lp->cfg.max_body_bytes) lp->cfg.max_body_bytes = LIMIT_LIBPROCESS_BODY_BYTES;
    if (!lp->cfg.max_out_bytes) lp->cfg.max_out_bytes = LIMIT_LIBPROCESS_OUT_BYTES;
    rv = lp_receive_start(lp);
    if (rv) {
        free(lp);
        return rv;
    }
    lp->cfg.ip = lp->cfg.advertise_ip = NULL; /* the caller's memory */
    lp->ip = ip;
    lp->port = c->advertise_port ? c->advertise_port : http_server_port(lp->server);
    lp->next_serial = 1;
    make_stats(lp);
    lp->pump = loop_idle_new(lp->loop, lp);
    *ret = lp;
    return 0;
}

uint16_t libprocess_port(const struct libprocess *lp)
{
    return http_server_port(lp->server);
}

static void free_processes(struct libprocess *lp)
{
    struct lp_process *p = lp->processes, *next;
    struct lp_counter *c = lp->counters, *next_c;
    HASH_CLEAR(hh, lp->processes);
    HASH_CLEAR(hh, lp->counters);
    for (; p; p = next) {
        next = p->hh.next;
        while (p->links) link_drop(p->links);
        free(p);
    }
    for (; c; c = next_c) {
        next_c = c->hh.next;
        free(c);
    }
    free_dead(lp);
}

static void on_server_closed(void *libprocess)
{
    struct libprocess *lp = libprocess;
    assert(lp->closing && !lp->peers && !lp->conns);
    free_processes(lp);
    lp_local_drop_all(lp);
    void (*cb)(void *) = lp->close_cb;
    void *arg = lp->close_arg;
    free(lp);
    if (cb) cb(arg);
}

void libprocess_close(struct libprocess *lp, void (*cb)(void *arg), void *arg)
{
    struct lp_peer *p, *next;
    assert(!lp->closing);
    lp->closing = true;
    lp->close_cb = cb;
    lp->close_arg = arg;
    HASH_ITER(hh, lp->peers, p, next) peer_end(p);
    while (lp->conns) conn_end(lp->conns);
    http_server_close(lp->server, on_server_closed, lp);
    loop_handle_free(lp->pump);
}
