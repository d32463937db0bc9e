#include "net/libprocess_impl.h"

#include "core/base/limits.h"

#define NO_WEB_PAGES "Web pages may not use this port."

static void answer(struct http_request *r, const struct lp_message *m, int status, const char *text)
{
    if (!m->wants_answer)
        http_respond_nothing(r);
    else
        http_respond(r, status, text ? "text/plain; charset=utf-8" : NULL, NULL, 0, text, text ? strlen(text) : 0);
}

static bool from_its_own_address(const struct http_request *r, const struct lp_message *m)
{
    const struct sockaddr_in *a = (const struct sockaddr_in *)&r->peer;
    return a->sin_family == AF_INET && a->sin_addr.s_addr == m->from.ip;
}

static void receive(struct libprocess *lp, struct http_request *r, const struct lp_message *m)
{
    struct lp_process *p = lp_find(lp, m->to);
    if (!p) {
        lp_count(lp->unknown);
        answer(r, m, 404, "404 Not Found.");
        return;
    }
    lp_count(lp->received);
    p->handlers.on_message(p, &m->from, m->name, r->body.p, r->body.n, p->handlers.arg);
    if (!lp->closing) answer(r, m, 202, NULL);
}

static void on_request(struct http_request *r, void *arg)
{
    struct libprocess *lp = arg;
    struct lp_message m;
    enum lp_kind kind = lp_decode(r, &m);
    /* A browser adds Origin to every POST. No web page has business here, whatever name it uses for this address. */
    if (http_request_header(r, "Origin").p)
        http_respond(r, 403, "text/plain; charset=utf-8", NULL, 0, NO_WEB_PAGES, strlen(NO_WEB_PAGES));
    else if (kind == LP_NO_MESSAGE && lp->http.on_request)
        lp->http.on_request(r, lp->http.arg);
    else if (kind == LP_NO_MESSAGE)
        http_respond(r, 404, "text/plain; charset=utf-8", NULL, 0, "404 Not Found.", 14);
    else if (kind == LP_BAD_PATH)
        answer(r, &m, 400, "The path must start with '/'.");
    else if (lp->cfg.require_peer_address_ip_match && !from_its_own_address(r, &m))
        answer(r, &m, 400, "The sender's address is not that of the connection.");
    else if (kind == LP_BAD_ID)
        answer(r, &m, 500, "The receiver's id can not be decoded.");
    else if (kind == LP_LONG_ID)
        answer(r, &m, 404, "404 Not Found.");
    else
        receive(lp, r, &m);
}

static void on_abandoned(struct http_request *r, void *arg)
{
    struct libprocess *lp = arg;
    if (lp->http.on_abandoned) lp->http.on_abandoned(r, lp->http.arg);
}

void libprocess_on_http(struct libprocess *lp, const struct lp_http_handlers *h)
{
    lp->http = *h;
}

static void on_drain(struct http_request *r, void *arg)
{
    struct libprocess *lp = arg;
    if (lp->http.on_drain) lp->http.on_drain(r, lp->http.arg);
}

int lp_receive_start(struct libprocess *lp)
{
    struct http_server_config cfg = {
        .max_body_bytes = lp->cfg.max_body_bytes,
        .max_connections = LIMIT_LIBPROCESS_PEERS,
        .buffers_per_turn = LIMIT_LIBPROCESS_BUFFERS,
        .idle_ms = UINT64_MAX,
        .request_ms = UINT64_MAX,
        .as_libprocess = true,
        .tls = lp->cfg.tls,
        .on_request = on_request,
        .on_abandoned = on_abandoned,
        .on_drain = on_drain,
        .arg = lp,
    };
    return http_server_open(lp->loop, &cfg, lp->cfg.ip, lp->cfg.port, &lp->server);
}
