/* Posts JSON to http:// and https:// URLs, whose hosts may be names. A login in the URL is sent with HTTP Basic. */
#ifndef AURORA_NET_HTTP_POST_H
#define AURORA_NET_HTTP_POST_H

#include "core/base/str.h"
#include "net/http.h"

#include <uv.h>

struct http_poster;

struct http_post {
    struct str url, body; /* copied */
    bool is_get;          /* a GET without a body instead */
    /* Copied, too. Content-Type is application/json, and User-Agent aurora-scheduler, unless among them. */
    const struct http_header *headers;
    uint32_t n_headers;
    uint64_t timeout_ms; /* for everything, the look-up of the name included */
    size_t max_answer_bytes;
    /* Called once, from the loop and never from within http_post(). err is 0, and `answer` is valid until cb returns;
     * or it is one of those of http_client.h, ERR_NOT_FOUND (the host has no address), or ERR_INVALID (the URL). */
    void (*cb)(const struct http_post *post, int err, int status, struct str answer);
    void *arg; /* for cb, like id */
    uint64_t id;
    int64_t retry_after_secs; /* for cb: the response's Retry-After; 0 if that is missing, invalid or past */
};

/* tls: whom to trust for https:// URLs; must outlive the poster. NULL: they are invalid. */
struct http_poster *http_poster_new(uv_loop_t *loop, struct tls *tls);
void http_post(struct http_poster *p, const struct http_post *post);
/* Drops all posts without calling their cb, and frees the poster. */
void http_poster_close(struct http_poster *p);

#endif
