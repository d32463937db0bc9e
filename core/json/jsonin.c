#include "core/json/jsonin.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"

#include <assert.h>
#include <ctype.h>

static size_t left(const struct jsonin *in)
{
    return (size_t)(in->end - in->p);
}

/* The error for an unexpected character or the end of the text. */
static int unexpected(const struct jsonin *in)
{
    return in->p == in->end ? ERR_TRUNCATED : ERR_MALFORMED;
}

int jsonin_enter(struct jsonin *in)
{
    if (in->depth == LIMIT_CODEC_DEPTH) return ERR_TOO_DEEP;
    in->depth++;
    return 0;
}

/* The length of the comment at p, or 0. */
static size_t comment_length(const uint8_t *p, size_t n)
{
    const uint8_t *end = NULL;
    if (n > 0 && *p == '#')
        end = memchr(p, '\n', n);
    else if (n > 1 && memcmp(p, "//", 2) == 0)
        end = memchr(p, '\n', n);
    else if (n > 1 && memcmp(p, "/*", 2) == 0)
        end = memmem(p + 2, n - 2, "*/", 2);
    else
        return 0;
    if (!end) return n;
    return (size_t)(end - p) + (*end == '\n' ? 1 : 2);
}

void jsonin_skip_comments(struct jsonin *in)
{
    for (size_t n; (n = comment_length(in->p, left(in)));) {
        in->p += n;
        while (left(in) && strchr(" \n\r\t", *in->p) && *in->p) in->p++;
    }
}

/* The four hex digits of an escape. */
static bool hex4(const uint8_t *p, uint32_t *ret)
{
    uint32_t v = 0;
    for (int i = 0; i < 4; i++) {
        if (!isxdigit(p[i])) return false;
        v = v << 4 | (isdigit(p[i]) ? p[i] - '0' : tolower(p[i]) - 'a' + 10);
    }
    *ret = v;
    return true;
}

/* What a backslash and one character stand for; 0: JSON has no such escape. */
static const char escaped[256] = {
    ['"'] = '"', ['\\'] = '\\', ['/'] = '/', ['b'] = '\b', ['f'] = '\f', ['n'] = '\n', ['r'] = '\r', ['t'] = '\t',
};

/* Skips an escape, after its backslash. */
static int scan_escape(struct jsonin *in)
{
    uint32_t code;
    if (!left(in)) return ERR_TRUNCATED;
    uint8_t c = *in->p++;
    if (c == '\'' && in->gson) return 0;
    if (c != 'u') return escaped[c] ? 0 : ERR_MALFORMED;
    if (left(in) < 4) return ERR_TRUNCATED;
    if (!hex4(in->p, &code)) return ERR_MALFORMED;
    in->p += 4;
    return 0;
}

/* Skips a string and checks it. *ret is the raw text between the quotes. */
static int scan_string(struct jsonin *in, struct str *ret, bool *ret_has_escapes)
{
    if (!jsonin_is_string(in)) return unexpected(in);
    uint8_t quote = *in->p++;
    const uint8_t *from = in->p;
    *ret_has_escapes = false;
    for (;;) {
        if (quote == '"') in->p += text_plain_run(in->p, left(in), false);
        if (!left(in) || *in->p == quote) break;
        if (*in->p < 0x20 && !in->lax) return ERR_MALFORMED;
        if (*in->p == '\\') {
            *ret_has_escapes = true;
            in->p++;
            int err = scan_escape(in);
            if (err) return err;
            continue;
        }
        size_t n = utf8_length(in->p, left(in));
        if (!n) return ERR_MALFORMED;
        in->p += n;
    }
    if (!left(in)) return ERR_TRUNCATED;
    size_t n = (size_t)(in->p++ - from);
    if (n > LIMIT_CODEC_STRING_BYTES) return ERR_TOO_BIG;
    *ret = (struct str){ (const char *)from, (uint32_t)n };
    return 0;
}

/* Decodes the escape whose hex digits are at p, together with the next one if they are a surrogate pair. Returns the
 * number of bytes used. */
static size_t decode_unicode(const uint8_t *p, const uint8_t *end, uint32_t *ret)
{
    uint32_t high = 0, low = 0;
    hex4(p, &high);
    bool pair = high >= 0xd800 && high < 0xdc00 && end - p >= 10 && p[4] == '\\' && p[5] == 'u' && hex4(p + 6, &low) &&
                low >= 0xdc00 && low < 0xe000;
    *ret = pair ? 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00) : high;
    return pair ? 10 : 4;
}

/* Decodes the escapes of a string that scan_string() has checked. `to` has room for raw.n bytes. Returns the length. */
static uint32_t decode(struct str raw, char *to)
{
    struct buf out = { .data = (uint8_t *)to, .cap = raw.n };
    const uint8_t *p = (const uint8_t *)raw.p, *end = p + raw.n;
    while (p < end) {
        const uint8_t *escape = memchr(p, '\\', (size_t)(end - p));
        buf_add(&out, p, (size_t)((escape ? escape : end) - p));
        if (!escape) break;
        p = escape + 2;
        if (escaped[escape[1]]) {
            buf_addc(&out, escaped[escape[1]]);
            continue;
        }
        uint32_t code = escape[1];
        if (code == 'u') p += decode_unicode(p, end, &code);
        utf8_add(&out, code);
    }
    assert(out.data == (uint8_t *)to); /* it never grew, since an escape is longer than its character */
    return (uint32_t)out.len;
}

static int decode_to_arena(struct jsonin *in, struct str raw, bool has_escapes, struct str *ret)
{
    char *p = decode_alloc(in->a, (uint64_t)raw.n + 1, 1);
    if (!p) return ERR_TOO_BIG;
    if (!has_escapes) memcpy(p, raw.p, raw.n);
    uint32_t n = has_escapes ? decode(raw, p) : raw.n;
    p[n] = 0;
    *ret = (struct str){ p, n };
    return 0;
}

int jsonin_string(struct jsonin *in, struct str *ret)
{
    struct str raw;
    bool has_escapes;
    int err = scan_string(in, &raw, &has_escapes);
    return err ? err : decode_to_arena(in, raw, has_escapes, ret);
}

int jsonin_borrow_string(struct jsonin *in, struct str *ret)
{
    struct str raw;
    bool has_escapes;
    int err = scan_string(in, &raw, &has_escapes);
    if (err) return err;
    if (has_escapes) return decode_to_arena(in, raw, true, ret);
    *ret = raw;
    return 0;
}

static bool is_number_character(uint8_t c)
{
    return (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '+' || (c | 0x20) == 'e';
}

int jsonin_number(struct jsonin *in, struct str *ret)
{
    int c = jsonin_peek(in);
    if (c != '-' && (c < '0' || c > '9')) return unexpected(in);
    const uint8_t *from = in->p;
    while (left(in) && is_number_character(*in->p)) in->p++;
    if (in->p - from > LIMIT_CODEC_STRING_BYTES) return ERR_TOO_BIG;
    *ret = (struct str){ (const char *)from, (uint32_t)(in->p - from) };
    return 0;
}

bool jsonin_accept_word(struct jsonin *in, struct str word)
{
    jsonin_peek(in);
    if (left(in) < word.n || memcmp(in->p, word.p, word.n) != 0) return false;
    in->p += word.n;
    return true;
}

static int skip_members(struct jsonin *in, bool is_object)
{
    char close = is_object ? '}' : ']';
    if (jsonin_accept(in, close)) return 0;
    for (bool more = true; more;) {
        struct str key;
        bool escapes;
        int err = is_object ? scan_string(in, &key, &escapes) : 0;
        if (err == 0 && is_object) err = jsonin_expect(in, ':');
        if (err == 0) err = jsonin_skip(in);
        if (err == 0) err = jsonin_more(in, close, &more);
        if (err) return err;
    }
    return 0;
}

int jsonin_skip(struct jsonin *in)
{
    struct str s = { 0 };
    bool escapes;
    double v;
    int c = jsonin_peek(in), err;
    switch (c) {
    case '{':
    case '[':
        err = jsonin_enter(in);
        if (err) return err;
        in->p++;
        err = skip_members(in, c == '{');
        jsonin_leave(in);
        return err;
    case '"':
    case '\'':
        return scan_string(in, &s, &escapes);
    case 't':
        return jsonin_accept_word(in, STR("true")) ? 0 : ERR_MALFORMED;
    case 'f':
        return jsonin_accept_word(in, STR("false")) ? 0 : ERR_MALFORMED;
    case 'n':
        return jsonin_accept_word(in, STR("null")) ? 0 : ERR_MALFORMED;
    default:
        err = jsonin_number(in, &s);
        return err ? err : text_parse_double(s, &v) ? 0 : ERR_MALFORMED;
    }
}

int jsonin_end(struct jsonin *in)
{
    jsonin_peek(in);
    return in->p == in->end ? 0 : ERR_MALFORMED;
}
