#include "admin/api/auth/proxies.h"

#include "core/base/err.h"
#include "core/base/text.h"

#include <stdlib.h>
#include <strings.h>

enum { IP_BITS = 128, V4_BITS = 32 };

static int parse_network(struct str text, struct network *ret)
{
    const char *slash = memchr(text.p, '/', text.n);
    struct str ip = { text.p, slash ? (uint32_t)(slash - text.p) : text.n };
    int err = ip_parse(ip, &ret->prefix);
    if (err) return err;
    int64_t most = ip_is_v4(ret->prefix) ? V4_BITS : IP_BITS, bits = most;
    struct str rest = { ip.p + ip.n + 1, slash ? text.n - ip.n - 1 : 0 };
    if (slash && (!text_parse_i64(rest, &bits) || bits < 0 || bits > most)) return ERR_INVALID;
    ret->bits = (unsigned)(IP_BITS - most + bits);
    return 0;
}

int proxies_init(struct proxies *p, const struct str *texts, uint32_t n, struct str *bad)
{
    *p = (struct proxies){ .networks = xcalloc(n + 1, sizeof(*p->networks)) };
    for (; p->n < n; p->n++) {
        if (parse_network(texts[p->n], &p->networks[p->n]) == 0) continue;
        *bad = texts[p->n];
        return ERR_INVALID;
    }
    return 0;
}

void proxies_release(struct proxies *p)
{
    free(p->networks);
    *p = (struct proxies){ 0 };
}

bool proxies_trust(const struct proxies *p, struct ip ip)
{
    for (uint32_t i = 0; i < p->n; i++)
        if (ip_has_prefix(ip, p->networks[i].prefix, p->networks[i].bits)) return true;
    return false;
}

/* Removes the text after the last comma and returns it. */
static struct str last_part(struct str *list)
{
    uint32_t at = list->n;
    while (at && list->p[at - 1] != ',') at--;
    struct str part = { list->p + at, list->n - at };
    list->n = at ? at - 1 : 0;
    return str_trim(part);
}

/* Each proxy appends the address of its own client. So the list is read from its end, up to the first address that is
 * not a trusted proxy's. Returns false there. */
static bool follow(const struct proxies *p, struct str list, struct ip *ip)
{
    while (list.n) {
        struct ip before;
        if (ip_parse(last_part(&list), &before) != 0) return false;
        *ip = before;
        if (!proxies_trust(p, before)) return false;
    }
    return true;
}

struct ip proxies_client(const struct proxies *p, const struct http_request *r)
{
    struct ip ip = addr_ip(&r->peer);
    if (!proxies_trust(p, ip)) return ip;
    for (uint32_t i = r->n_headers; i > 0; i--) {
        const struct http_header *h = &r->headers[i - 1];
        if (strcasecmp(h->name.p, "X-Forwarded-For") == 0 && !follow(p, h->value, &ip)) break;
    }
    return ip;
}
