#include "net/libprocess_wire.h"

#include "core/base/err.h"

#include <arpa/inet.h>

#define NO_ANSWER "Aurora-Answer"

int upid_parse(struct str text, struct upid *ret)
{
    struct upid u = { .id = "" };
    const char *at = text.n ? memchr(text.p, '@', text.n) : NULL;
    if (!at || at - text.p > UPID_ID_MAX) return ERR_MALFORMED;
    const char *host = at + 1, *end = text.p + text.n;
    const char *colon = memchr(host, ':', (size_t)(end - host));
    char ip[INET_ADDRSTRLEN];
    if (!colon || colon - host >= INET_ADDRSTRLEN) return ERR_MALFORMED;
    memcpy(ip, host, (size_t)(colon - host));
    ip[colon - host] = 0;
    if (inet_pton(AF_INET, ip, &u.ip) != 1) return ERR_MALFORMED;
    /* Like the original, ignore text after the digits. */
    unsigned port = 0;
    const char *digit = colon + 1;
    for (; digit < end && *digit >= '0' && *digit <= '9' && port <= UINT16_MAX; digit++)
        port = 10 * port + (unsigned)(*digit - '0');
    if (digit == colon + 1 || port > UINT16_MAX) return ERR_MALFORMED;
    u.port = (uint16_t)port;
    memcpy(u.id, text.p, (size_t)(at - text.p));
    if (memchr(u.id, 0, (size_t)(at - text.p))) return ERR_MALFORMED;
    *ret = u;
    return 0;
}

/* Returns the end of the digits. */
static char *put_decimal(char *at, uint16_t n)
{
    if (n >= 10) at = put_decimal(at, n / 10);
    *at = (char)('0' + n % 10);
    return at + 1;
}

/* Each message of the log needs this text, and snprintf() is too slow for that. */
const char *upid_text(const struct upid *u, char out[UPID_TEXT_MAX])
{
    const uint8_t *b = (const uint8_t *)&u->ip;
    char *at = stpcpy(out, u->id);
    for (size_t i = 0; i < sizeof(u->ip); i++) {
        *at++ = i ? '.' : '@';
        at = put_decimal(at, b[i]);
    }
    *at++ = ':';
    *put_decimal(at, u->port) = '\0';
    return out;
}

bool upid_eq(const struct upid *a, const struct upid *b)
{
    return a->ip == b->ip && a->port == b->port && !strcmp(a->id, b->id);
}

bool upid_valid(const struct upid *u)
{
    return u->id[0] && u->ip && u->port;
}

static enum lp_kind decode_path(struct str path, struct lp_message *m)
{
    if (!path.n || path.p[0] != '/') return LP_BAD_PATH;
    const char *id = path.p + 1, *end = path.p + path.n;
    const char *slash = memchr(id, '/', (size_t)(end - id));
    struct buf b = { 0 };
    enum lp_kind kind = LP_MESSAGE;
    m->name = slash ? (struct str){ slash + 1, (uint32_t)(end - slash - 1) } : STR("");
    if (url_decode((struct str){ id, (uint32_t)((slash ? slash : end) - id) }, &b, false))
        kind = LP_BAD_ID;
    else if (b.len > UPID_ID_MAX || (b.len && memchr(b.data, 0, b.len)))
        kind = LP_LONG_ID;
    else
        memcpy(m->to, buf_cstr(&b), b.len + 1);
    buf_release(&b);
    return kind;
}

enum lp_kind lp_decode(const struct http_request *r, struct lp_message *ret)
{
    static const char agent[] = "libprocess/";
    struct str ua = http_request_header(r, "User-Agent"), from = http_request_header(r, "Libprocess-From");
    bool by_agent = str_has_prefix(ua, agent);
    if (!str_eq(r->method, STR("POST")) || (!by_agent && !from.p)) return LP_NO_MESSAGE;
    *ret = (struct lp_message){ .wants_answer = from.p && !http_request_header(r, NO_ANSWER).p };
    struct str pid = from.p ? from : str_skip(ua, strlen(agent));
    if (upid_parse(str_trim(pid), &ret->from)) ret->from = (struct upid){ .id = "" };
    return decode_path(r->path, ret);
}

void lp_encode(struct buf *out, const char *from, const struct upid *to, const char *name, const void *body, size_t n,
               bool no_answer)
{
    const uint8_t *ip = (const uint8_t *)&to->ip;
    buf_reserve(out, n + 512);
    buf_adds(out, "POST /");
    buf_adds(out, to->id);
    if (to->id[0]) buf_addc(out, '/');
    buf_adds(out, name);
    buf_adds(out, " HTTP/1.1\r\nUser-Agent: libprocess/");
    buf_adds(out, from);
    buf_adds(out, "\r\nLibprocess-From: ");
    buf_adds(out, from);
    buf_adds(out, "\r\nConnection: Keep-Alive\r\nHost: ");
    for (size_t i = 0; i < sizeof(to->ip); i++) {
        if (i) buf_addc(out, '.');
        buf_add_decimal(out, ip[i]);
    }
    buf_addc(out, ':');
    buf_add_decimal(out, to->port);
    buf_adds(out, "\r\n");

    if (no_answer) buf_adds(out, NO_ANSWER ": none\r\n");
    if (n) {
        buf_adds(out, "Transfer-Encoding: chunked\r\n\r\n");
        for (int shift = (63 - __builtin_clzll(n)) & ~3; shift >= 0; shift -= 4)
            buf_addc(out, "0123456789abcdef"[n >> shift & 15]);
        buf_adds(out, "\r\n");
        buf_add(out, body, n);
        buf_adds(out, "\r\n0\r\n");
    }
    buf_adds(out, "\r\n");
}

bool lp_id_sendable(const char *id)
{
    for (; *id; id++)
        if ((unsigned char)*id <= ' ' || *id == 0x7f || *id == '?' || *id == '#') return false;
    return true;
}
