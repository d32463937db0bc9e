/* Shared by the files of libprocess; not for other files.
 *
 *   libprocess.c          processes, sending, linking, start and end
 *   libprocess_peer.c     outgoing connections
 *   libprocess_local.c    messages between our own processes
 *   libprocess_receive.c  messages from other hosts
 *   libprocess_wire.c     the form of a message
 *   libprocess_tls.c      the settings of TLS
 *
 * A call by a process only queues work. The pump, an idle handle that is active while there is work, does it in the
 * next pass of the loop. So handlers never run within a call, and all messages that one pass sends to one address
 * leave in one write. */
#ifndef AURORA_NET_LIBPROCESS_IMPL_H
#define AURORA_NET_LIBPROCESS_IMPL_H

#include "core/base/hash.h"
#include "net/channel.h"
#include "net/libprocess.h"
#include "net/libprocess_wire.h"

#include <utlist.h>

/* One process watches another. */
struct lp_link {
    struct lp_process *process;
    struct upid to;
    struct lp_peer *peer;            /* NULL: `to` is one of our own processes */
    struct lp_link *prev, *next;     /* in peer->links or libprocess.local_links */
    struct lp_link *p_prev, *p_next; /* in process->links */
};

struct lp_process {
    struct libprocess *lp;
    struct upid self;
    char self_text[UPID_TEXT_MAX];
    struct lp_handlers handlers;
    struct lp_link *links;
    uint64_t serial;   /* an id can be used again */
    UT_hash_handle hh; /* by self.id */
    struct lp_process *next_dead;
};

/* A remote address that we send to, or that is linked. */
struct lp_peer {
    struct libprocess *lp;
    uint64_t key;
    struct sockaddr_storage addr;
    struct lp_conn *conn; /* NULL while `failing` */
    struct buf out;       /* messages that were not given to conn yet */
    struct lp_link *links;
    struct lp_peer *prev, *next; /* in libprocess.dirty, the work of the pump */
    bool is_dirty;
    bool failing; /* the pump will call peer_end() */
    UT_hash_handle hh;
};

/* One outgoing connection. It is freed when its channel has closed. */
struct lp_conn {
    struct channel ch;
    uv_timer_t *timer; /* limits the time to connect, and the time of a retired connection */
    struct libprocess *lp;
    struct lp_peer *peer; /* NULL: retired, see peer_reconnect() */
    struct lp_conn *prev, *next;
    bool connected;
};

/* A message or exit event between two of our own processes. */
struct lp_local {
    struct lp_local *prev, *next;
    bool is_exit;
    struct upid from; /* of an exit event: the process that has ended */
    char to[UPID_ID_MAX + 1];
    uint64_t to_serial; /* of an exit event: an id can be used again */
    char *name;
    uint8_t *body;
    size_t n;
};

struct libprocess {
    struct libprocess_config cfg;
    uv_loop_t *loop;
    struct http_server *server;
    uv_idle_t *pump;
    uint32_t ip; /* advertised, in network byte order */
    uint16_t port;
    struct lp_process *processes, *dead;
    struct lp_link *local_links;
    struct lp_counter *counters;
    struct lp_peer *peers;
    struct lp_peer *dirty;
    unsigned n_dirty;
    struct lp_conn *conns;
    struct lp_local *local;
    unsigned n_local;
    size_t local_bytes;
    uint64_t next_serial;
    struct lp_http_handlers http;
    struct stat *sent, *received, *unknown, *dropped, *exits;
    bool closing;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* ---- libprocess.c ---- */
/* Our process with that id, or NULL. */
struct lp_process *lp_find(struct libprocess *lp, const char *id);
/* Starts the pump. */
void lp_kick(struct libprocess *lp);
void lp_count(struct stat *st);

/* ---- libprocess_local.c ---- */
int lp_local_send(struct lp_process *from, const struct upid *to, const char *name, const void *body, size_t n);
/* Queues the event that `who` has ended. */
void lp_local_exit(struct lp_process *to, const struct upid *who);
/* Delivers what is queued now. What the handlers add waits for the next pass of the loop. */
void lp_local_deliver(struct libprocess *lp);
void lp_local_drop_all(struct libprocess *lp);

/* ---- libprocess_receive.c ---- */
/* Starts the HTTP server that receives messages. */
int lp_receive_start(struct libprocess *lp);

/* ---- libprocess_peer.c ---- */
/* Finds the peer with that address. If there is none, creates it and starts to connect. ERR_FULL. */
int peer_get(struct libprocess *lp, uint32_t ip, uint16_t port, struct lp_peer **ret);
/* Schedules peer_pump(). */
void peer_touch(struct lp_peer *p);
/* Sends what waits, or ends a failing peer. Called by the pump. */
void peer_pump(struct lp_peer *p);
/* Closes the connection, drops what waits, calls on_exited for every link (unless libprocess is closing), and frees
 * the peer. */
void peer_end(struct lp_peer *p);
/* Replaces the connection by a new one. The old one is retired: it may complete the write under way. */
void peer_reconnect(struct lp_peer *p);
/* Bytes that wait for the peer. */
size_t peer_waiting(const struct lp_peer *p);
void conn_end(struct lp_conn *c);
void link_drop(struct lp_link *l);

#endif
