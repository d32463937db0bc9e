#include "admin/api/rpc/exchange.h"

#include "admin/api/rpc/body_stream.h"
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/json/write.h"

#include <assert.h>
#include <stdlib.h>
#include <zlib.h>

#define MAX_HEADERS 8
#define SMALL_BODY_BYTES 4096

bool accepts_gzip(struct str accept_encoding)
{
    while (accept_encoding.n) {
        struct str parameters = str_cut(&accept_encoding, ','), name = str_trim(str_cut(&parameters, ';'));
        if (str_eq_nocase(name, STR("gzip")))
            return !str_contains(parameters, "q=0") || str_contains(parameters, "q=0.");
    }
    return false;
}

void gzip_buf(struct buf *b)
{
    /* Level 1: the loop's time is dearer than the network's. 16 more window bits ask for gzip's framing. A small body
     * gets a small window, since clearing the memory of a large one would take longer than the compression. */
    bool small = b->len <= SMALL_BODY_BYTES;
    z_stream z = { 0 };
    int rv = deflateInit2(&z, 1, Z_DEFLATED, (small ? 12 : 15) + 16, small ? 5 : 8, Z_DEFAULT_STRATEGY);
    assert(rv == Z_OK);
    struct buf out = { 0 };
    uLong most = deflateBound(&z, b->len);
    z.next_in = b->data;
    z.avail_in = (uInt)b->len;
    z.next_out = buf_reserve(&out, most);
    z.avail_out = (uInt)most;
    rv = deflate(&z, Z_FINISH);
    assert(rv == Z_STREAM_END);
    buf_commit(&out, z.total_out);
    deflateEnd(&z);
    buf_release(b);
    *b = out;
}

/* Answers to GET and POST depend on Accept-Encoding, whether or not they are compressed. */
static bool varies(const struct http_request *r, int status)
{
    return status == 200 && (str_eq(r->method, STR("GET")) || str_eq(r->method, STR("POST")));
}

static uint32_t collect_headers(const struct exchange *x, struct http_header all[MAX_HEADERS])
{
    uint32_t n = x->n_headers;
    assert(n + 2 <= MAX_HEADERS);
    if (n) memcpy(all, x->headers, n * sizeof(*all));
    if (varies(x->request, x->answer.status)) all[n++] = (struct http_header){ STR("Vary"), STR("Accept-Encoding") };
    if (x->compressed) all[n++] = (struct http_header){ STR("Content-Encoding"), STR("gzip") };
    return n;
}

void exchange_send_head(struct exchange *x, size_t length)
{
    struct http_header headers[MAX_HEADERS];
    uint32_t n = collect_headers(x, headers);
    if (length)
        http_stream_begin_sized(x->request, x->answer.status, x->answer.content_type, headers, n, length);
    else
        http_stream_begin(x->request, x->answer.status, x->answer.content_type, headers, n);
}

void exchange_begin(struct exchange *x, struct http_request *r, uv_loop_t *loop)
{
    assert(x->free);
    x->loop = loop;
    x->request = r;
    x->accepts_gzip = varies(r, 200) && accepts_gzip(http_request_header(r, "Accept-Encoding"));
    r->user = x;
}

void exchange_abandoned(struct http_request *r, void *arg)
{
    (void)arg;
    struct exchange *x = r->user;
    if (!x) return;
    x->request = NULL;
    if (x->stream) body_stream_wake(x->stream);
}

void exchange_drained(struct http_request *r, void *arg)
{
    (void)arg;
    struct exchange *x = r->user;
    if (x && x->stream) body_stream_wake(x->stream);
}

static void finish(struct exchange *x)
{
    struct http_request *r = x->request;
    if (r) {
        r->user = NULL;
        struct http_header headers[MAX_HEADERS];
        uint32_t n = collect_headers(x, headers);
        http_respond_buf(r, x->answer.status, x->answer.content_type, headers, n, &x->answer.body);
    }
    buf_release(&x->answer.body);
    x->free(x);
}

static bool should_compress(const struct exchange *x)
{
    size_t n = x->answer.body.len;
    return x->accepts_gzip && !x->compressed && x->answer.status == 200 && n >= GZIP_MIN_BYTES && n <= UINT32_MAX;
}

void exchange_compress(struct exchange *x)
{
    if (!should_compress(x)) return;
    gzip_buf(&x->answer.body);
    x->compressed = true;
}

void exchange_send(struct exchange *x)
{
    if (x->request && should_compress(x) && x->answer.body.len > LIMIT_INLINE_GZIP_BYTES) {
        http_charge(x->request, x->answer.body.cap);
        exchange_offload(x, exchange_compress, finish);
        return;
    }
    if (x->request) exchange_compress(x);
    finish(x);
}

void exchange_send_text(struct exchange *x, int status, const char *text)
{
    buf_release(&x->answer.body);
    x->compressed = false;
    x->answer = (struct rpc_answer){ .status = status, .content_type = TYPE_TEXT };
    buf_adds(&x->answer.body, text);
    exchange_send(x);
}

static void on_work(struct request_work *w)
{
    struct exchange *x = container_of(w, struct exchange, in_pool);
    x->work(x);
}

static void on_done(struct request_work *w)
{
    struct exchange *x = container_of(w, struct exchange, in_pool);
    x->done(x);
}

void exchange_offload(struct exchange *x, void (*work)(struct exchange *x), void (*done)(struct exchange *x))
{
    x->work = work;
    x->done = done;
    x->in_pool = (struct request_work){ .run = on_work, .done = on_done };
    request_pool_submit(x->loop, &x->in_pool);
}

void exchange_free(struct exchange *x)
{
    free(x);
}

struct exchange *exchange_new(struct http_request *r, int status, const char *content_type, struct buf *body,
                              uv_loop_t *loop)
{
    struct exchange *x = xcalloc(1, sizeof(*x));
    x->free = exchange_free;
    x->answer = (struct rpc_answer){ .status = status, .content_type = content_type, .body = *body };
    *body = (struct buf){ 0 };
    exchange_begin(x, r, loop);
    return x;
}

void exchange_reply(struct http_request *r, int status, const char *content_type, struct buf *body, uv_loop_t *loop)
{
    exchange_send(exchange_new(r, status, content_type, body, loop));
}

void exchange_write_error(const char *why, struct buf *out)
{
    json_begin_object(out);
    json_add_string_field(out, "error", str_c(why));
    json_end_object(out);
}

void exchange_reply_error(struct http_request *r, int status, const char *why)
{
    struct buf body = { 0 };
    exchange_write_error(why, &body);
    http_respond_buf(r, status, TYPE_JSON, NULL, 0, &body);
}

void exchange_reply_text(struct http_request *r, int status, const char *text)
{
    http_respond(r, status, TYPE_TEXT, NULL, 0, text, strlen(text));
}
