/* An HTTP/1.0 and HTTP/1.1 server on a libuv loop. The client is in net/http_client.h.
 *
 * The server calls one handler for every complete request. The handler answers at once or later, in any order;
 * answers are sent in the order of the requests, as pipelining requires. Expect: 100-continue, HEAD, chunked bodies
 * and persistent connections are handled here. A client that has closed its side of the connection still gets its
 * answers.
 *
 * No address may have more than its share of connections and memory (net/http_hosts.h).
 *
 * Requests beyond a limit are refused and the connection is closed: 431 for headers, 414 for the URL, 413 for the
 * body, 408 for a request that is not complete in time, 400 for invalid syntax, 505 for HTTP/2, 429 when the client
 * has more than its share, 503 when there is too much of something in total. While a client has LIMIT_HTTP_PIPELINE
 * unanswered requests, or does not read its answers, the server stops reading from it.
 *
 * A callback may answer any request and may close the server. */
#ifndef AURORA_NET_HTTP_H
#define AURORA_NET_HTTP_H

#include "core/base/buf.h"
#include "core/base/stats.h"
#include "core/base/str.h"
#include "net/http_hosts.h"
#include "net/url.h"

#include <uv.h>

struct http_server;
struct http_conn;
struct tls;

struct http_header {
    struct str name, value;
};

/* A complete request. Its memory belongs to the server and is valid until the request is answered. */
struct http_request {
    struct http_conn *conn;
    struct str method; /* "GET" */
    struct str target; /* as sent: "/a%20b?x=1" */
    struct str path;   /* the target up to '?', not decoded */
    struct str query;  /* the part after '?'; unset if there is no '?' */
    struct http_header *headers;
    uint32_t n_headers;
    struct str body;       /* "" if there is none */
    uint8_t version_minor; /* of HTTP/1.x */
    bool keep_alive;
    bool is_encrypted;
    struct sockaddr_storage peer;
    bool is_thrift; /* sent without HTTP; see http_server_config.thrift_as */
    void *user;     /* for the handler; NULL at first */
    /* If the handler sets it, any response has it as Access-Control-Allow-Origin. It must outlast the request. */
    struct str allow_origin;
    uint64_t tag; /* for http_server_drop(); 0 at first */
};

/* The value of the last header with that name, or unset. */
struct str http_request_header(const struct http_request *r, const char *name);

/* The user of this machine who has the other end of the request's connection. Returns as socket_peer_owner(). */
int http_request_owner(const struct http_request *r, uint32_t *ret_uid);

/* 0, or the status for a request that would lead to a long answer: 429 if the client has not read enough of its
 * answers, 503 if that is true of all clients together. */
int http_answers_waiting(const struct http_request *r);
/* The same for a request whose response may be small: 503 only for a client that itself has unread responses. */
int http_client_overdrawn(const struct http_request *r);
/* Charges the client for memory that the handler holds, or is about to take, for this request. It counts as unread
 * response bytes until the response is complete, and replaces the request's previous charge. */
void http_charge(struct http_request *r, size_t bytes);

/* Moves the request's body to *ret, for work that may outlast the request. */
void http_request_take_body(struct http_request *r, struct buf *ret);

struct http_server_config {
    size_t max_body_bytes;    /* 0: LIMIT_HTTP_BODY_BYTES */
    uint32_t max_connections; /* 0: LIMIT_HTTP_CONNECTIONS */
    /* A connection is closed after this time without a request, or without progress in reading an answer. 0:
     * LIMIT_HTTP_IDLE_MS; UINT64_MAX: never. */
    uint64_t idle_ms;
    /* So many full buffers are read from a connection before it is the turn of others; 0: 1. */
    uint32_t buffers_per_turn;
    uint64_t request_ms; /* from the first to the last byte of a request; 0: LIMIT_HTTP_REQUEST_MS; UINT64_MAX: never */
    size_t max_out_bytes; /* of answers that wait for one client; 0: LIMIT_HTTP_OUT_BYTES */
    /* Be as lenient and as silent as libprocess: do not require a Host header, and answer invalid input by closing
     * the connection. */
    bool as_libprocess;
    /* NULL: connections are never encrypted. Otherwise clients without encryption get 400, unless it allows them. It
     * outlives the server. */
    struct tls *tls;
    struct http_hosts *hosts; /* outlives the server; NULL: no address is limited */
    struct stats *stats;      /* may be NULL; timers `http_<status>_responses` in nanoseconds */
    /* monit's documented probe sends the request line of HTTP/1.0 without the blank line that ends a request. Such a
     * line is answered if nothing follows for this long, or if the client closes its side. 0: off. */
    uint64_t bare_request_ms;
    /* Also accept clients that send Thrift messages in TBinary without HTTP, framed or not. A message becomes the body
     * of a request with this method, path and headers. The client gets only the body of the answer. If its status is
     * not 200, the connection is closed instead. NULL: off. */
    const struct http_request *thrift_as;
    /* Whether the request is served even if the client gets no regular connection. NULL: none is, and such a client is
     * rejected without reading its request. */
    bool (*is_health_check)(const struct http_request *r);
    /* Called for every complete request. Exactly one answer must follow, now or later. */
    void (*on_request)(struct http_request *r, void *arg);
    /* The connection was lost before the answer: the request must not be used any more. May be NULL if on_request
     * answers every request at once. */
    void (*on_abandoned)(struct http_request *r, void *arg);
    /* The client has read what made http_stream_write() return false. May be NULL. */
    void (*on_drain)(struct http_request *r, void *arg);
    /* An accepted connection has ended, for whatever reason. May be NULL. */
    void (*on_close)(struct http_conn *c, void *arg);
    void *arg;
};

/* Listens at an IPv4 or IPv6 literal; port 0 takes a free one. config is copied. ERR_BUSY: the address is in use;
 * ERR_INVALID: it is not an address of this host; ERR_IO. After an error, the loop must run to free the server. */
int http_server_open(uv_loop_t *loop, const struct http_server_config *config, const char *ip, uint16_t port,
                     struct http_server **ret);
uint16_t http_server_port(const struct http_server *s);
/* Stops listening and closes all connections. The server is freed before cb is called. */
void http_server_close(struct http_server *s, void (*cb)(void *arg), void *arg);

/* Closes each connection with an open request whose tag is set and selected. Not from within a callback. */
void http_server_drop(struct http_server *s, bool (*selects)(uint64_t tag, void *arg), void *arg);

/* Adds a header to whatever response the request gets. Bytes of the value that are not printable ASCII become '?'. */
void http_add_header(struct http_request *r, const char *name, struct str value);
/* Answers the request, which must not be used afterwards. Date, Content-Length and Connection are added to the given
 * headers; content_type may be NULL. All arguments are copied. The body of an answer to HEAD is counted but not
 * sent. */
void http_respond(struct http_request *r, int status, const char *content_type, const struct http_header *headers,
                  uint32_t n_headers, const void *body, size_t body_len);
/* The same, but takes over the body, which becomes empty, and does not copy it. */
void http_respond_buf(struct http_request *r, int status, const char *content_type, const struct http_header *headers,
                      uint32_t n_headers, struct buf *body);
/* Sends no answer at all, as old versions of libprocess expect it. The connection stays open. */
void http_respond_nothing(struct http_request *r);

/* An answer whose body is produced piece by piece: begin, any number of writes, end. HTTP/1.1 clients get it in
 * chunks; for HTTP/1.0 the end of the connection marks the end of the body. The request is valid until
 * http_stream_end() or on_abandoned. */
void http_stream_begin(struct http_request *r, int status, const char *content_type, const struct http_header *headers,
                       uint32_t n_headers);
/* The same for a body whose length is known. Exactly that many bytes must follow. Also for Thrift without HTTP. */
void http_stream_begin_sized(struct http_request *r, int status, const char *content_type,
                             const struct http_header *headers, uint32_t n_headers, size_t length);
/* Whether the client needs the length in advance: for a Thrift frame, or to detect a truncated body in HTTP/1.0. */
bool http_needs_length(const struct http_request *r);
/* Sends the bytes of part, which becomes empty. All that is written in one pass of the loop is sent together, so events
 * can be written one by one. Returns false when LIMIT_HTTP_STREAM_BYTES or more wait for the
 * client: the caller should then pause until on_drain. */
bool http_stream_write(struct http_request *r, struct buf *part);
/* For that long from now, the client need not read at the minimum rate. The caller must bound the number of such
 * requests, and what it writes to them. */
void http_allow_pause(struct http_request *r, uint64_t ms);
void http_stream_end(struct http_request *r);
/* Ends a response that cannot be completed. The connection is closed, so the client sees that the body is truncated. */
void http_stream_abort(struct http_request *r);
/* The client has closed its side of the connection. It may still read, or be gone, which only a write would show. */
bool http_client_ended(const struct http_request *r);

#endif
