#include "net/http_server.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "net/addr.h"
#include "net/tls.h"

#include <stdlib.h>

/* Memory that a connection keeps for its next answer. */
enum { KEEP_OUT_BYTES = 4 << 10 };

size_t conn_out_bytes(const struct http_conn *c)
{
    return c->out.len + c->held_bytes + channel_waiting(&c->ch);
}

void conn_report_use(struct http_conn *c)
{
    if (!c->host || c->ch.is_closing) return;
    size_t receiving = c->unparsed.len + (c->current ? c->current->msg.body.len : 0);
    struct http_use now = { .request_bytes = c->request_bytes + receiving,
                            .answer_bytes = conn_out_bytes(c) + c->charged_bytes };
    http_host_update(c->server->cfg.hosts, c->host, &c->used, now);
}

/* ---- writing ---- */

static void drop_output(struct http_conn *c)
{
    c->write_failed = true;
    buf_release(&c->out);
}

/* Tells a handler that paused its streamed answer to continue. */
static void report_drain(struct http_conn *c)
{
    struct request *r = c->requests;
    if (c->ch.is_writing || c->out.len || !r || r->state != REQUEST_STREAMING || !r->drain_wanted) return;
    r->drain_wanted = false;
    if (c->server->cfg.on_drain) c->server->cfg.on_drain(&r->pub, c->server->cfg.arg);
}

static void on_written(struct channel *ch, int err)
{
    struct http_conn *c = ch->data;
    if (err) drop_output(c);
    conn_update(c);
}

/* Writes the collected output and then the body, which may be NULL. */
static void write_out(struct http_conn *c, struct buf *body)
{
    if (channel_write(&c->ch, &c->out, body)) drop_output(c);
    if (c->out.cap > KEEP_OUT_BYTES) buf_release(&c->out);
}

void conn_flush(struct http_conn *c)
{
    if (c->ch.is_closing || c->write_failed) buf_reset(&c->out);
    if (c->out.len && !c->ch.is_writing && !c->corked) write_out(c, NULL);
}

void conn_write_body(struct http_conn *c, struct buf *body)
{
    if (!c->ch.is_closing && !c->write_failed) write_out(c, body);
    buf_release(body);
}

/* ---- closing ---- */

static void on_closed(struct channel *ch)
{
    struct http_conn *c = ch->data;
    struct http_server *s = c->server;
    if (s->cfg.on_close) s->cfg.on_close(c, s->cfg.arg);
    DL_DELETE(s->conns, c);
    s->n_conns--;
    if (c->host) http_host_leave(s->cfg.hosts, c->host);
    buf_release(&c->out);
    buf_release(&c->unparsed);
    free(c->thrift);
    free(c);
    server_handle_closed(s);
}

static void abandon_requests(struct http_conn *c)
{
    struct http_server *s = c->server;
    struct request *r;
    while ((r = c->requests)) {
        DL_DELETE(c->requests, r);
        c->n_requests--;
        c->request_bytes -= r->body_bytes;
        c->charged_bytes -= r->charged;
        if (r->state != REQUEST_ANSWERED && s->cfg.on_abandoned) s->cfg.on_abandoned(&r->pub, s->cfg.arg);
        server_request_free(s, r);
    }
}

void conn_close(struct http_conn *c)
{
    struct http_server *s = c->server;
    if (c->ch.is_closing) return;
    server_wait(c, WAIT_NONE);
    server_undefer(s, c);
    if (c->current) server_request_free(s, c->current);
    c->current = NULL;
    channel_close(&c->ch);
    abandon_requests(c);
    if (c->host) http_host_update(s->cfg.hosts, c->host, &c->used, (struct http_use){ 0 });
}

/* Ends the connection after the last answer. To close the socket at once could reset the connection, and destroy an
 * answer that is still on its way: so only our side is closed until the client closes its own. */
static void finish(struct http_conn *c)
{
    if (c->peer_ended || c->write_failed) {
        conn_close(c);
        return;
    }
    c->lingering = true;
    channel_end(&c->ch);
    channel_read(&c->ch, true);
    if (!c->rejection) server_wait(c, WAIT_LINGER);
}

/* ---- requests ---- */

/* A Thrift message has no method, path or headers of its own. */
static void borrow_head(struct http_request *r, const struct http_request *as)
{
    r->method = as->method;
    r->target = r->path = as->path;
    r->headers = as->headers;
    r->n_headers = as->n_headers;
    r->keep_alive = r->is_thrift = true;
}

static void dispatch(struct http_conn *c)
{
    struct http_server *s = c->server;
    struct request *r = c->current;
    struct http_msg *m = &r->msg;
    c->current = NULL;
    r->start_ns = s->cfg.stats ? uv_hrtime() : 0;
    r->is_head = str_eq(m->method, STR("HEAD"));
    r->pub = (struct http_request){
        .conn = c,
        .method = m->method,
        .target = m->target,
        .path = m->path,
        .query = m->query,
        .headers = m->headers,
        .n_headers = m->n_headers,
        .body = { (const char *)m->body.data, (uint32_t)m->body.len },
        .version_minor = m->minor,
        .keep_alive = m->keep_alive,
        .is_encrypted = c->ch.is_encrypted,
        .peer = c->ch.peer,
    };
    if (c->rejection && (c->thrift || !s->cfg.is_health_check(&r->pub))) {
        server_request_free(s, r);
        conn_refuse(c, c->rejection, NULL);
        return;
    }
    r->body_bytes = m->body.len;
    c->request_bytes += r->body_bytes;
    if (c->thrift) borrow_head(&r->pub, s->cfg.thrift_as);
    r->close_after = !r->pub.keep_alive || c->rejection;
    if (r->close_after) c->no_more_requests = true;
    DL_APPEND(c->requests, r);
    c->n_requests++;
    s->cfg.on_request(&r->pub, s->cfg.arg);
}

static bool accepts_requests(const struct http_conn *c)
{
    return !c->ch.is_closing && !c->no_more_requests && c->n_requests < LIMIT_HTTP_PIPELINE &&
           conn_out_bytes(c) <= c->server->cfg.max_out_bytes;
}

static void begin_request(struct http_conn *c, char first)
{
    if (!c->has_begun && c->server->cfg.thrift_as && thrift_wire_begins(first))
        c->thrift = xcalloc(1, sizeof(*c->thrift));
    c->has_begun = true;
    c->current = server_request_new(c->server);
    http_parser_begin(&c->parser, &c->current->msg, false);
}

static void refuse_current(struct http_conn *c, int status)
{
    server_request_free(c->server, c->current);
    c->current = NULL;
    conn_refuse(c, status, NULL);
}

/* RFC 9112, section 3.2: HTTP/1.1 requires exactly one Host header, HTTP/1.0 allows none. libprocess does not check. */
static bool has_valid_host(const struct http_conn *c)
{
    const struct http_msg *m = &c->current->msg;
    uint32_t n = http_header_count(m->headers, m->n_headers, "Host");
    return c->server->cfg.as_libprocess || c->thrift || n == 1 || (!n && !m->minor);
}

static enum http_parse feed(struct http_conn *c, const char *data, size_t n, size_t *ret_used)
{
    if (!c->thrift) return http_parser_feed(&c->parser, data, n, ret_used);
    return thrift_wire_feed(c->thrift, &c->current->msg.body, c->server->cfg.max_body_bytes, data, n, ret_used);
}

/* Parses and dispatches as many requests as are accepted now. Returns the number of bytes used. */
static size_t parse(struct http_conn *c, const char *data, size_t n)
{
    size_t at = 0, used = 0;
    while (at < n && accepts_requests(c)) {
        if (!c->current) begin_request(c, data[at]);
        enum http_parse rv = feed(c, data + at, n - at, &used);
        at += used;
        if (rv == HTTP_PARSE_BAD)
            refuse_current(c, c->parser.error_status);
        else if (rv == HTTP_PARSE_DONE && !has_valid_host(c))
            refuse_current(c, 400);
        else if (rv == HTTP_PARSE_DONE)
            dispatch(c);
    }
    return at;
}

static void take_bytes(struct http_conn *c, const char *data, size_t n)
{
    c->corked++;
    size_t used = parse(c, data, n);
    if (c->ch.is_closing) return;
    if (used < n && !c->no_more_requests) buf_add(&c->unparsed, data + used, n - used);
    c->corked--;
}

/* Small requests are accepted in any case, so that a client can still end what it has begun. */
static void refuse_too_much(struct http_conn *c)
{
    if (!c->host || c->ch.is_closing || !c->current || c->current->msg.body.len <= LIMIT_HTTP_SMALL_BYTES) return;
    conn_report_use(c);
    int status = http_host_refuses_request(c->server->cfg.hosts, c->host);
    if (status) refuse_current(c, status);
}

static void take_unparsed(struct http_conn *c)
{
    struct buf b = c->unparsed;
    c->unparsed = (struct buf){ 0 };
    take_bytes(c, (const char *)b.data, b.len);
    buf_release(&b);
}

/* Adds the blank line that monit's probe does not send. */
static void complete_bare(struct http_conn *c)
{
    take_bytes(c, "\r\n", 2);
    conn_update(c);
}

/* The client has closed its side, and may still read answers. */
static void on_end(struct channel *ch, int err)
{
    struct http_conn *c = ch->data;
    if (err || c->lingering) {
        conn_close(c);
        return;
    }
    c->peer_ended = true;
    if (c->current && c->server->cfg.bare_request_ms && http_parser_is_bare(&c->parser)) take_bytes(c, "\r\n", 2);
    c->no_more_requests = true;
    if (c->current) server_request_free(c->server, c->current);
    c->current = NULL;
    conn_update(c);
}

static bool must_be_encrypted(const struct http_conn *c)
{
    const struct tls *tls = c->server->cfg.tls;
    return tls && !c->ch.is_encrypted && !tls_allows_plain(tls);
}

/* The client may have much more to send: serve the other connections first. */
static bool turn_is_over(struct http_conn *c)
{
    c->full_buffers = c->ch.more_to_read ? c->full_buffers + 1 : 0;
    if (c->full_buffers < c->server->cfg.buffers_per_turn) return false;
    c->full_buffers = 0;
    return true;
}

static void on_read(struct channel *ch, const char *data, size_t n)
{
    struct http_conn *c = ch->data;
    if (!c->no_more_requests && must_be_encrypted(c)) conn_refuse(c, 400, "This port speaks HTTPS");
    if (!c->no_more_requests) {
        take_bytes(c, data, n);
        /* A connection from the reserve has no time to wait for the blank line. */
        if (c->rejection && c->current && http_parser_is_bare(&c->parser)) take_bytes(c, "\r\n", 2);
        refuse_too_much(c);
        if (turn_is_over(c) && !ch->is_closing) {
            c->yielded = true;
            server_defer(c->server, c);
        }
    }
    conn_update(c);
}

/* Answers Expect: 100-continue, once all earlier requests are answered. */
static void answer_expect(struct http_conn *c)
{
    if (!c->current || !c->parser.expects_continue || c->requests) return;
    c->parser.expects_continue = false;
    buf_adds(&c->out, "HTTP/1.1 100 Continue\r\n\r\n");
}

static enum http_wait waits_for(const struct http_conn *c)
{
    if (c->rejection) return WAIT_RESERVE;
    if (c->ch.is_writing) return WAIT_WRITE;
    bool reading = c->ch.is_reading || c->yielded;
    if (reading && c->current)
        return c->server->cfg.bare_request_ms && http_parser_is_bare(&c->parser) ? WAIT_BARE : WAIT_REQUEST;
    return c->requests || !reading ? WAIT_NONE : WAIT_IDLE;
}

/* Whether the client has read at the minimum rate in the last period_ms, since it had acknowledged *mark bytes. Moves
 * the mark. A client that reads a byte now and then would hold the memory of its response for ever. */
static bool reads_enough(struct http_conn *c, uint64_t *mark, uint64_t period_ms)
{
    uint64_t before = *mark;
    uint64_t min_bytes = LIMIT_HTTP_READ_BYTES * period_ms / c->server->cfg.idle_ms;
    *mark = channel_acknowledged(&c->ch);
    if (*mark - before >= min_bytes || uv_now(c->server->loop) < c->may_pause_until) return true;

    char peer[ADDR_TEXT_MAX];
    logline(LOG_INFO, "slow-client-closed", "peer=%s read_bytes=%llu min_bytes=%llu period_ms=%llu",
            addr_text(&c->ch.peer, peer), (unsigned long long)(*mark - before), (unsigned long long)min_bytes,
            (unsigned long long)period_ms);
    return false;
}

/* Adds the write that has just completed to the time spent waiting for the client. A streamed response is many short
 * writes, none of which reaches the timeout alone. A write that outlasted the timeout was delayed by the event loop. */
static void count_write_wait(struct http_conn *c)
{
    uint64_t ms = uv_now(c->server->loop) - c->wait_since;
    if (!c->waited_ms) c->waited_mark = c->wait_mark;
    c->waited_ms = ms < c->server->cfg.idle_ms ? c->waited_ms + ms : 0;
}

/* A time-out keeps running while its reason stays the same, except that each request restarts the idle time. */
static void update_wait(struct http_conn *c)
{
    enum http_wait wait = waits_for(c);
    if (wait == c->wait && wait != WAIT_IDLE) return;
    if (c->wait == WAIT_WRITE) count_write_wait(c);

    if (wait == WAIT_WRITE && c->waited_ms >= c->server->cfg.idle_ms) {
        if (!reads_enough(c, &c->waited_mark, c->waited_ms)) {
            conn_close(c);
            return;
        }
        c->waited_ms = 0;
    }
    if (wait == WAIT_WRITE) c->wait_mark = channel_acknowledged(&c->ch);
    server_wait(c, wait);
}

/* Nobody reads the answers any more. Requests that were received are still handled, but a stream would never end. */
static bool is_abandoned(const struct http_conn *c)
{
    bool is_streaming = c->requests && c->requests->state == REQUEST_STREAMING;
    return c->write_failed && (c->peer_ended || is_streaming);
}

static bool is_finished(const struct http_conn *c)
{
    return c->no_more_requests && !c->requests && !c->ch.is_writing;
}

/* After the last request, input is read to notice that the client closes the connection. */
static bool wants_input(const struct http_conn *c)
{
    return !c->yielded && !c->unparsed.len && (c->no_more_requests || accepts_requests(c));
}

/* Parses what was received earlier, and sends what can be sent. */
static void make_progress(struct http_conn *c)
{
    conn_advance(c);
    conn_flush(c);
    while (c->unparsed.len && accepts_requests(c)) {
        take_unparsed(c);
        conn_flush(c);
    }
    if (c->must_close) abandon_requests(c);
    answer_expect(c);
    conn_flush(c);
}

void conn_update(struct http_conn *c)
{
    if (c->ch.is_closing || c->lingering) return;
    make_progress(c);
    if (is_abandoned(c)) conn_close(c);
    report_drain(c);
    if (c->ch.is_closing) return;
    conn_report_use(c);
    if (is_finished(c)) {
        finish(c);
        return;
    }
    channel_read(&c->ch, wants_input(c));
    update_wait(c);
}

void conn_expired(struct http_conn *c)
{
    switch (c->wait) {
    case WAIT_WRITE:
        if (!reads_enough(c, &c->wait_mark, c->server->cfg.idle_ms)) break;
        server_wait(c, WAIT_WRITE);
        return;
    case WAIT_RESERVE:
        if (!c->no_more_requests && !c->server->cfg.tls) conn_refuse(c, c->rejection, NULL);
        break;
    case WAIT_BARE:
        server_wait(c, WAIT_NONE);
        complete_bare(c);
        return;
    case WAIT_REQUEST:
        server_wait(c, WAIT_NONE);
        refuse_current(c, 408);
        conn_update(c);
        return;
    default:
        break;
    }
    conn_close(c);
}

/* ---- accepting ---- */

static const struct channel_handlers handlers = {
    .on_read = on_read,
    .on_end = on_end,
    .on_written = on_written,
    .on_closed = on_closed,
};

struct http_conn *conn_open(struct http_server *s)
{
    struct http_conn *c = xcalloc(1, sizeof(*c));
    c->ch.data = c;
    c->ch.tls = s->cfg.tls;
    c->server = s;
    DL_APPEND(s->conns, c);
    s->n_conns++;
    s->n_handles++;
    http_parser_init(&c->parser, HTTP_REQUEST, s->cfg.max_body_bytes);
    if (channel_accept(&c->ch, &s->listener, &handlers) == 0) return c;
    conn_close(c);
    return NULL;
}
