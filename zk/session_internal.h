/* What the files of a session share:
 *
 *   session.c     the life of the session: its states and listeners, the client library on the event loop
 *   resolver.c    the servers' addresses, and which one to try next
 *   requests.c    requests and watches */
#ifndef AURORA_ZK_SESSION_INTERNAL_H
#define AURORA_ZK_SESSION_INTERNAL_H

#include "zk/session.h"

#include <zookeeper/zookeeper.h>

enum zk_state {
    ZK_STATE_CONNECTING, /* a new session is being made */
    ZK_STATE_CONNECTED,
    ZK_STATE_DISCONNECTED, /* the session may live on */
    ZK_STATE_EXPIRED,      /* it is over; the client's handle must be replaced */
    ZK_STATE_REFUSED,      /* by the credentials: there will be no other one */
    ZK_STATE_CLOSING,
};

/* ---- resolver.c ---- */

enum { ZK_ENDPOINTS_MAX = 16, ZK_ADDRESSES_MAX = 32 /* of one name */, ZK_ADDRESS_BYTES = 72 };

struct zk_address {
    char text[ZK_ADDRESS_BYTES]; /* "ip:port" */
    uint64_t due_ms;             /* of the next attempt, at the earliest; 0: it has never been tried */
};

/* One "host:port" of the configuration. */
struct zk_endpoint_name {
    struct zk_resolver *resolver;
    char host[256];
    uint16_t port;
    struct zk_address addresses[ZK_ADDRESSES_MAX];
    unsigned n_addresses;
    uv_getaddrinfo_t request;
    bool resolving, failed;
    uint64_t due_ms; /* of the next lookup, at the earliest */
};

/* Knows the addresses of "host:port,host:port". Names are looked up in libuv's pool, since the client would block. */
struct zk_resolver {
    uv_loop_t *loop;
    struct zk_endpoint_name names[ZK_ENDPOINTS_MAX];
    unsigned n_names, first;
    unsigned running;           /* lookups; the resolver may be freed when there is none */
    void (*changed)(void *arg); /* a lookup has ended */
    void *arg;
};

/* ERR_INVALID: endpoints cannot be parsed. */
int zk_resolver_init(struct zk_resolver *r, uv_loop_t *loop, const char *endpoints, void (*changed)(void *arg),
                     void *arg);
/* Returns the address that has not been tried for the longest time, valid until the loop continues. NULL: ask again
 * after *ret_wait_ms or changed(). Also looks the names up again, in the background. */
const char *zk_resolver_next(struct zk_resolver *r, uint64_t *ret_wait_ms);
bool zk_resolver_knows(const struct zk_resolver *r, const char *address);
/* The number of addresses. A name without any counts as one. */
unsigned zk_resolver_count(const struct zk_resolver *r);
/* Makes the running lookups end soon. */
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
    uint64_t alive_until_ms; /* see zk_session_left_ms() */
    struct zk_resolver resolver;
    struct zk_requests requests;

    char server[ZK_ADDRESS_BYTES]; /* of the latest attempt to connect */
    uint64_t attempt_ms;           /* when that began */
    unsigned attempts, timeouts;   /* since the last connection; those that a silent server has cost */

    zhandle_t *zh;
    int in_client;   /* depth of calls into the client, during which its callbacks run */
    uv_poll_t *poll; /* allocated by itself: it outlives its file descriptor while it is being closed */
    int poll_fd;
    uv_timer_t timer;      /* the client's next deadline, or when to connect again */
    uv_timer_t expiry;     /* when the session must be taken for lost */
    uv_timer_t probe;      /* while connected: the next request that proves the session alive */
    uv_timer_t silence;    /* when to leave a server that has not responded */
    uint64_t silent_at_ms; /* when that timer is due */

    struct zk_listener *listeners;
    int telling; /* depth of calls to listeners */
    struct stat *gauge[5], *count[5];

    uv_work_t close_work;
    int close_fd; /* the connection, while it is closed; -1: none */
    bool client_closed;
    void (*close_cb)(void *arg);
    void *close_arg;
    unsigned open_handles;
};

/* A server has responded to a request that was made at this time. */
void zk_note_response(struct zk_session *z, uint64_t sent_ms);
/* Surround every call that may use the client's socket. */
void zk_enter_client(struct zk_session *z);
void zk_leave_client(struct zk_session *z);

#endif
