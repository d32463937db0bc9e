/* Shared by the files of the HTTP server; not for other files.
 *
 *   http_server.c  listening, time-outs, closing
 *   http_admit.c   which new connections are served
 *   http_conn.c    one connection: reads requests, calls the handler, writes answers
 *   http_answer.c  the functions that handlers call to answer
 *
 * These functions never call a handler themselves, except that http_server_close() calls on_abandoned. What an
 * answer makes possible, such as parsing the next request, is deferred to the next pass of the loop. */
#ifndef AURORA_NET_HTTP_SERVER_H
#define AURORA_NET_HTTP_SERVER_H

#include "net/channel.h"
#include "net/http.h"
#include "net/http_parser.h"
#include "net/thrift_wire.h"

#include <utlist.h>

enum { SPARE_REQUESTS = 64 };

/* What a connection waits for. Each kind has one fixed time-out, so that a list in order of entry is also in order
 * of expiry. */
enum http_wait {
    WAIT_NONE,    /* a handler, which may take any time */
    WAIT_IDLE,    /* the next request */
    WAIT_REQUEST, /* the rest of a request */
    WAIT_BARE,    /* the blank line after a request line, which may never come */
    WAIT_WRITE,   /* the client, which reads slowly */
    WAIT_LINGER,  /* the client's end of the connection after ours */
    WAIT_RESERVE, /* the only request of a connection above a limit, and the end of that connection */
    WAIT_KINDS
};

enum request_state {
    REQUEST_OPEN,
    REQUEST_STREAMING, /* the answer has begun */
    REQUEST_ANSWERED   /* the answer is complete, and waits for those of earlier requests */
};

struct request {
    struct http_request pub; /* must be first: handlers hold a pointer to it */
    struct http_msg msg;
    struct request *prev, *next; /* in http_conn.requests or http_server.spare */
    uint64_t start_ns;
    enum request_state state;
    bool is_head;
    bool is_chunked;
    bool close_after;
    bool drain_wanted;
    struct buf more_headers;    /* http_add_header() */
    struct buf held, held_body; /* the answer, while earlier ones are not complete */
    size_t body_bytes;          /* the part of http_conn.request_bytes that is due to this request */
    size_t accounted;           /* the part of http_conn.held_bytes that is due to this request */
    size_t charged;             /* http_charge() */
};

struct http_conn {
    struct channel ch;
    struct http_server *server;
    struct http_conn *prev, *next;                   /* in http_server.conns */
    struct http_conn *wait_prev, *wait_next;         /* in http_server.waiting[wait] */
    struct http_conn *deferred_prev, *deferred_next; /* in http_server.later */
    struct http_parser parser;
    struct thrift_wire *thrift; /* NULL: it speaks HTTP */
    struct request *current;    /* being read */
    struct request *requests;   /* complete and not yet answered, in order of arrival */
    uint32_t n_requests;
    struct buf unparsed;    /* received while the client had too many unanswered requests */
    struct buf out;         /* output that is collected during a pass of the loop or a write */
    size_t held_bytes;      /* of answers that wait for earlier ones */
    size_t request_bytes;   /* bodies of unanswered requests */
    size_t charged_bytes;   /* the sum of request.charged */
    int rejection;          /* the connection is above a limit: the status for all but health checks; otherwise 0 */
    struct http_host *host; /* NULL: without limits of its own */
    struct http_use used;
    enum http_wait wait;
    uint64_t wait_since;
    uint64_t wait_mark;       /* WAIT_WRITE: bytes that the client had acknowledged when the wait began */
    uint64_t waited_ms;       /* in completed waits of the kind WAIT_WRITE, since the client's rate was last checked */
    uint64_t waited_mark;     /* bytes that the client had acknowledged when the first of those waits began */
    uint64_t may_pause_until; /* on the loop's clock: http_allow_pause() */
    bool has_begun;           /* its first byte has arrived */
    unsigned corked;          /* while > 0, output is collected and not written */
    bool is_deferred;
    uint32_t full_buffers; /* read in a row in this turn */
    bool yielded;          /* its turn is over, and continues in the next pass of the loop */
    bool peer_ended;
    bool no_more_requests; /* further input is ignored */
    bool must_close;       /* an answer said "Connection: close": requests after it cannot be answered */
    bool write_failed;     /* answers are dropped; requests that were received are still handled */
    bool lingering;        /* our side is closed; further input is ignored */
};

struct http_server {
    uv_loop_t *loop;
    struct listener listener;
    uv_timer_t timer;
    uv_idle_t idle; /* runs while `deferred` is not empty */
    struct http_server_config cfg;
    struct http_conn *conns;
    uint32_t n_conns;
    struct http_conn *waiting[WAIT_KINDS];
    struct http_conn *deferred;
    unsigned n_deferred;
    struct request *spare; /* for reuse */
    uint32_t n_spare;
    uint64_t timer_due;  /* loop time, UINT64_MAX: stopped */
    bool timer_deferred; /* it was due, and waits until the loop has polled once more */
    struct stat_timer *stats[600];
    char date[40];
    int64_t date_sec;
    unsigned n_accepted; /* since the last run of `idle` */
    bool accepts_later;  /* a connection waits for the next run of `idle` */
    bool closing;
    unsigned n_handles;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* ---- http_server.c ---- */
/* Schedules conn_update() for the next pass of the loop. */
void server_defer(struct http_server *s, struct http_conn *c);
void server_undefer(struct http_server *s, struct http_conn *c);
/* Starts the time-out of that kind. */
void server_wait(struct http_conn *c, enum http_wait wait);
struct request *server_request_new(struct http_server *s);
void server_request_free(struct http_server *s, struct request *r);
/* Must be called when a handle of the server has closed; the last call frees the server. */
void server_handle_closed(struct http_server *s);
void server_count(struct http_server *s, int status, uint64_t start_ns);
const char *server_date(struct http_server *s);

/* ---- http_admit.c ---- */
void conn_accept(struct http_server *s);

/* ---- http_conn.c ---- */
/* Takes the connection that waits at the listener. Returns NULL if that fails. */
struct http_conn *conn_open(struct http_server *s);
/* Tells the table of hosts what the connection uses now. */
void conn_report_use(struct http_conn *c);
/* Closes the connection, drops its output and calls on_abandoned for its unanswered requests. Idempotent. */
void conn_close(struct http_conn *c);
/* Does whatever the state of the connection allows now: parse, write, read or stop reading, close. Calls handlers. */
void conn_update(struct http_conn *c);
/* Writes the collected output. Calls no handler. */
void conn_flush(struct http_conn *c);
/* Sends the body after the collected output. The buffer becomes empty. Not while another write is under way. */
void conn_write_body(struct http_conn *c, struct buf *body);
size_t conn_out_bytes(const struct http_conn *c);
/* The time-out that server_wait() has started is over. */
void conn_expired(struct http_conn *c);

/* ---- http_answer.c ---- */
/* Sends held answers, as far as no earlier one is missing. */
void conn_advance(struct http_conn *c);
/* Answers instead of a handler, after all earlier requests, and then closes the connection. why: NULL, or a text for
 * people. */
void conn_refuse(struct http_conn *c, int status, const char *why);

#endif
