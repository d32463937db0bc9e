#include "net/http_hosts.h"

#include "core/base/alloc.h"
#include "core/base/limits.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

struct http_host {
    struct ip ip;
    bool is_common;
    struct http_use used;
    UT_hash_handle hh;
};

struct http_host *http_host_join(struct http_hosts *t, struct ip ip)
{
    struct http_host *h;
    struct ip key = ip_client(ip);
    HASH_FIND(hh, t->by_ip, &key, sizeof(key), h);
    if (!h) {
        h = xcalloc(1, sizeof(*h));
        h->ip = key;
        h->is_common = t->is_common && t->is_common(ip, t->arg);
        HASH_ADD(hh, t->by_ip, ip, sizeof(h->ip), h);
    }
    h->used.connections++;
    t->used.connections++;
    return h;
}

void http_host_leave(struct http_hosts *t, struct http_host *h)
{
    assert(h->used.connections > 0);
    t->used.connections--;
    if (--h->used.connections) return;
    assert(!h->used.request_bytes && !h->used.answer_bytes);
    HASH_DEL(t->by_ip, h);
    free(h);
}

void http_host_update(struct http_hosts *t, struct http_host *h, struct http_use *before, struct http_use now)
{
    h->used.request_bytes += now.request_bytes - before->request_bytes;
    t->used.request_bytes += now.request_bytes - before->request_bytes;
    h->used.answer_bytes += now.answer_bytes - before->answer_bytes;
    t->used.answer_bytes += now.answer_bytes - before->answer_bytes;
    *before = now;
}

static int judge(const struct http_host *h, bool over_share, bool over_limit)
{
    if (over_share && !h->is_common) return 429;
    return over_limit ? 503 : 0;
}

int http_host_refuses_connection(const struct http_hosts *t, const struct http_host *h)
{
    if (!h->is_common && h->used.connections > t->share.connections + LIMIT_HTTP_REFUSED_CONNECTIONS) return -1;
    return judge(h, h->used.connections > t->share.connections, t->used.connections > t->limit.connections);
}

int http_host_refuses_request(const struct http_hosts *t, const struct http_host *h)
{
    return judge(h, h->used.request_bytes > t->share.request_bytes, t->used.request_bytes > t->limit.request_bytes);
}

int http_host_refuses_answer(const struct http_hosts *t, const struct http_host *h)
{
    return judge(h, h->used.answer_bytes > t->share.answer_bytes, t->used.answer_bytes > t->limit.answer_bytes);
}

size_t http_host_answer_bytes(const struct http_host *h)
{
    return h->used.answer_bytes;
}
