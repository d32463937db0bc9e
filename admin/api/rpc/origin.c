#include "admin/api/rpc/origin.h"

/* "host:port" without the port that the scheme implies. */
static struct str without_port(struct str authority, const char *port)
{
    uint32_t n = (uint32_t)strlen(port);
    if (authority.n > n && memcmp(authority.p + authority.n - n, port, n) == 0) authority.n -= n;
    return authority;
}

/* The page's address is the one to which the request went. */
static bool is_own(struct str origin, struct str host)
{
    const char *slashes = memmem(origin.p, origin.n, "://", 3);
    if (!slashes || !host.p) return false; /* "null": a page that hides where it came from */
    struct str authority = { slashes + 3, (uint32_t)(origin.p + origin.n - slashes - 3) };
    const char *port =
        str_eq_nocase((struct str){ origin.p, (uint32_t)(slashes - origin.p) }, STR("https")) ? ":443" : ":80";
    return str_eq_nocase(without_port(authority, port), without_port(host, port));
}

bool origin_may_write(const struct http_request *r, struct str allowed)
{
    struct str site = http_request_header(r, "Sec-Fetch-Site"), origin = http_request_header(r, "Origin");
    if (!site.p && !origin.p) return true;
    if (allowed.p && (str_eq(allowed, STR("*")) || (origin.p && str_eq_nocase(allowed, origin)))) return true;
    /* The browser's own judgement also holds behind a proxy that changes Host. It is only sent over TLS or to
     * localhost. "none" is a request by the user, not by a page. */
    if (site.p) return str_eq(site, STR("same-origin")) || str_eq(site, STR("none"));
    return is_own(origin, http_request_header(r, "Host"));
}
