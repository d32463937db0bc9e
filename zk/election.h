/* Leader election and advertisement below one znode, in the form of Curator, which Aurora's schedulers and clients know
 * (apache/aurora discovery/CuratorSingletonService.java, curator LockInternals.java). Each candidate has a node
 * `_c_<uuid>-lock-<10 digits>`; the leader also has `member_<10 digits>` with its address as JSON. */
#ifndef AURORA_ZK_ELECTION_H
#define AURORA_ZK_ELECTION_H

#include "zk/line.h"
#include "zk/session.h"

struct zk_election;

struct zk_endpoint {
    char host[256];
    uint16_t port;
    uint16_t https_port;  /* 0: none */
    uint16_t thrift_port; /* 0: none. Only published; schedulers do not read it. */
};

struct zk_election_config {
    struct zk_session *session;
    const char *path; /* -serverset_path */
    struct zk_endpoint self;
    const char *endpoint_name; /* -serverset_endpoint_name: "http" */
    const char *uuid;          /* unique to this candidate; 36 characters; may be marked (zk/line.h) */
    void (*on_elected)(void *arg);
    /* This process was elected and no longer is, because the session was lost or its candidate was deleted. It has no
     * candidate until zk_election_join() is called again. */
    void (*on_defeated)(const char *why, void *arg);
    /* The advertised leader: once it is known, and after each change. NULL: none, or more than one. */
    void (*on_leader)(const struct zk_endpoint *leader, void *arg);
    /* zk_election_line() may have changed. May be NULL. */
    void (*on_line)(void *arg);
    /* The path cannot be used, for lack of permission. Last callback. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

/* Strings are copied. Follows the advertised leader from now on; zk_election_join() makes this process a candidate. */
int zk_election_new(const struct zk_election_config *c, struct zk_election **ret);
void zk_election_join(struct zk_election *e);
/* Deletes the own candidate, which must be marked and not advertised. */
void zk_election_withdraw(struct zk_election *e);
const struct zk_line *zk_election_line(const struct zk_election *e);
/* There are several advertisements, or one that cannot be read. */
bool zk_election_ambiguous(const struct zk_election *e);
/* Deletes the candidates of zk_line.ahead. */
void zk_election_evict(struct zk_election *e);
/* Creates or deletes the own pin. The candidate must be marked. */
void zk_election_pin(struct zk_election *e, bool pin);
/* Advertises this process, which has been elected. The node is created again if somebody deletes it. A marked
 * candidate first deletes the advertisements of evicted leaders and of its own lost sessions. */
void zk_election_advertise(struct zk_election *e);
/* If connected, removes the advertisement and the candidate. No callback runs after the call. */
void zk_election_free(struct zk_election *e);

/* Write and read an advertisement's JSON. The host may contain only letters, digits and -._:[]%. ERR_MALFORMED.
 *
 * Clients use the endpoint named "https", if there is one. Only the operator knows whether they trust the certificate,
 * so that name is used only if the flag says so. The other schedulers find the HTTPS port under "tls" in any case. */
enum zk_readers { ZK_OUR_READERS, ZK_AURORAS_READERS };
void zk_service_write(struct buf *out, const struct zk_endpoint *e, const char *endpoint_name, enum zk_readers readers);
int zk_service_read(struct str json, struct zk_endpoint *ret);

#endif
