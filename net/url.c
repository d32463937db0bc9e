#include "net/url.h"

#include "core/base/err.h"
#include "core/base/text.h"

int hex_digit(char c)
{
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    if (c >= 'A' && c <= 'F') return c - 'A' + 10;
    return -1;
}

int url_decode(struct str in, struct buf *out, bool plus)
{
    size_t before = out->len;
    if (!plus && in.n && !memchr(in.p, '%', in.n)) {
        buf_add_str(out, in);
        return 0;
    }
    for (uint32_t i = 0; i < in.n; i++) {
        char c = in.p[i];
        if (c == '%') {
            int hi = in.n - i > 2 ? hex_digit(in.p[i + 1]) : -1, lo = hi < 0 ? -1 : hex_digit(in.p[i + 2]);
            if (lo < 0) {
                out->len = before;
                return ERR_MALFORMED;
            }
            c = (char)(hi << 4 | lo);
            i += 2;
        } else if (c == '+' && plus) {
            c = ' ';
        }
        buf_addc(out, c);
    }
    return 0;
}

int query_param(struct str query, const char *name, struct buf *out)
{
    struct buf key = { 0 };
    int rv = ERR_NOT_FOUND;
    while (query.n && rv == ERR_NOT_FOUND) {
        struct str value = str_cut(&query, '&'), raw = str_cut(&value, '=');
        buf_reset(&key);
        if (!url_decode(raw, &key, true) && key.len == strlen(name) && !memcmp(buf_cstr(&key), name, key.len))
            rv = url_decode(value, out, true);
    }
    buf_release(&key);
    return rv;
}

void url_encode(struct str in, struct buf *out)
{
    for (uint32_t i = 0; i < in.n; i++) {
        uint8_t c = (uint8_t)in.p[i];
        if (char_is_alnum_or(in.p[i], "-._~/"))
            buf_addc(out, (char)c);
        else
            buf_addf(out, "%%%02X", c);
    }
}

struct str query_value(struct str query, const char *name, struct arena *a)
{
    struct buf value = { 0 };
    struct str copy = query_param(query, name, &value) == 0 ? buf_take(&value, a) : (struct str){ 0 };
    buf_release(&value);
    return copy;
}

struct str basic_authorization(struct str user, struct str password, struct arena *a)
{
    struct buf value = { 0 };
    buf_adds(&value, "Basic ");
    text_base64(&value, arena_strf(a, "%.*s:%.*s", STR_ARG(user), STR_ARG(password)), true);
    return buf_take(&value, a);
}

/* The port behind the host. Leaves the default if there is none. */
static bool read_port(struct str text, uint16_t *ret)
{
    uint32_t port = 0;
    for (uint32_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9' || port > UINT16_MAX) return false;
        port = port * 10 + (uint32_t)(text.p[i] - '0');
    }
    if (port > UINT16_MAX || (text.n && !port)) return false;
    if (text.n) *ret = (uint16_t)port;
    return true;
}

/* "name:80", "1.2.3.4", "[::1]:80" */
static bool read_authority(struct str text, struct url_server *ret)
{
    const char *end = text.p + text.n, *host = text.p, *host_end = memchr(text.p, ':', text.n);
    if (text.n && *host == '[') {
        host_end = memchr(++host, ']', text.n - 1);
        if (!host_end) return false;
    }
    if (!host_end) host_end = end;
    ret->host = (struct str){ host, (uint32_t)(host_end - host) };
    if (host_end < end && *host_end == ']') host_end++;
    if (host_end < end && *host_end++ != ':') return false;
    return ret->host.n && read_port((struct str){ host_end, (uint32_t)(end - host_end) }, &ret->port);
}

bool url_read_server(struct str url, struct url_server *ret)
{
    if (!url.p) return false;
    if (strncasecmp(url.p, "http://", 7) == 0)
        *ret = (struct url_server){ .port = 80 };
    else if (strncasecmp(url.p, "https://", 8) == 0)
        *ret = (struct url_server){ .port = 443, .is_https = true };
    else
        return false;

    const char *begin = strchr(url.p, '/') + 2;
    ret->rest = begin + strcspn(begin, "/?#");
    const char *at = memrchr(begin, '@', (size_t)(ret->rest - begin));
    if (at) {
        ret->login = (struct str){ begin, (uint32_t)(at - begin) };
        begin = at + 1;
    }
    ret->authority = (struct str){ begin, (uint32_t)(ret->rest - begin) };
    return read_authority(ret->authority, ret);
}
