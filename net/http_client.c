#include "net/http_client.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "net/addr.h"
#include "net/channel.h"
#include "net/handles.h"
#include "net/http_parser.h"
#include "net/tls.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/un.h>
#include <utlist.h>

/* A connection serves a call, or is kept for the next one, or is closing. */
struct client_conn {
    struct channel ch;
    uv_timer_t *timer; /* ends the call, or a kept connection */
    struct http_client *client;
    struct client_conn *prev, *next;           /* in http_client.conns, until it is closing */
    struct client_conn *kept_prev, *kept_next; /* in http_client.kept */
    struct http_call *call;
    uint64_t deadline; /* of the call, in loop time */
    struct http_parser parser;
    struct http_msg msg;
    bool used_before, is_kept, got_bytes, is_streaming;
};

struct http_client {
    uv_loop_t *loop;
    struct client_conn *conns, *kept;
    unsigned n_kept;
    bool closing;
    uv_idle_t closer; /* never started; it defers the callback of http_client_close() */
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* ---- lifetimes ---- */

static void on_channel_closed(struct channel *ch)
{
    struct client_conn *c = ch->data;
    http_msg_release(&c->msg);
    free(c);
}

static void unkeep(struct client_conn *c)
{
    if (!c->is_kept) return;
    c->is_kept = false;
    DL_DELETE2(c->client->kept, c, kept_prev, kept_next);
    c->client->n_kept--;
}

static void conn_end(struct client_conn *c)
{
    if (c->ch.is_closing) return;
    unkeep(c);
    DL_DELETE(c->client->conns, c);
    channel_close(&c->ch);
    loop_handle_free(c->timer);
}

/* Tells the caller, who may free the call. */
static void finish_call(struct http_call *call, int err)
{
    call->impl = NULL;
    call->cb(call, err);
}

static bool can_repeat(const struct http_call *call)
{
    static const char *const safe[] = { "GET", "HEAD", "PUT", "DELETE", "OPTIONS" };
    for (unsigned i = 0; i < sizeof(safe) / sizeof(*safe); i++)
        if (!strcmp(call->method, safe[i])) return true;
    return false;
}

static int call_over_new_conn(struct http_client *hc, const struct sockaddr_storage *addr, struct http_call *call,
                              uint64_t deadline);

/* If the server closed a kept connection just when it was used again, the call is repeated over a new one. */
static void conn_failed(struct client_conn *c, int err)
{
    struct http_call *call = c->call;
    bool repeat = c->used_before && !c->got_bytes && err == ERR_CLOSED;
    if (c->ch.is_closing) return;
    c->call = NULL;
    conn_end(c);
    if (!call) return;
    if (repeat) err = call_over_new_conn(c->client, &c->ch.peer, call, c->deadline);
    if (!repeat || err) finish_call(call, err);
}

static void on_timer(uv_timer_t *t)
{
    conn_failed(t->data, ERR_TIMEOUT);
}

/* ---- the answer ---- */

static unsigned kept_for(const struct http_client *hc, const struct sockaddr_storage *addr)
{
    const struct client_conn *c;
    unsigned n = 0;
    DL_FOREACH2(hc->kept, c, kept_next)
    n += !memcmp(&c->ch.peer, addr, sizeof(*addr));
    return n;
}

static void conn_keep(struct client_conn *c)
{
    struct http_client *hc = c->client;
    if (kept_for(hc, &c->ch.peer) >= LIMIT_HTTP_CLIENT_KEPT || hc->n_kept >= LIMIT_HTTP_CLIENT_KEPT_ALL) {
        conn_end(c);
        return;
    }
    c->is_kept = true;
    DL_PREPEND2(hc->kept, c, kept_prev, kept_next);
    hc->n_kept++;
    uv_timer_start(c->timer, on_timer, LIMIT_HTTP_CLIENT_KEPT_MS, 0);
}

/* The next call may expect a server of another name. */
static bool can_keep(const struct client_conn *c)
{
    return c->msg.keep_alive && !c->ch.is_writing && !c->ch.host && !c->is_streaming && !c->call->has_own_connection;
}

/* all_used: nothing followed the answer. */
static void conn_done(struct client_conn *c, bool all_used)
{
    struct http_call *call = c->call;
    struct http_msg *m = &c->msg;
    bool keep = all_used && can_keep(c);
    call->status = m->status;
    call->ret_headers = m->headers;
    call->n_ret_headers = m->n_headers;
    call->ret_body = buf_view(&m->body);
    if (call->take_body) {
        *call->take_body = m->body;
        m->body = (struct buf){ 0 };
    }
    c->call = NULL;
    uv_timer_stop(c->timer);
    finish_call(call, 0);
    if (c->ch.is_closing) return;
    if (keep)
        conn_keep(c);
    else
        conn_end(c);
}

static void begin_answer(struct client_conn *c)
{
    http_parser_begin(&c->parser, &c->msg, !strcmp(c->call->method, "HEAD"));
}

/* Passes what has arrived of a streamed body to the caller. */
static void pass_data(struct client_conn *c)
{
    struct http_call *call = c->call;
    if (!call->on_data || !c->parser.headers_done || c->msg.status != 200) return;
    if (!c->is_streaming) {
        c->is_streaming = true;
        uv_timer_stop(c->timer);
        call->on_data(call, STR(""));
    }
    struct str part = { buf_cstr(&c->msg.body), (uint32_t)c->msg.body.len };
    if (c->call && part.n) call->on_data(call, part);
    buf_reset(&c->msg.body);
}

static void take_bytes(struct client_conn *c, const char *data, size_t n)
{
    size_t at = 0, used = 0;
    c->got_bytes = true;
    while (at < n) {
        enum http_parse rv = http_parser_feed(&c->parser, data + at, n - at, &used);
        at += used;
        if (rv == HTTP_PARSE_BAD) {
            bool big = c->parser.error_status == 413 || c->parser.error_status == 431;
            conn_failed(c, big ? ERR_TOO_BIG : ERR_MALFORMED);
            return;
        }
        pass_data(c);
        if (!c->call) return;
        if (rv == HTTP_PARSE_MORE) continue;
        if (c->msg.status >= 200 || c->msg.status == 101) {
            conn_done(c, at == n);
            return;
        }
        begin_answer(c);
    }
}

static void on_read(struct channel *ch, const char *data, size_t n)
{
    struct client_conn *c = ch->data;
    if (c->call)
        take_bytes(c, data, n);
    else
        conn_failed(c, ERR_MALFORMED);
}

static void on_end(struct channel *ch, int err)
{
    struct client_conn *c = ch->data;
    if (!err && c->call && c->got_bytes && http_parser_eof(&c->parser) == HTTP_PARSE_DONE)
        conn_done(c, false);
    else
        conn_failed(c, err ? err : ERR_CLOSED);
}

/* ---- the request ---- */

/* A server may close its side before it has read all of the request. Its answer can still be read. */
static void on_written(struct channel *ch, int err)
{
    if (err && err != ERR_CLOSED) conn_failed(ch->data, err);
}

/* True if the text has no control characters and, unless allowed, no blanks. */
static bool is_clean(const char *p, size_t n, bool blanks)
{
    for (size_t i = 0; i < n; i++) {
        unsigned char c = (unsigned char)p[i];
        if (c == 0x7f || (c <= ' ' && !(blanks && (c == ' ' || c == '\t')))) return false;
    }
    return true;
}

static bool is_sendable(const struct http_call *call)
{
    if (!*call->method || *call->target != '/') return false;
    if (!is_clean(call->method, strlen(call->method), false) || !is_clean(call->target, strlen(call->target), false))
        return false;
    for (uint32_t i = 0; i < call->n_headers; i++)
        if (!is_clean(call->headers[i].name.p, call->headers[i].name.n, false) ||
            !is_clean(call->headers[i].value.p, call->headers[i].value.n, true))
            return false;
    return true;
}

static void add_head(struct buf *b, const struct http_call *call, const struct sockaddr_storage *addr)
{
    char host[ADDR_TEXT_MAX];
    buf_addf(b, "%s %s HTTP/1.1\r\n", call->method, call->target);
    if (!http_header_find(call->headers, call->n_headers, "Host").p)
        buf_addf(b, "Host: %s\r\n", call->unix_path ? "localhost" : addr_text(addr, host));
    for (uint32_t i = 0; i < call->n_headers; i++) {
        buf_add_str(b, call->headers[i].name);
        buf_adds(b, ": ");
        buf_add_str(b, call->headers[i].value);
        buf_adds(b, "\r\n");
    }
    if (call->body.p || !strcmp(call->method, "POST") || !strcmp(call->method, "PUT"))
        buf_addf(b, "Content-Length: %u\r\n", call->body.n);
    buf_adds(b, "\r\n");
}

static int send_request(struct client_conn *c)
{
    struct buf out = { 0 };
    add_head(&out, c->call, &c->ch.peer);
    buf_add_str(&out, c->call->body);
    int rv = channel_write(&c->ch, &out, NULL);
    buf_release(&out);
    return rv == ERR_CLOSED ? 0 : rv;
}

/* The server does not speak TLS, and that is allowed. */
static void repeat_plain(struct client_conn *c)
{
    struct http_call *call = c->call;
    c->call = NULL;
    conn_end(c);
    call->tls = NULL;
    int err = call_over_new_conn(c->client, &c->ch.peer, call, c->deadline);
    if (err) finish_call(call, err);
}

static void on_connected(struct channel *ch, int err)
{
    struct client_conn *c = ch->data;
    if (err == ERR_UNSUPPORTED && tls_allows_plain(ch->tls)) {
        repeat_plain(c);
        return;
    }
    channel_read(ch, !err);
    if (!err) err = send_request(c);
    if (err) conn_failed(c, err);
}

static const struct channel_handlers handlers = {
    .on_connected = on_connected,
    .on_read = on_read,
    .on_end = on_end,
    .on_written = on_written,
    .on_closed = on_channel_closed,
};

/* Assigns the call to a connection, which is still connecting or was kept. */
static int conn_begin(struct client_conn *c, struct http_call *call, uint64_t deadline)
{
    uint64_t now = uv_now(c->client->loop);
    c->call = call;
    c->deadline = deadline;
    c->got_bytes = false;
    http_parser_init(&c->parser, HTTP_RESPONSE, call->max_body_bytes ? call->max_body_bytes : LIMIT_HTTP_BODY_BYTES);
    begin_answer(c);
    uv_timer_start(c->timer, on_timer, deadline > now ? deadline - now : 0, 0);
    int rv = c->used_before ? send_request(c) : 0;
    if (rv)
        c->call = NULL;
    else
        call->impl = c;
    return rv;
}

static int call_over_new_conn(struct http_client *hc, const struct sockaddr_storage *addr, struct http_call *call,
                              uint64_t deadline)
{
    struct client_conn *c = xcalloc(1, sizeof(*c));
    c->timer = loop_timer_new(hc->loop, c);
    c->ch = (struct channel){ .data = c, .tls = call->tls, .host = call->host };
    c->client = hc;
    DL_APPEND(hc->conns, c);
    int err = channel_connect(&c->ch, hc->loop, addr, &handlers);
    if (!err) err = conn_begin(c, call, deadline);
    if (err) conn_end(c);
    return err;
}

static struct client_conn *take_kept(struct http_client *hc, const struct sockaddr_storage *addr,
                                     const struct http_call *call)
{
    struct client_conn *c;
    DL_FOREACH2(hc->kept, c, kept_next)
    {
        if (memcmp(&c->ch.peer, addr, sizeof(*addr)) != 0 || c->ch.tls != call->tls || call->host) continue;
        unkeep(c);
        c->used_before = true;
        return c;
    }
    return NULL;
}

static bool find_address(const struct http_call *call, struct sockaddr_storage *ret)
{
    if (!call->unix_path) return addr_parse(call->ip, call->port, ret) == 0;

    struct sockaddr_un address = { .sun_family = AF_UNIX };
    if (strlen(call->unix_path) >= sizeof(address.sun_path)) return false;
    memcpy(address.sun_path, call->unix_path, strlen(call->unix_path));
    *ret = (struct sockaddr_storage){ 0 };
    memcpy(ret, &address, sizeof(address));
    return true;
}

int http_client_call(struct http_client *hc, struct http_call *call)
{
    struct sockaddr_storage addr;
    assert(call->cb);
    if (hc->closing) return ERR_CLOSED;
    if (!find_address(call, &addr) || !is_sendable(call)) return ERR_INVALID;
    uint64_t deadline = uv_now(hc->loop) + (call->timeout_ms ? call->timeout_ms : LIMIT_HTTP_CLIENT_MS);
    struct client_conn *c = can_repeat(call) && !call->has_own_connection ? take_kept(hc, &addr, call) : NULL;
    if (c && !conn_begin(c, call, deadline)) return 0;
    if (c) conn_end(c);
    return call_over_new_conn(hc, &addr, call, deadline);
}

void http_client_pause(struct http_call *call, bool paused)
{
    struct client_conn *c = call->impl;
    assert(c && c->is_streaming);
    channel_read(&c->ch, !paused);
}

void http_client_cancel(struct http_call *call)
{
    struct client_conn *c = call->impl;
    assert(c && c->call == call);
    c->call = NULL;
    conn_end(c);
    finish_call(call, ERR_CLOSED);
}

/* ---- start and end ---- */

static void on_closer_closed(uv_handle_t *h)
{
    struct http_client *hc = h->data;
    if (hc->close_cb) hc->close_cb(hc->close_arg);
    free(hc);
}

struct http_client *http_client_new(uv_loop_t *loop)
{
    struct http_client *hc = xcalloc(1, sizeof(*hc));
    hc->loop = loop;
    uv_idle_init(loop, &hc->closer);
    hc->closer.data = hc;
    return hc;
}

void http_client_close(struct http_client *hc, void (*cb)(void *arg), void *arg)
{
    assert(!hc->closing);
    hc->closing = true;
    hc->close_cb = cb;
    hc->close_arg = arg;
    while (hc->conns) {
        if (hc->conns->call)
            http_client_cancel(hc->conns->call);
        else
            conn_end(hc->conns);
    }
    uv_close((uv_handle_t *)&hc->closer, on_closer_closed);
}
