#include "net/url.h"

#include "core/base/err.h"
#include "core/base/text.h"

static int hex(char c)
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
            int hi = in.n - i > 2 ? hex(in.p[i + 1]) : -1, lo = hi < 0 ? -1 : hex(in.p[i + 2]);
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
        bool plain = (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') || (c && strchr("-._~/", c));
        if (plain)
            buf_addc(out, (char)c);
        else
            buf_addf(out, "%%%02X", c);
    }
}

struct str basic_authorization(struct str user, struct str password, struct arena *a)
{
    struct buf value = { 0 };
    buf_adds(&value, "Basic ");
    text_base64(&value, arena_strf(a, "%.*s:%.*s", STR_ARG(user), STR_ARG(password)), true);
    struct str copy = arena_str(a, str_c(buf_cstr(&value)));
    buf_release(&value);
    return copy;
}
