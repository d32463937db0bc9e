#include "net/http_post.h"

#include "core/base/alloc.h"
#include "core/base/arena.h"
#include "core/base/err.h"
#include "core/base/text.h"
#include "net/handles.h"
#include "net/http_client.h"
#include "net/http_parser.h"
#include "net/url.h"

#include <netdb.h>
#include <stdlib.h>
#include <time.h>
#include <utlist.h>

struct post {
    struct http_poster *poster;
    struct post *prev, *next;
    struct http_post wanted;
    struct arena arena;
    struct str host; /* a name or a literal */
    uint16_t port;
    uv_timer_t *timer;       /* the time-out, or 0 ms for a URL that cannot be used */
    int timer_err;           /* what it means */
    uv_getaddrinfo_t lookup; /* its list is freed with the post */
    struct addrinfo *addresses, *at;
    struct http_call call;
    char ip[INET6_ADDRSTRLEN];
    bool looking_up, calling, ended;
};

struct http_poster {
    uv_loop_t *loop;
    struct http_client *client;
    struct tls *tls;
    struct post *posts;
};

/* ---- the URL ---- */

/* The Authorization header for the "user:password" of a URL; unset if that is. */
static struct str authorization_of(struct str login, struct arena *a)
{
    if (!login.p) return login;

    struct buf decoded = { 0 };
    if (url_decode(login, &decoded, false) == 0) login = str_c(buf_cstr(&decoded)); /* otherwise % is literal */
    struct str user = str_cut(&login, ':'), header = basic_authorization(user, login, a);
    buf_release(&decoded);
    return header;
}

static void set_headers(struct post *p, struct str host, struct str login)
{
    const struct http_post *w = &p->wanted;
    struct http_header *h = ARENA_ARRAY(&p->arena, struct http_header, w->n_headers + 4);
    uint32_t n = 0;
    h[n++] = (struct http_header){ STR("Host"), host };
    for (uint32_t i = 0; i < w->n_headers; i++)
        h[n++] =
            (struct http_header){ arena_str(&p->arena, w->headers[i].name), arena_str(&p->arena, w->headers[i].value) };
    if (!w->is_get && !http_header_find(h, n, "Content-Type").p)
        h[n++] = (struct http_header){ STR("Content-Type"), STR("application/json") };
    if (!http_header_find(h, n, "User-Agent").p) /* web firewalls reject a request without one */
        h[n++] = (struct http_header){ STR("User-Agent"), STR("aurora-scheduler") };
    if (login.p && !http_header_find(h, n, "Authorization").p)
        h[n++] = (struct http_header){ STR("Authorization"), login };
    p->call.headers = h;
    p->call.n_headers = n;
}

static bool read_url(struct post *p)
{
    struct url_server url;
    if (!url_read_server(arena_str(&p->arena, p->wanted.url), &url) || (url.is_https && !p->poster->tls)) return false;
    if (url.is_https) p->call.tls = p->poster->tls;
    p->host = arena_str(&p->arena, url.host);
    p->port = url.port;
    set_headers(p, url.authority, authorization_of(url.login, &p->arena));
    const char *path = url.rest;
    p->call.target = arena_textf(&p->arena, "%s%.*s", *path == '/' ? "" : "/", (int)strcspn(path, "#"), path);
    return true;
}

/* ---- the end ---- */

/* A lookup in the pool may outlast the post's end, and even the poster. */
static void free_if_over(struct post *p)
{
    if (p->looking_up) return;
    uv_freeaddrinfo(p->addresses);
    arena_release(&p->arena);
    free(p);
}

static void stop(struct post *p)
{
    p->ended = true;
    DL_DELETE(p->poster->posts, p);
    if (p->calling) http_client_cancel(&p->call);
    if (p->looking_up) (void)uv_cancel((uv_req_t *)&p->lookup);
    loop_handle_free(p->timer);
}

static void end(struct post *p, int err, int status, struct str answer)
{
    stop(p);
    p->wanted.cb(&p->wanted, err, status, answer);
    free_if_over(p);
}

static void on_timer(uv_timer_t *t)
{
    struct post *p = t->data;
    end(p, p->timer_err, 0, (struct str){ 0 });
}

/* ---- the call ---- */

static void try_address(struct post *p);

/* Takes the three forms of RFC 9110, section 5.6.7. */
static bool parse_date(struct str text, int64_t *ret_secs, struct arena *a)
{
    static const char *const forms[] = { "%a, %d %b %Y %T GMT", "%a, %d-%b-%y %T GMT", "%a %b %d %T %Y" };
    if (!text.n) return false;
    const char *terminated = arena_str(a, text).p;
    for (size_t i = 0; i < sizeof(forms) / sizeof(*forms); i++) {
        struct tm tm = { 0 };
        const char *rest = strptime(terminated, forms[i], &tm);
        if (!rest || *rest) continue;
        *ret_secs = timegm(&tm);
        return true;
    }
    return false;
}

static int64_t read_retry_after(const struct http_call *c, struct arena *a)
{
    struct str value = http_header_find(c->ret_headers, c->n_ret_headers, "Retry-After");
    int64_t secs, until, now;
    if (text_parse_i64(value, &secs)) return secs > 0 ? secs : 0;
    if (!parse_date(value, &until, a)) return 0;

    /* Count from the server's own time, since the clocks may differ. */
    if (!parse_date(http_header_find(c->ret_headers, c->n_ret_headers, "Date"), &now, a)) now = time(NULL);
    return until > now ? until - now : 0;
}

static void on_answer(struct http_call *c, int err)
{
    struct post *p = c->data;
    p->calling = false;
    if (p->ended) return;
    if (!err) p->wanted.retry_after_secs = read_retry_after(c, &p->arena);
    p->at = p->at->ai_next;
    if (err == ERR_REFUSED && p->at)
        try_address(p);
    else
        end(p, err, err ? 0 : c->status, err ? (struct str){ 0 } : c->ret_body);
}

static void try_address(struct post *p)
{
    int err = uv_ip_name(p->at->ai_addr, p->ip, sizeof(p->ip));
    if (!err) err = http_client_call(p->poster->client, &p->call);
    if (err)
        end(p, err, 0, (struct str){ 0 });
    else
        p->calling = true;
}

static void on_lookup(uv_getaddrinfo_t *req, int status, struct addrinfo *list)
{
    struct post *p = req->data;
    p->looking_up = false;
    p->addresses = p->at = list;
    if (p->ended)
        free_if_over(p);
    else if (status)
        end(p, ERR_NOT_FOUND, 0, (struct str){ 0 });
    else
        try_address(p);
}

static int look_up(struct post *p)
{
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG };
    if (!read_url(p)) return ERR_INVALID;
    if (p->call.tls) p->call.host = p->host.p;
    p->lookup.data = p;
    p->looking_up = uv_getaddrinfo(p->poster->loop, &p->lookup, on_lookup, p->host.p, NULL, &hints) == 0;
    return p->looking_up ? 0 : ERR_NOT_FOUND;
}

void http_post(struct http_poster *owner, const struct http_post *wanted)
{
    struct post *p = xcalloc(1, sizeof(*p));
    p->poster = owner;
    p->wanted = *wanted;
    p->call = (struct http_call){ .data = p,
                                  .cb = on_answer,
                                  .ip = p->ip,
                                  .method = wanted->is_get ? "GET" : "POST",
                                  .body = arena_str(&p->arena, wanted->body),
                                  .timeout_ms = wanted->timeout_ms,
                                  .max_body_bytes = wanted->max_answer_bytes };
    DL_APPEND(owner->posts, p);
    p->timer = loop_timer_new(owner->loop, p);
    int err = look_up(p);
    p->call.port = p->port;
    p->timer_err = err ? err : ERR_TIMEOUT;
    uv_timer_start(p->timer, on_timer, err ? 0 : wanted->timeout_ms, 0);
}

/* ---- start and end ---- */

struct http_poster *http_poster_new(uv_loop_t *loop, struct tls *tls)
{
    struct http_poster *owner = xcalloc(1, sizeof(*owner));
    owner->loop = loop;
    owner->tls = tls;
    owner->client = http_client_new(loop);
    return owner;
}

void http_poster_close(struct http_poster *owner)
{
    for (struct post *p; (p = owner->posts);) {
        stop(p);
        free_if_over(p);
    }
    http_client_close(owner->client, NULL, NULL);
    free(owner);
}
