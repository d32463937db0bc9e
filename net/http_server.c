#include "net/http_server.h"

#include "core/base/err.h"
#include "core/base/limits.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define UPDATES_NS 2000000

static uint64_t wait_ms(const struct http_server *s, enum http_wait wait)
{
    switch (wait) {
    case WAIT_IDLE:
    case WAIT_WRITE:
        return s->cfg.idle_ms;
    case WAIT_REQUEST:
        return s->cfg.request_ms;
    case WAIT_BARE:
        return s->cfg.bare_request_ms;
    case WAIT_LINGER:
    case WAIT_RESERVE:
        return LIMIT_HTTP_LINGER_MS;
    default:
        return UINT64_MAX;
    }
}

static uint64_t due(const struct http_server *s, const struct http_conn *c)
{
    uint64_t ms = wait_ms(s, c->wait);
    return ms > UINT64_MAX - c->wait_since ? UINT64_MAX : c->wait_since + ms;
}

static void on_timer(uv_timer_t *t);

static void arm(struct http_server *s, uint64_t at)
{
    uint64_t now = uv_now(s->loop);
    if (at >= s->timer_due || s->timer_deferred || s->closing) return;
    s->timer_due = at;
    uv_timer_start(&s->timer, on_timer, at > now ? at - now : 0, 0);
}

/* Handles time-outs that are due, and starts the timer for the next one. The loop may have been busy for long, so
 * input that arrived meanwhile is read first: no client is cut off for our delay. */
static void on_timer(uv_timer_t *t)
{
    struct http_server *s = t->data;
    uint64_t now = uv_now(s->loop);
    if (!s->timer_deferred) {
        s->timer_deferred = true;
        uv_timer_start(t, on_timer, 1, 0); /* by then the loop has polled */
        return;
    }
    s->timer_deferred = false;
    s->timer_due = UINT64_MAX;
    for (int k = WAIT_NONE + 1; k < WAIT_KINDS; k++) {
        while (s->waiting[k] && due(s, s->waiting[k]) <= now && !s->closing) conn_expired(s->waiting[k]);
        if (s->waiting[k]) arm(s, due(s, s->waiting[k]));
    }
}

void server_wait(struct http_conn *c, enum http_wait wait)
{
    struct http_server *s = c->server;
    if (c->wait != WAIT_NONE) DL_DELETE2(s->waiting[c->wait], c, wait_prev, wait_next);
    c->wait = wait;
    c->wait_since = uv_now(s->loop);
    if (wait == WAIT_NONE) return;
    DL_APPEND2(s->waiting[wait], c, wait_prev, wait_next);
    arm(s, due(s, c));
}

/* Updates connections that were deferred before this pass. Those deferred meanwhile wait for the next one, as do the
 * others once UPDATES_NS are over: large writes take long. */
static void on_idle(uv_idle_t *h)
{
    uint64_t until = uv_hrtime() + UPDATES_NS;
    struct http_server *s = h->data;
    unsigned n = s->n_deferred < LIMIT_HTTP_UPDATES_PER_PASS ? s->n_deferred : LIMIT_HTTP_UPDATES_PER_PASS;
    for (; n && s->deferred && uv_hrtime() < until; n--) {
        struct http_conn *c = s->deferred;
        server_undefer(s, c);
        c->yielded = false;
        conn_update(c);
    }
    if (!s->deferred) uv_idle_stop(h);
    s->n_accepted = 0;
    if (!s->accepts_later) return;
    s->accepts_later = false;
    conn_accept(s);
}

void server_defer(struct http_server *s, struct http_conn *c)
{
    if (c->is_deferred || c->ch.is_closing) return;
    c->is_deferred = true;
    s->n_deferred++;
    DL_APPEND2(s->deferred, c, deferred_prev, deferred_next);
    uv_idle_start(&s->idle, on_idle);
}

void server_undefer(struct http_server *s, struct http_conn *c)
{
    if (!c->is_deferred) return;
    c->is_deferred = false;
    s->n_deferred--;
    DL_DELETE2(s->deferred, c, deferred_prev, deferred_next);
}

struct request *server_request_new(struct http_server *s)
{
    struct request *r = s->spare;
    if (!r) return xcalloc(1, sizeof(*r));
    LL_DELETE(s->spare, r);
    s->n_spare--;
    return r;
}

void server_request_free(struct http_server *s, struct request *r)
{
    buf_release(&r->more_headers);
    buf_release(&r->held);
    buf_release(&r->held_body);
    if (s->n_spare == SPARE_REQUESTS || s->closing) {
        http_msg_release(&r->msg);
        free(r);
        return;
    }
    struct http_msg msg = r->msg;
    http_msg_reset(&msg);
    *r = (struct request){ .msg = msg };
    LL_PREPEND(s->spare, r);
    s->n_spare++;
}

void server_count(struct http_server *s, int status, uint64_t start_ns)
{
    assert(status >= 100 && status < 600);
    if (!s->cfg.stats) return;
    if (!s->stats[status]) {
        char name[40];
        snprintf(name, sizeof(name), "http_%d_responses", status);
        s->stats[status] = stats_timer(s->cfg.stats, name, "nanos");
    }
    stat_timer_add(s->stats[status], (int64_t)(uv_hrtime() - start_ns));
}

const char *server_date(struct http_server *s)
{
    uv_timeval64_t now = { 0 };
    struct tm tm;
    uv_gettimeofday(&now);
    if (now.tv_sec == s->date_sec) return s->date;
    time_t t = (time_t)now.tv_sec;
    strftime(s->date, sizeof(s->date), "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&t, &tm));
    s->date_sec = now.tv_sec;
    return s->date;
}

static void set_defaults(struct http_server_config *c)
{
    if (!c->max_body_bytes) c->max_body_bytes = LIMIT_HTTP_BODY_BYTES;
    if (!c->max_connections) c->max_connections = LIMIT_HTTP_CONNECTIONS;
    if (!c->idle_ms) c->idle_ms = LIMIT_HTTP_IDLE_MS;
    if (!c->request_ms) c->request_ms = LIMIT_HTTP_REQUEST_MS;
    if (!c->max_out_bytes) c->max_out_bytes = LIMIT_HTTP_OUT_BYTES;
    if (!c->buffers_per_turn) c->buffers_per_turn = 1;
}

/* Very many clients may come at once. After some of them the loop takes another turn: as long as a connection is not
 * accepted, no other one is reported. */
static void on_connection(struct listener *l)
{
    struct http_server *s = l->data;
    s->accepts_later = ++s->n_accepted > LIMIT_HTTP_UPDATES_PER_PASS;
    if (s->accepts_later)
        uv_idle_start(&s->idle, on_idle);
    else
        conn_accept(s);
}

int http_server_open(uv_loop_t *loop, const struct http_server_config *config, const char *ip, uint16_t port,
                     struct http_server **ret)
{
    assert(config->on_request);
    struct http_server *s = xcalloc(1, sizeof(*s));
    s->loop = loop;
    s->cfg = *config;
    set_defaults(&s->cfg);
    s->timer_due = UINT64_MAX;
    s->date_sec = -1;
    uv_timer_init(loop, &s->timer);
    uv_idle_init(loop, &s->idle);
    s->listener.data = s->timer.data = s->idle.data = s;
    s->n_handles = 3;

    int err = listener_open(&s->listener, loop, ip, port, on_connection);
    if (err)
        http_server_close(s, NULL, NULL);
    else
        *ret = s;
    return err;
}

uint16_t http_server_port(const struct http_server *s)
{
    return s->listener.port;
}

void server_handle_closed(struct http_server *s)
{
    assert(s->n_handles > 0);
    if (--s->n_handles) return;
    struct request *r, *next;
    LL_FOREACH_SAFE(s->spare, r, next)
    {
        http_msg_release(&r->msg);
        free(r);
    }
    assert(!s->conns);
    void (*cb)(void *) = s->close_cb;
    void *arg = s->close_arg;
    free(s);
    if (cb) cb(arg);
}

static void on_listener_closed(struct listener *l)
{
    server_handle_closed(l->data);
}

static void on_handle_closed(uv_handle_t *h)
{
    server_handle_closed(h->data);
}

void http_server_drop(struct http_server *s, bool (*selects)(uint64_t tag, void *arg), void *arg)
{
    /* A closed connection stays in the list until a later iteration of the loop. */
    for (struct http_conn *c = s->conns; c; c = c->next) {
        const struct request *r = c->requests;
        while (r && !(r->pub.tag && selects(r->pub.tag, arg))) r = r->next;
        if (r) conn_close(c);
    }
}

void http_server_close(struct http_server *s, void (*cb)(void *arg), void *arg)
{
    struct http_conn *c, *next;
    assert(!s->closing);
    s->closing = true;
    s->close_cb = cb;
    s->close_arg = arg;
    /* Send answers that were given in this pass of the loop, as far as the sockets accept them now. */
    DL_FOREACH_SAFE(s->conns, c, next)
    {
        c->corked = 0;
        conn_flush(c);
        conn_close(c);
    }
    listener_close(&s->listener, on_listener_closed);
    uv_close((uv_handle_t *)&s->timer, on_handle_closed);
    uv_close((uv_handle_t *)&s->idle, on_handle_closed);
}
