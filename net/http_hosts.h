/* What HTTP servers hold for their clients, in total and for each address: connections, bytes of requests, and bytes of
 * answers that have not been read. Nobody may take so much that others go without. The ports of a process share one
 * table. */
#ifndef AURORA_NET_HTTP_HOSTS_H
#define AURORA_NET_HTTP_HOSTS_H

#include "net/addr.h"

struct http_host;

struct http_use {
    uint32_t connections;
    size_t request_bytes; /* received, and not answered yet */
    size_t answer_bytes;
};

struct http_hosts {
    struct http_use limit; /* of all */
    struct http_use share; /* of one address */
    /* Whether many clients have this address, such as that of a proxy. It has no share of its own. May be NULL. */
    bool (*is_common)(struct ip ip, void *arg);
    void *arg;
    /* Internal; zeroed at first. */
    struct http_use used;
    struct http_host *by_ip;
};

/* What a server asks for one connection. The host lives as long as it has connections. */
struct http_host *http_host_join(struct http_hosts *t, struct ip ip);
void http_host_leave(struct http_hosts *t, struct http_host *h);
/* The connection used *before, and now uses `now`, which *before becomes. */
void http_host_update(struct http_hosts *t, struct http_host *h, struct http_use *before, struct http_use now);

/* 0, or the status for a client that gets no more: 429 if it has more than its share, 503 if all together have too
 * much. -1: it has been refused so many connections that it gets no answer. */
int http_host_refuses_connection(const struct http_hosts *t, const struct http_host *h);
int http_host_refuses_request(const struct http_hosts *t, const struct http_host *h);
int http_host_refuses_answer(const struct http_hosts *t, const struct http_host *h);
size_t http_host_answer_bytes(const struct http_host *h);

#endif
