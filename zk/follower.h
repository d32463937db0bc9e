/* What all users of a znode do alike: they start over with each connection, retry after errors, and give up without
 * permission. A follower is the first member of its owner, which is the argument of its requests and callbacks. */
#ifndef AURORA_ZK_FOLLOWER_H
#define AURORA_ZK_FOLLOWER_H

#include "zk/session.h"

struct zk_follower {
    /* Set by the owner. */
    struct zk_session *session;
    uint64_t retry_ms;
    void (*on_event)(enum zk_event ev, void *owner); /* before resume() */
    void (*resume)(void *owner);                     /* the session is connected, or a retry is due */
    void (*on_failed)(const char *why, void *arg);   /* called once at most */
    void *arg;
    /* Read-only for the owner. */
    char *path;
    bool has_failed;
    struct zk_listener *listener;
    uv_timer_t *retry; /* allocated by itself, since closing it takes longer than freeing the owner */
};

bool zk_path_is_valid(const char *path);
/* Copies the path. Calls resume() before it returns if the session is connected. */
void zk_follower_open(struct zk_follower *f, const char *path);
/* Returns whether the request has failed. ERR_REFUSED then ends in on_failed(), whose text says that there is no
 * permission to do `what`. Any other error is retried. */
bool zk_follower_troubled(struct zk_follower *f, int err, const char *what);
/* Cancels the owner's requests. No callback runs after the call. */
void zk_follower_close(struct zk_follower *f);

#endif
