#include "core/base/logline.h"

#include "core/base/buf.h"
#include "core/base/mask.h"
#include "core/base/text.h"

#include <stdio.h>

enum {
    USUAL_BYTES = 512,
    UNSPLIT_BYTES = 40 << 10, /* systemd's journal makes a new entry of what follows the first 48 KiB of a line */
};

static logline_sink the_sink;
static void *the_arg;
static enum log_level the_level = LOG_INFO;

void logline_set_sink(logline_sink sink, void *arg)
{
    the_sink = sink;
    the_arg = arg;
}

void logline_set_level(enum log_level level)
{
    the_level = level;
}

enum log_level logline_level(void)
{
    return the_level;
}

/* In blocks of a fixed size, which the compiler turns into vector instructions. */
static void replace_control_characters(uint8_t *p, size_t n)
{
    enum { BLOCK = 16 };
    for (; n >= BLOCK; p += BLOCK, n -= BLOCK)
        for (int i = 0; i < BLOCK; i++) p[i] = p[i] < 0x20 || p[i] == 0x7f ? '?' : p[i];
    for (; n; p++, n--)
        if (*p < 0x20 || *p == 0x7f) *p = '?';
}

void logline(enum log_level level, const char *event, const char *fmt, ...)
{
    if (!the_sink || level < the_level) return;
    struct buf b = { 0 };
    buf_reserve(&b, USUAL_BYTES);
    buf_adds(&b, event);
    if (*fmt) buf_addc(&b, ' ');
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&b, fmt, ap);
    va_end(ap);
    mask_url_credentials(&b);
    replace_control_characters(b.data, b.len);
    the_sink(level, buf_cstr(&b), the_arg);
    buf_release(&b);
}

/* One word of printable ASCII without quotes, backslashes and equals signs. */
static bool is_plain(struct str s)
{
    if (s.n == 0 || s.n > LIMIT_LOG_VALUE_BYTES) return false;
    for (uint32_t i = 0; i < s.n; i++)
        if (s.p[i] <= ' ' || s.p[i] >= 0x7f || strchr("\"\\=", s.p[i])) return false;
    return true;
}

/* The character at p, escaped if necessary; returns the number of bytes that it takes in the input. */
static size_t escape(const uint8_t *p, size_t n, char out[5])
{
    size_t len = utf8_length(p, n);
    bool control = len == 0 || *p < 0x20 || *p == 0x7f || (*p == 0xc2 && p[1] < 0xa0);
    if (*p == '\n') {
        strcpy(out, "\\n");
    } else if (control) {
        snprintf(out, 5, "\\x%02x", *p);
    } else {
        if (*p == '"' || *p == '\\') *out++ = '\\';
        memcpy(out, p, len);
        out[len] = '\0';
    }
    return control ? 1 : len;
}

static struct log_value quote(struct str s)
{
    struct log_value v;
    if (is_plain(s)) {
        snprintf(v.text, sizeof(v.text), "%.*s", STR_ARG(s));
        return v;
    }
    char *out = v.text, one[5];
    *out++ = '"';
    size_t at = 0;
    while (at < s.n) {
        size_t used = escape((const uint8_t *)s.p + at, s.n - at, one), n = strlen(one);
        if (out + n > v.text + 1 + LIMIT_LOG_VALUE_BYTES) break;
        out = stpcpy(out, one);
        at += used;
    }
    strcpy(out, at < s.n ? "\"..." : "\"");
    return v;
}

struct log_value log_value(struct str s)
{
    if (!s.n || !memchr(s.p, '@', s.n)) return quote(s);

    /* Mask first: truncation could remove the '@' by which credentials are recognized. */
    struct buf masked = { 0 };
    buf_add_str(&masked, s);
    mask_url_credentials(&masked);
    struct log_value v = quote(buf_str(&masked));
    buf_release(&masked);
    return v;
}

void log_add_whole_value(struct buf *out, struct str s)
{
    struct buf masked = { 0 };
    buf_add_str(&masked, s);
    mask_url_credentials(&masked);

    buf_addc(out, '"');
    for (size_t at = 0; at < masked.len;) {
        char one[5];
        at += escape(masked.data + at, masked.len - at, one);
        bool could_forge_pair = one[0] == '=' && out->len > UNSPLIT_BYTES;
        buf_adds(out, could_forge_pair ? "\\x3d" : one);
    }
    buf_addc(out, '"');
    buf_release(&masked);
}

void log_settings_warning(const char *message)
{
    logline(LOG_WARN, "settings", "problem=%s", log_value(str_c(message)).text);
}
