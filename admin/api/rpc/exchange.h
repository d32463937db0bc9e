/* A request and its answer. Answers are compressed if the client accepts gzip, in libuv's pool if they are large, and
 * dropped if the client has gone meanwhile. */
#ifndef AURORA_ADMIN_API_RPC_EXCHANGE_H
#define AURORA_ADMIN_API_RPC_EXCHANGE_H

#include "admin/api/rpc/request_pool.h"
#include "admin/api/rpc/rpc.h"
#include "net/http.h"

#include <uv.h>

/* Aurora's limit. Below it gzip's own framing is longer than the body. */
#define GZIP_MIN_BYTES 16

struct body_stream;

struct exchange {
    struct http_request *request; /* NULL: the client has gone */
    struct rpc_answer answer;
    const struct http_header *headers; /* extra ones; must stay until it is sent */
    uint32_t n_headers;
    /* Set by the owner of the memory around it: called once, after the answer. */
    void (*free)(struct exchange *x);
    /* internal */
    uv_loop_t *loop;
    bool accepts_gzip; /* the client does */
    bool compressed;   /* the body is */
    void (*work)(struct exchange *x);
    void (*done)(struct exchange *x);
    struct request_work in_pool;
    struct body_stream *stream; /* NULL: the body is in `answer` */
};

/* From here on the request is answered by exchange_send(), exactly once. x: zeroed, with free and headers set. */
void exchange_begin(struct exchange *x, struct http_request *r, uv_loop_t *loop);
/* For http_server_config.on_abandoned. */
void exchange_abandoned(struct http_request *r, void *arg);
/* For http_server_config.on_drain. */
void exchange_drained(struct http_request *r, void *arg);
/* For body_stream.c: begins a streamed response. length is 0 if it is not known. */
void exchange_send_head(struct exchange *x, size_t length);
/* Sends x->answer, perhaps later. Then x->free. */
void exchange_send(struct exchange *x);
/* The same with a plain text in the place of x->answer. */
void exchange_send_text(struct exchange *x, int status, const char *text);
/* Runs work in the pool, where it must touch only what nobody changes, then done on the loop. */
void exchange_offload(struct exchange *x, void (*work)(struct exchange *x), void (*done)(struct exchange *x));
/* Compresses x->answer if the client accepts that; for work that runs in the pool anyway. */
void exchange_compress(struct exchange *x);

/* An answer that is complete; takes the body over. */
void exchange_reply(struct http_request *r, int status, const char *content_type, struct buf *body, uv_loop_t *loop);
/* The same as an exchange of its own, which the caller sends. */
struct exchange *exchange_new(struct http_request *r, int status, const char *content_type, struct buf *body,
                              uv_loop_t *loop);
/* For exchange.free, if the exchange begins an allocation that owns nothing else. */
void exchange_free(struct exchange *x);
void exchange_reply_text(struct http_request *r, int status, const char *text);
/* The body is {"error": why}. */
void exchange_reply_error(struct http_request *r, int status, const char *why);
void exchange_write_error(const char *why, struct buf *out);

/* Whether an Accept-Encoding header accepts gzip. */
bool accepts_gzip(struct str accept_encoding);
/* Replaces the content by its gzip form. */
void gzip_buf(struct buf *b);

#endif
