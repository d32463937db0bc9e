/* HTTP for the client, by libcurl: it brings tokens, passwords, Kerberos, TLS, proxies, and redirects to the leader. */
#ifndef AURORA_ADMIN_CLIENT_LIB_HTTP_H
#define AURORA_ADMIN_CLIENT_LIB_HTTP_H

#include "admin/client/lib/clusters.h"

struct http_exchange {
    struct cluster *cluster;
    const char *path; /* "/api", appended to the scheduler's URL */
    struct str body;  /* unset: GET, otherwise POST */
    const char *content_type;
    bool has_secret; /* in the body: it follows no redirect from HTTPS to HTTP, and plain HTTP causes a warning */
    bool is_once;    /* it must not reach a scheduler twice */
    bool may_write;  /* it must not reach a leader that is too old */
    bool is_retried; /* by the caller, if there is no response */
    /* Gets each piece of the answer; ends the transfer by returning false. NULL: `answer` gets the whole. */
    bool (*on_piece)(struct str piece, void *arg);
    bool only_success; /* on_piece gets only a response with status 200; any other goes to `answer` */
    /* With on_piece: called at least once a second, also while nothing arrives; ends the transfer by returning false.
     * Both may run other exchanges that have no on_piece. May be NULL. */
    bool (*on_tick)(void *arg);
    void *arg;
    long timeout_ms; /* for the whole exchange; 0: the default */

    /* results */
    long status;       /* 0: there was no answer, and `error` says why */
    struct buf answer; /* the caller releases it */
    struct buf error;
    bool is_explained;  /* `error` has the scheduler's plain words for a denial, although there is a status */
    bool missed_leader; /* it has reached no leader of a group, so even a write may be sent again */
    bool is_untrusted;  /* a retry is useless: the server has no valid certificate, or the leader is too old */
};

/* Refuses a leader of ours that is older than PREVIOUS_RELEASE: its response is dropped, and no write is sent to it. */
void http_run(struct http_exchange *x);
/* The exit status for an exchange that is untrusted or denied. */
enum status http_denial_status(const struct cluster *c);
void http_release(struct http_exchange *x);
/* Whether a request to this URL leaves the machine unencrypted. */
bool http_is_exposed(const char *url);
/* For a child after fork(): leaves the open connections to the parent. The child must end with _exit(). */
void http_forget_connections(void);

#endif
