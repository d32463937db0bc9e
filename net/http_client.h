/* An HTTP/1.1 client on a libuv loop. Connections are kept open for a while and used again. */
#ifndef AURORA_NET_HTTP_CLIENT_H
#define AURORA_NET_HTTP_CLIENT_H

#include "net/http.h"

#include <uv.h>

/* One request and its answer; the memory is the caller's. Methods that can safely be repeated may use a kept
 * connection. If the server has closed that connection meanwhile, the call is repeated once over a new one. */
struct http_call {
    /* Set by the caller; must stay valid until cb. */
    void *data;
    /* Called once, from the loop. err is 0, and the answer is valid until cb returns, or one of: ERR_REFUSED,
     * ERR_TIMEOUT, ERR_CLOSED (cancelled, or the connection was lost before the answer was complete), ERR_MALFORMED,
     * ERR_TOO_BIG (the answer), ERR_UNSUPPORTED (the server does not speak TLS), ERR_IO. */
    void (*cb)(struct http_call *c, int err);
    const char *ip; /* an IPv4 or IPv6 literal; read only during http_client_call() */
    uint16_t port;
    const char *unix_path;   /* a socket to use in place of these; NULL: none */
    bool has_own_connection; /* it uses no kept connection, and leaves none */
    struct tls *tls;         /* NULL: no encryption */
    const char *host;        /* with `tls`: the name that the server's certificate must have; NULL: tls decides */
    const char *method;
    const char *target;
    const struct http_header *headers;
    uint32_t n_headers;
    struct str body;
    uint64_t timeout_ms;   /* for the whole call; 0: LIMIT_HTTP_CLIENT_MS */
    size_t max_body_bytes; /* of the answer; 0: LIMIT_HTTP_BODY_BYTES */
    /* May be NULL. Gets the body of a response with status 200 as it arrives, and first of all an empty part. From then
     * on timeout_ms no longer applies, and cb gets an empty body. It may cancel the call. */
    void (*on_data)(struct http_call *c, struct str part);
    /* The answer. */
    int status;
    struct http_header *ret_headers;
    uint32_t n_ret_headers;
    struct str ret_body;
    struct buf *take_body; /* may be set by the caller: gets the body, which ret_body then points to */
    /* Private. */
    void *impl;
};

struct http_client;
struct http_client *http_client_new(uv_loop_t *loop);
/* Starts the call. If it returns an error, cb is not called. ERR_INVALID: the address is not a literal, or the
 * request could not be told from two. */
int http_client_call(struct http_client *hc, struct http_call *call);
/* For a call whose on_data has been called: stops or resumes reading, so that TCP holds the server back. */
void http_client_pause(struct http_call *call, bool paused);
/* Calls cb with ERR_CLOSED before it returns. */
void http_client_cancel(struct http_call *call);
/* Cancels all calls before it returns, so their owners may then be freed. cb, which may be NULL, is called later. */
void http_client_close(struct http_client *hc, void (*cb)(void *arg), void *arg);

#endif
