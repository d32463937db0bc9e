/* libprocess, the message transport of Mesos. Named processes share one listening port and send each other one-way
 * messages. A message is delivered at most once, and in order as long as the connection lasts.
 *
 * All messages to one address (ip:port) use one outgoing connection, which is kept open. If it fails, its queued
 * messages are dropped, and every process that is linked to the address is told. Messages to our own address do not
 * use the network; they too are delivered later and in order.
 *
 * Handlers are called from the loop, never from within a function of this header. */
#ifndef AURORA_NET_LIBPROCESS_H
#define AURORA_NET_LIBPROCESS_H

#include "core/base/buf.h"
#include "core/base/stats.h"
#include "core/base/str.h"

#include <uv.h>

enum { UPID_ID_MAX = 255, UPID_TEXT_MAX = 300 };

/* A process id, written as id@ip:port. The protocol knows IPv4 only. */
struct upid {
    char id[UPID_ID_MAX + 1];
    uint32_t ip; /* network byte order */
    uint16_t port;
};

/* Parses "id@1.2.3.4:5050". Host names are not resolved. ERR_MALFORMED. */
int upid_parse(struct str text, struct upid *ret);
/* Writes the id as text and returns out. */
const char *upid_text(const struct upid *u, char out[UPID_TEXT_MAX]);
bool upid_eq(const struct upid *a, const struct upid *b);
/* True unless the id is empty, or the ip or port is 0. */
bool upid_valid(const struct upid *u);

struct libprocess;
struct lp_process;
struct tls;

struct libprocess_config {
    uv_loop_t *loop;
    const char *ip;           /* to listen at; may be "0.0.0.0" */
    uint16_t port;            /* 0: a free one */
    const char *advertise_ip; /* NULL: ip; if that is 0.0.0.0, the first address of the host name, or 127.0.0.1 */
    uint16_t advertise_port;  /* 0: the port that we listen at */
    bool require_peer_address_ip_match; /* refuse messages whose sender has another ip than the connection */
    uint64_t connect_timeout_ms;        /* 0: LIMIT_LIBPROCESS_CONNECT_MS */
    size_t max_body_bytes;              /* of a received message; 0: LIMIT_LIBPROCESS_BODY_BYTES */
    size_t max_out_bytes;               /* that may wait for one address; 0: LIMIT_LIBPROCESS_OUT_BYTES */
    struct stats *stats;                /* may be NULL */
    /* NULL: no encryption. Otherwise all connections use it, in both directions. It outlives libprocess. */
    struct tls *tls;
};

/* The settings of TLS that Mesos has, from the environment: LIBPROCESS_SSL_ENABLED and others; see docs/security.md.
 * *ret is NULL if TLS is off. ERR_INVALID with one line in err_text. */
int libprocess_tls(struct tls **ret, struct buf *err_text);
/* Reads LIBPROCESS_REQUIRE_PEER_ADDRESS_IP_MATCH, with errors as above. */
int libprocess_ip_match(bool *ret, struct buf *err_text);

/* Starts to listen. ERR_BUSY: the address is in use; ERR_INVALID: it is not an IPv4 literal, or not an address of
 * this host; ERR_IO. */
int libprocess_new(const struct libprocess_config *c, struct libprocess **ret);
/* Closes all connections and frees all processes. No handler is called any more; cb comes last. */
void libprocess_close(struct libprocess *lp, void (*cb)(void *arg), void *arg);
uint16_t libprocess_port(const struct libprocess *lp);
/* The address was resolved from this host name; see tls_name_server(). An IP address is no name. */
void libprocess_name_peer(struct libprocess *lp, const struct sockaddr_in *address, const char *host);

struct lp_handlers {
    /* A message. name: its full type name, such as "mesos.scheduler.Event". from: the sender, or an empty id with ip
     * and port 0 if the sender gave no valid one. */
    void (*on_message)(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg);
    /* The connection to a linked process was lost, and with it the link. May be NULL. */
    void (*on_exited)(struct lp_process *p, const struct upid *peer, void *arg);
    void *arg;
    /* Receivers of our own kind need not send an HTTP answer to the process's messages. Mesos always sends one. Nobody
     * reads it, but it costs a packet and wakes the sender. */
    bool no_answers;
};

/* Creates a process. id is copied. ERR_EXISTS. */
int lp_spawn(struct libprocess *lp, const char *id, const struct lp_handlers *h, struct lp_process **ret);
/* Creates a process named prefix(N), where N counts from 1 for each prefix. */
int lp_spawn_numbered(struct libprocess *lp, const char *prefix, const struct lp_handlers *h, struct lp_process **ret);
/* Ends the process: no handler is called for it any more, and messages to it are refused. It may end itself in a
 * handler. */
void lp_terminate(struct lp_process *p);
const struct upid *lp_self(const struct lp_process *p);

/* Queues a copy of the message; n may be 0. Success does not mean delivery: a message to an invalid or unreachable
 * process is dropped. ERR_TOO_BIG: the body exceeds LIMIT_LIBPROCESS_BODY_BYTES. ERR_FULL: there are too many peers,
 * or too many bytes wait for this one; its connection is then closed as if it had failed. */
int lp_send(struct lp_process *p, const struct upid *to, const char *name, const void *body, size_t n);
/* The bytes that wait for the peer with that address. */
size_t lp_unsent_bytes(const struct lp_process *p, const struct upid *to);
/* Connects to the peer's address, if that is not done yet, and watches the connection: on_exited is called once when
 * it fails or closes. If the peer is one of our own processes, on_exited is called when it terminates. */
void lp_link(struct lp_process *p, const struct upid *peer);
/* The same, but always opens a new connection. The old one is closed without a call of on_exited. */
void lp_relink(struct lp_process *p, const struct upid *peer);

/* For HTTP requests that are not messages; see http_server_config. The last two functions may be NULL. */
struct http_request;
struct lp_http_handlers {
    void (*on_request)(struct http_request *r, void *arg);
    void (*on_abandoned)(struct http_request *r, void *arg);
    void (*on_drain)(struct http_request *r, void *arg);
    void *arg;
};
/* Without handlers, such requests get 404. Any request of a web page gets 403. */
void libprocess_on_http(struct libprocess *lp, const struct lp_http_handlers *h);

#endif
