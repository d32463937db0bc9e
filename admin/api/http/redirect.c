#include "admin/api/http/redirect.h"

#include "admin/api/http/endpoints.h"
#include "admin/api/rpc/exchange.h"
#include "core/base/origin.h"
#include "core/base/text.h"
#include "net/addr.h"

#include <assert.h>

static void answer_no_leader(uv_loop_t *loop, struct http_request *r)
{
    static const struct http_header retry = { STR("Retry-After"), STR("1") };
    if (rejection_is_json(r)) {
        rejection_send(r, 503, &retry, "No Leader Found. Retry when a leader has been elected.");
        return;
    }

    struct buf page = { 0 };
    html_begin(&page, "No Leader Found", "No Leader Found");
    buf_adds(&page, "<p>There is no leading scheduler at the moment, or more than one is announced. Retry when a "
                    "leader has been elected and has registered with Mesos.</p>\n");
    html_end(&page);
    exchange_reply(r, 503, TYPE_HTML, &page, loop);
}

/* The header needs no trust: it affects only the response to its sender. */
static bool is_forwarded_https(const struct http_request *r)
{
    struct str list = http_request_header(r, "X-Forwarded-Proto");
    struct str first = list.n ? str_trim(str_cut(&list, ',')) : list;
    return str_eq_nocase(first, STR("https"));
}

bool redirect_needs_https(const struct http_request *r)
{
    return r->is_encrypted || is_forwarded_https(r);
}

/* 0: none. A leader without HTTPS of its own is expected to have a proxy on the same port as this scheduler's. */
static unsigned leader_https_port(const struct http_request *r, const struct zk_endpoint *leader)
{
    if (leader->https_port || !is_forwarded_https(r)) return leader->https_port;

    struct str host = http_request_header(r, "Host");
    const char *colon = host.n ? memrchr(host.p, ':', host.n) : NULL;
    int64_t port;
    bool has_port = colon && text_parse_i64((struct str){ colon + 1, (uint32_t)(host.p + host.n - colon - 1) }, &port);
    return has_port && port > 0 && port <= UINT16_MAX ? (unsigned)port : 443;
}

/* The path is passed on as it came, with its escapes. */
static struct http_header make_location(const struct http_request *r, const char *scheme, const char *host,
                                        unsigned port, struct buf *space)
{
    origin_write(space, scheme, host, port);
    buf_add_str(space, r->path);
    if (r->query.p) buf_addf(space, "?%.*s", STR_ARG(r->query));
    return (struct http_header){ STR("Location"), str_c(buf_cstr(space)) };
}

/* Who came with encryption keeps it, if the leader has it, too. */
static void answer_redirect(struct http_request *r, const struct zk_endpoint *leader, bool require_https)
{
    unsigned https_port = require_https || redirect_needs_https(r) ? leader_https_port(r, leader) : 0;
    if (require_https && !https_port) {
        rejection_send(r, 503, NULL, "This scheduler has -require_https, and the leader has no -https_port.\n");
        return;
    }

    struct buf location = { 0 };
    struct http_header header = make_location(r, https_port ? "https" : "http", leader->host,
                                              https_port ? https_port : leader->port, &location);
    http_respond(r, 307, NULL, &header, 1, "", 0);
    buf_release(&location);
}

bool redirect_is_exposed(const struct http_request *r)
{
    return !redirect_needs_https(r) && !ip_is_loopback(addr_ip(&r->peer));
}

void redirect_to_https(struct http_request *r, const char *host, unsigned https_port)
{
    assert(https_port);
    struct buf location = { 0 };
    struct http_header header = make_location(r, "https", host, https_port, &location);

    /* After a redirect the client would succeed, and go on sending each secret in the clear first. */
    if (r->body.n || http_request_header(r, "Authorization").p)
        rejection_send(r, 403, &header, "This scheduler accepts only HTTPS from other machines (-require_https).\n");
    else
        http_respond(r, 307, NULL, &header, 1, "", 0);
    buf_release(&location);
}

bool redirect_request(const struct lead *lead, uv_loop_t *loop, struct http_request *r, bool require_https)
{
    if (http_request_header(r, "Bypass-Leader-Redirect").p) return false;
    struct zk_endpoint leader;
    switch (lead_who(lead, &leader)) {
    case LEAD_US:
        return false;
    case LEAD_OTHER:
        answer_redirect(r, &leader, require_https);
        return true;
    default:
        answer_no_leader(loop, r);
        return true;
    }
}
