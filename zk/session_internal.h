/* What the files of a session share:
 *
 *   session.c     the life of the session: its states and listeners, the client library on the event loop
 *   resolver.c    host names to addresses
 *   requests.c    requests and watches */
#ifndef AURORA_ZK_SESSION_INTERNAL_H
#define AURORA_ZK_SESSION_INTERNAL_H

#include "core/base/buf.h"
#include "zk/session.h"

#include <zookeeper/zookeeper.h>

enum zk_state {
    ZK_STATE_CONNECTING, /* a new session is being made */
    ZK_STATE_CONNECTED,
    ZK_STATE_DISCONNECTED, /* the session may live on */
    ZK_STATE_EXPIRED,      /* it is over; the client's handle must be replaced */
    ZK_STATE_FAILED,       /* there never was one; the client's handle must be replaced */
    ZK_STATE_REFUSED,      /* by the credentials: there will be no other one */
    ZK_STATE_CLOSING,
};

/* ---- resolver.c ---- */

/* Finds the addresses of "host:port,host:port". Names are looked up in libuv's pool, since the client would block. */
struct zk_resolver {
    uv_loop_t *loop;
    char *endpoints;
    unsigned next;      /* endpoint */
    struct buf servers; /* "ip:port,ip:port" */
    uv_getaddrinfo_t request;
    bool running;
    /* All endpoints have been tried, or the rest was cancelled. `servers` may be empty. */
    void (*done)(void *arg);
    void *arg;
};

/* ERR_INVALID: endpoints cannot be parsed. */
int zk_resolver_init(struct zk_resolver *r, uv_loop_t *loop, const char *endpoints, void (*done)(void *arg), void *arg);
void zk_resolver_release(struct zk_resolver *r);
/* Calls done() now or later. Not while it runs. */
void zk_resolver_start(struct zk_resolver *r);
/* Makes a running resolver end soon. */
void zk_resolver_cancel(struct zk_resolver *r);

/* ---- requests.c ---- */

/* Requests and watches of a session. */
struct zk_requests {
    struct zk_request *first;
    unsigned n;
    struct zk_watch *watches;
};

/* The session is over, and with it all its watches. */
void zk_free_watches(struct zk_session *z);
/* No request or watch calls back any more. */
void zk_abandon_requests(struct zk_session *z);

/* ---- session.c ---- */

struct zk_session {
    uv_loop_t *loop;
    char *chroot, *digest;
    uint32_t timeout_ms;    /* asked for */
    uint32_t negotiated_ms; /* 0: there is no session */
    enum zk_state state;
    int64_t id;
    uint64_t heard_ms; /* when the last bytes from a server were read */
    struct zk_resolver resolver;
    struct zk_requests requests;

    zhandle_t *zh;
    int in_client;   /* depth of calls into the client, during which its callbacks run */
    uv_poll_t *poll; /* allocated by itself: it outlives its file descriptor while it is being closed */
    int poll_fd;
    uv_timer_t timer;  /* the client's next deadline, or when to connect again */
    uv_timer_t expiry; /* when the session must be taken for lost; while connected, see zk_expect_response() */

    struct zk_listener *listeners;
    int telling; /* depth of calls to listeners */
    struct stat *gauge[5], *count[5];

    uv_work_t close_work;
    int close_fd; /* the connection, while it is closed; -1: none */
    void (*close_cb)(void *arg);
    void *close_arg;
    unsigned open_handles;
};

/* Surround every call that may use the client's socket. */
void zk_enter_client(struct zk_session *z);
void zk_leave_client(struct zk_session *z);

#endif
