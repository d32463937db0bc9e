/* A ZooKeeper session on the event loop. It drives ZooKeeper's single-threaded C client with libuv and avoids its
 * traps: libuv resolves host names, since the client would block; the client gets one address at a time, since it would
 * skip some and wait too long for others; the socket is polled anew around every call; and while disconnected a local
 * timer notices that the session has expired.
 *
 * After a session is lost, a new one is made automatically. Its users (group, election, detector) are told and start
 * over. */
#ifndef AURORA_ZK_SESSION_H
#define AURORA_ZK_SESSION_H

#include "core/base/err.h"
#include "core/base/stats.h"
#include "core/base/str.h"

#include <uv.h>

struct buf;
struct zk_session;

enum zk_event {
    ZK_CONNECTED,   /* a new session, without the ephemeral nodes and watches of an earlier one */
    ZK_SUSPENDED,   /* the connection is lost; the session may live on */
    ZK_RECONNECTED, /* the same session again, with its ephemeral nodes and watches */
    ZK_LOST,        /* the session has expired, or may have, after being disconnected for that long */
    ZK_AUTH_FAILED, /* wrong credentials: there will be no other session */
};

struct zk_session_config {
    uv_loop_t *loop;
    const char *endpoints;       /* "host:port,[IPv6 address]:port" */
    const char *chroot;          /* NULL, or a "/path" that is put before every path */
    uint32_t session_timeout_ms; /* requested; the server may change it */
    /* "user:password" or NULL. With it, nodes are created so that everybody may read them, but only their creator may
     * change them. */
    const char *digest;
    struct stats *stats; /* zk_connection_state_*; may be NULL */
};

/* Strings are copied. Events start after the call. ERR_INVALID: endpoints cannot be parsed. */
int zk_session_new(const struct zk_session_config *c, struct zk_session **ret);
/* Ends the session, then calls cb. If connected, its ephemeral nodes are removed at once. No other callback runs after
 * this call. */
void zk_session_close(struct zk_session *z, void (*cb)(void *arg), void *arg);

/* Listeners are called in the order in which they were registered. */
struct zk_listener;
struct zk_listener *zk_listen(struct zk_session *z, void (*fn)(enum zk_event ev, void *arg), void *arg);
void zk_unlisten(struct zk_listener *l);

bool zk_connected(const struct zk_session *z);
uv_loop_t *zk_loop(const struct zk_session *z);
int64_t zk_session_id(const struct zk_session *z); /* 0 before the first connection */

/* How long the session is certain to last, even if no server answers any more: the rest of its timeout from the
 * sending of the last request that was answered, by the loop's time. 0 without a session. */
uint64_t zk_session_left_ms(const struct zk_session *z);

/* An urgent request has just been sent. If the server stays silent for `ms`, the session moves to another server of the
 * ensemble. Otherwise it waits for a third of the session timeout. */
void zk_expect_response(struct zk_session *z, uint64_t ms);

struct zk_result {
    /* 0, ERR_NOT_FOUND, ERR_EXISTS, ERR_REJECTED (set: the data have another version), ERR_REFUSED (no permission),
     * ERR_IO, or ERR_CLOSED (connection or session lost; the outcome is unknown). */
    int err;
    struct str path;         /* create: of the new node */
    struct str data;         /* get */
    int64_t owner;           /* get: session of an ephemeral node, otherwise 0 */
    int32_t version;         /* get: of the data; set: of the new data */
    int64_t modified_ms;     /* get, set: when the data was written, by the server's clock */
    const struct str *names; /* children, unordered */
    uint32_t n_names;
};
typedef void (*zk_cb)(const struct zk_result *r, void *arg); /* may be NULL */

/* Requests. cb is called once, after the call has returned, with data that is valid until cb returns. If the call
 * itself fails (ERR_CLOSED: not connected), cb is not called. Before a user is freed, zk_forget() cancels its
 * requests. */
enum zk_create_flags { ZK_PERSISTENT = 0, ZK_EPHEMERAL_NODE = 1, ZK_SEQUENTIAL = 2 };
int zk_create(struct zk_session *z, const char *path, struct str data, int flags, zk_cb cb, void *arg);
int zk_delete(struct zk_session *z, const char *path, zk_cb cb, void *arg);
int zk_get(struct zk_session *z, const char *path, zk_cb cb, void *arg);
int zk_children(struct zk_session *z, const char *path, zk_cb cb, void *arg);
/* Replaces the data if they still have this version. */
int zk_set(struct zk_session *z, const char *path, struct str data, int32_t version, zk_cb cb, void *arg);
/* The same as zk_get() and zk_children(), but calls changed(arg) once when what was read changes. Not after the session
 * is lost. */
int zk_get_watch(struct zk_session *z, const char *path, void (*changed)(void *arg), zk_cb cb, void *arg);
int zk_children_watch(struct zk_session *z, const char *path, void (*changed)(void *arg), zk_cb cb, void *arg);
/* Creates the path and its parents as empty persistent nodes. Succeeds if the path exists, even if we may not create
 * nodes there. */
int zk_ensure_path(struct zk_session *z, const char *path, zk_cb cb, void *arg);
/* After ERR_REFUSED: says, for people, what could not be done with the path, and why. */
void zk_refusal(const struct zk_session *z, const char *what, const char *path, struct buf *out);
/* Cancels all requests and watches with this arg. */
void zk_forget(struct zk_session *z, void *arg);

#endif
