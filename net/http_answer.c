#include "net/http_server.h"

#include "core/base/limits.h"
#include "net/socket_owner.h"

#include <assert.h>

/* A body up to this size is copied after its headers; a longer one is written from its own memory. */
enum { COPIED_BODY_BYTES = 8 << 10 };

static const char *http_status_text(int status)
{
    static const char *const texts[600] = {
        [100] = "Continue",
        [200] = "OK",
        [201] = "Created",
        [202] = "Accepted",
        [204] = "No Content",
        [206] = "Partial Content",
        [301] = "Moved Permanently",
        [302] = "Found",
        [303] = "See Other",
        [304] = "Not Modified",
        [307] = "Temporary Redirect",
        [308] = "Permanent Redirect",
        [400] = "Bad Request",
        [401] = "Unauthorized",
        [403] = "Forbidden",
        [404] = "Not Found",
        [405] = "Method Not Allowed",
        [406] = "Not Acceptable",
        [408] = "Request Timeout",
        [409] = "Conflict",
        [411] = "Length Required",
        [413] = "Payload Too Large",
        [414] = "URI Too Long",
        [415] = "Unsupported Media Type",
        [416] = "Range Not Satisfiable",
        [422] = "Unprocessable Entity",
        [429] = "Too Many Requests",
        [431] = "Request Header Fields Too Large",
        [500] = "Internal Server Error",
        [501] = "Not Implemented",
        [502] = "Bad Gateway",
        [503] = "Service Unavailable",
        [504] = "Gateway Timeout",
        [505] = "HTTP Version Not Supported",
    };
    const char *text = status >= 100 && status < 600 ? texts[status] : NULL;
    return text ? text : "Unknown";
}

struct str http_request_header(const struct http_request *r, const char *name)
{
    return http_header_find(r->headers, r->n_headers, name);
}

/* ---- the head of an answer ---- */

/* Adds text from a handler. Control characters become blanks, so that nobody can add a header through a value. */
static void add_text(struct buf *b, struct str s)
{
    size_t from = b->len;
    buf_add_str(b, s);
    for (size_t i = from; i < b->len; i++)
        if (b->data[i] < 0x20 && b->data[i] != '\t') b->data[i] = ' ';
}

static void add_header(struct buf *b, const char *name, struct str value)
{
    add_text(b, str_c(name));
    buf_add(b, ": ", 2);
    add_text(b, value);
    buf_add(b, "\r\n", 2);
}

static void add_connection(struct buf *b, const struct request *r)
{
    if (r->close_after)
        buf_adds(b, "Connection: close\r\n");
    else if (!r->pub.version_minor)
        buf_adds(b, "Connection: keep-alive\r\n");
}

static bool status_has_body(int status)
{
    return status >= 200 && status != 204 && status != 304;
}

/* Adds the status line and headers, except those that frame the body. */
static void add_head(struct buf *b, struct request *r, int status, const char *content_type,
                     const struct http_header *headers, uint32_t n_headers)
{
    struct http_server *s = r->pub.conn->server;
    buf_reserve(b, 256);
    buf_adds(b, "HTTP/1.1 ");
    buf_add_decimal(b, status);
    buf_addc(b, ' ');
    buf_adds(b, http_status_text(status));
    buf_adds(b, "\r\nDate: ");
    buf_adds(b, server_date(s));
    buf_add(b, "\r\n", 2);
    if (content_type) add_header(b, "Content-Type", str_c(content_type));
    if (r->pub.allow_origin.p) add_header(b, "Access-Control-Allow-Origin", r->pub.allow_origin);
    if (r->more_headers.len) buf_add(b, r->more_headers.data, r->more_headers.len);
    for (uint32_t i = 0; i < n_headers; i++) add_header(b, headers[i].name.p, headers[i].value);
    server_count(s, status, r->start_ns);
}

static void add_length(struct buf *b, size_t n)
{
    buf_adds(b, "Content-Length: ");
    buf_add_decimal(b, (int64_t)n);
    buf_add(b, "\r\n", 2);
}

/* ---- answers in the order of requests ---- */

static bool is_turn(const struct request *r)
{
    return r->pub.conn->requests == r && !r->pub.conn->must_close;
}

/* The buffer for the bytes of this answer. */
static struct buf *out_of(struct request *r)
{
    return is_turn(r) ? &r->pub.conn->out : &r->held;
}

/* Updates the connection's sum of held bytes. */
static void account(struct request *r)
{
    size_t now = r->held.len + r->held_body.len;
    r->pub.conn->held_bytes += now - r->accounted;
    r->accounted = now;
}

static void remove_first(struct http_conn *c)
{
    struct request *r = c->requests;
    bool close_after = r->close_after;
    DL_DELETE(c->requests, r);
    c->n_requests--;
    c->request_bytes -= r->body_bytes;
    if (close_after && c->requests) c->must_close = true;
    server_request_free(c->server, r);
}

static void send_held(struct request *r)
{
    struct http_conn *c = r->pub.conn;
    buf_add(&c->out, r->held.data, r->held.len);
    buf_release(&r->held);
    if (r->held_body.len) conn_write_body(c, &r->held_body);
    account(r);
}

void conn_advance(struct http_conn *c)
{
    while (c->requests && !c->must_close) {
        struct request *r = c->requests;
        /* A large body is not copied, so it must wait for the write under way. */
        if (r->held_body.len && c->ch.is_writing) break;
        send_held(r);
        if (r->state != REQUEST_ANSWERED) break;
        remove_first(c);
    }
}

/* The answer is complete in out_of(r), except for the body, if it is given. */
static void complete(struct request *r, struct buf *body)
{
    struct http_conn *c = r->pub.conn;
    r->state = REQUEST_ANSWERED;
    if (body) {
        r->held_body = *body;
        *body = (struct buf){ 0 };
    }
    account(r);
    http_charge(&r->pub, 0);
    if (!is_turn(r)) return;
    conn_advance(c);
    conn_flush(c);
    if (!c->corked) server_defer(c->server, c);
}

/* ---- called by handlers ---- */

static struct request *open_request(struct http_request *pub)
{
    struct request *r = (struct request *)pub;
    assert(r->state == REQUEST_OPEN);
    return r;
}

/* Thrift has no answer to what is not a call, so the connection ends. */
static void add_thrift_head(struct request *r, int status, size_t body_len)
{
    struct http_conn *c = r->pub.conn;
    if (status == 200)
        thrift_wire_begin_answer(c->thrift, body_len, out_of(r));
    else
        r->close_after = c->no_more_requests = true;
    server_count(c->server, status, r->start_ns);
}

static bool sends_body(const struct request *r, int status)
{
    return r->pub.is_thrift ? status == 200 : !r->is_head && status_has_body(status);
}

static void add_whole_head(struct request *r, int status, const char *content_type, const struct http_header *headers,
                           uint32_t n_headers, size_t body_len)
{
    struct buf *b = out_of(r);
    if (r->pub.is_thrift) {
        add_thrift_head(r, status, body_len);
        return;
    }
    add_head(b, r, status, content_type, headers, n_headers);
    if (status_has_body(status)) add_length(b, body_len);
    add_connection(b, r);
    buf_add(b, "\r\n", 2);
}

void http_request_take_body(struct http_request *pub, struct buf *ret)
{
    struct request *r = (struct request *)pub;
    *ret = r->msg.body;
    r->msg.body = (struct buf){ 0 };
    pub->body = (struct str){ 0 };
}

void http_respond(struct http_request *pub, int status, const char *content_type, const struct http_header *headers,
                  uint32_t n_headers, const void *body, size_t body_len)
{
    struct request *r = open_request(pub);
    add_whole_head(r, status, content_type, headers, n_headers, body_len);
    if (sends_body(r, status)) buf_add(out_of(r), body, body_len);
    complete(r, NULL);
}

void http_respond_buf(struct http_request *pub, int status, const char *content_type, const struct http_header *headers,
                      uint32_t n_headers, struct buf *body)
{
    struct request *r = open_request(pub);
    bool small = body->len <= COPIED_BODY_BYTES || !sends_body(r, status);
    if (small) {
        http_respond(pub, status, content_type, headers, n_headers, body->data, body->len);
        buf_release(body);
        return;
    }
    add_whole_head(r, status, content_type, headers, n_headers, body->len);
    complete(r, body);
}

void http_respond_nothing(struct http_request *pub)
{
    complete(open_request(pub), NULL);
}

void http_stream_begin(struct http_request *pub, int status, const char *content_type,
                       const struct http_header *headers, uint32_t n_headers)
{
    struct request *r = open_request(pub);
    struct http_conn *c = pub->conn;
    if (pub->is_thrift) {
        assert(!http_needs_length(pub));
        http_stream_begin_sized(pub, status, content_type, headers, n_headers, 0);
        return;
    }
    r->is_chunked = pub->version_minor >= 1 && status_has_body(status);
    if (!r->is_chunked && status_has_body(status)) r->close_after = c->no_more_requests = true;
    r->state = REQUEST_STREAMING;
    struct buf *b = out_of(r);
    add_head(b, r, status, content_type, headers, n_headers);
    if (r->is_chunked) buf_adds(b, "Transfer-Encoding: chunked\r\n");
    add_connection(b, r);
    buf_add(b, "\r\n", 2);
    account(r);
    server_defer(c->server, c);
}

void http_stream_begin_sized(struct http_request *pub, int status, const char *content_type,
                             const struct http_header *headers, uint32_t n_headers, size_t length)
{
    struct request *r = open_request(pub);
    r->state = REQUEST_STREAMING;
    add_whole_head(r, status, content_type, headers, n_headers, length);
    account(r);
    server_defer(pub->conn->server, pub->conn);
}

bool http_needs_length(const struct http_request *r)
{
    return r->is_thrift ? r->conn->thrift->kind == THRIFT_FRAMED : r->version_minor == 0;
}

bool http_stream_write(struct http_request *pub, struct buf *part)
{
    struct request *r = (struct request *)pub;
    struct http_conn *c = pub->conn;
    assert(r->state == REQUEST_STREAMING);
    if (part->len && !r->is_head) {
        struct buf *b = out_of(r);
        if (r->is_chunked) buf_addf(b, "%zx\r\n", part->len);
        buf_add(b, part->data, part->len);
        if (r->is_chunked) buf_add(b, "\r\n", 2);
    }
    buf_release(part);
    account(r);
    server_defer(c->server, c);

    /* A caller that has paused waits for on_drain, even if it writes again meanwhile. */
    if ((is_turn(r) ? conn_out_bytes(c) : r->held.len) >= LIMIT_HTTP_STREAM_BYTES) r->drain_wanted = true;
    return !r->drain_wanted;
}

void http_allow_pause(struct http_request *r, uint64_t ms)
{
    r->conn->may_pause_until = uv_now(r->conn->server->loop) + ms;
}

void http_stream_end(struct http_request *pub)
{
    struct request *r = (struct request *)pub;
    assert(r->state == REQUEST_STREAMING);
    if (r->is_chunked && !r->is_head) buf_adds(out_of(r), "0\r\n\r\n");
    complete(r, NULL);
}

void http_stream_abort(struct http_request *pub)
{
    struct request *r = (struct request *)pub;
    assert(r->state == REQUEST_STREAMING);
    r->close_after = pub->conn->no_more_requests = true;
    complete(r, NULL);
}

void http_add_header(struct http_request *pub, const char *name, struct str value)
{
    struct request *r = (struct request *)pub;
    assert(r->state == REQUEST_OPEN);
    buf_addf(&r->more_headers, "%s: ", name);
    for (uint32_t i = 0; i < value.n; i++)
        buf_add(&r->more_headers, value.p[i] >= ' ' && value.p[i] <= '~' ? value.p + i : "?", 1);
    buf_adds(&r->more_headers, "\r\n");
}

void http_charge(struct http_request *pub, size_t bytes)
{
    struct request *r = (struct request *)pub;
    pub->conn->charged_bytes += bytes - r->charged;
    r->charged = bytes;
    conn_report_use(pub->conn);
}

int http_client_overdrawn(const struct http_request *r)
{
    int status = http_answers_waiting(r);
    return status == 503 && http_host_answer_bytes(r->conn->host) <= LIMIT_HTTP_SMALL_BYTES ? 0 : status;
}

int http_answers_waiting(const struct http_request *r)
{
    const struct http_conn *c = r->conn;
    return c->host ? http_host_refuses_answer(c->server->cfg.hosts, c->host) : 0;
}

bool http_client_ended(const struct http_request *r)
{
    return r->conn->peer_ended;
}

void conn_refuse(struct http_conn *c, int status, const char *why)
{
    struct buf text = { 0 };
    c->no_more_requests = true;
    if (c->server->cfg.as_libprocess || c->thrift) return;
    struct request *r = server_request_new(c->server);
    r->pub.conn = c;
    r->pub.version_minor = 1;
    r->close_after = true;
    r->start_ns = c->server->cfg.stats ? uv_hrtime() : 0;
    DL_APPEND(c->requests, r);
    c->n_requests++;
    buf_addf(&text, "%d %s\n", status, why ? why : http_status_text(status));
    http_respond_buf(&r->pub, status, "text/plain;charset=utf-8", NULL, 0, &text);
}

int http_request_owner(const struct http_request *r, uint32_t *ret_uid)
{
    return socket_peer_owner((int)channel_descriptor(&r->conn->ch), ret_uid);
}
