#include "core/base/textfile.h"

#include "core/base/text.h"

struct encoding {
    unsigned width; /* bytes per code unit */
    bool big_endian;
};

static uint32_t code_unit(const uint8_t *p, struct encoding e)
{
    uint32_t v = 0;
    for (unsigned i = 0; i < e.width; i++) v = v << 8 | p[e.big_endian ? i : e.width - 1 - i];
    return v;
}

/* A wide encoding starts with a byte order mark, or with two ASCII characters (as in RFC 4627, section 3). */
static struct encoding detect_encoding(const struct buf *in)
{
    static const struct encoding wide[] = { { 4, false }, { 4, true }, { 2, false }, { 2, true } };
    for (size_t i = 0; i < sizeof(wide) / sizeof(*wide); i++) {
        size_t width = wide[i].width;
        uint32_t first = in->len >= width ? code_unit(in->data, wide[i]) : 0;
        uint32_t second = in->len >= 2 * width ? code_unit(in->data + width, wide[i]) : 0;
        if (first == 0xfeff || (first && first < 0x80 && second && second < 0x80)) return wide[i];
    }
    return (struct encoding){ 1, false };
}

/* Appends `in` as UTF-8, up to the first error. */
static const char *convert_to_utf8(const struct buf *in, struct buf *out)
{
    struct encoding e = detect_encoding(in);
    const char *invalid = e.width == 2 ? "the file is not valid UTF-16" : "the file is not valid UTF-32";
    for (size_t at = 0; at < in->len;) {
        if (in->len - at < e.width) return invalid;
        uint32_t code = code_unit(in->data + at, e);
        at += e.width;
        if (!code) return "the file contains a NUL byte, so it is not text";
        if (e.width == 1) {
            buf_addc(out, (char)code);
            continue;
        }

        if (e.width == 2 && (code & 0xfc00) == 0xd800 && in->len - at >= 2) {
            uint32_t low = code_unit(in->data + at, e);
            if ((low & 0xfc00) != 0xdc00) return invalid;
            code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
            at += 2;
        }
        if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return invalid;
        utf8_add(out, code);
    }
    return NULL;
}

/* Normalizes line endings in place and returns the number of the last line. A byte order mark is dropped at the start
 * of any line, where concatenating files leaves it. A lone CR ends a line only in a file without LF. */
static uint32_t normalize_lines(struct buf *b)
{
    const char *text = buf_cstr(b);
    bool has_lf = strchr(text, '\n') != NULL;
    uint32_t line = 1;
    size_t n = 0;
    for (const char *p = text; *p; p++) {
        if ((!n || text[n - 1] == '\n') && strncmp(p, "\xef\xbb\xbf", 3) == 0) {
            p += 2;
            continue;
        }
        if (*p == '\r' && p[1] == '\n') continue;
        b->data[n] = *p == '\r' && !has_lf ? '\n' : (uint8_t)*p;
        line += b->data[n++] == '\n';
    }
    b->len = n;
    b->data[n] = 0;
    return line;
}

/* Most files need no change, and the C library finds that out much faster than the loops above. */
static bool is_decoded(struct buf *content)
{
    const char *text = buf_cstr(content);
    if (detect_encoding(content).width != 1 || strlen(text) != content->len) return false;
    return !strchr(text, '\r') && !strstr(text, "\xef\xbb\xbf");
}

const char *textfile_decode(struct buf *content, uint32_t *ret_line)
{
    if (is_decoded(content)) return NULL;

    struct buf out = { 0 };
    const char *problem = convert_to_utf8(content, &out);
    uint32_t last_line = normalize_lines(&out);
    if (problem) {
        *ret_line = last_line;
        buf_release(&out);
        return problem;
    }

    buf_release(content);
    *content = out;
    return NULL;
}

uint32_t textfile_invalid_line(struct str text)
{
    uint32_t line = 1;
    for (size_t at = 0; at < text.n;) {
        size_t n = utf8_length((const uint8_t *)text.p + at, text.n - at);
        if (!n) return line;
        line += text.p[at] == '\n';
        at += n;
    }
    return 0;
}

uint32_t textfile_assume_latin1(struct buf *content)
{
    uint32_t line = textfile_invalid_line((struct str){ buf_cstr(content), (uint32_t)content->len });
    if (!line) return 0;

    struct buf out = { 0 };
    for (size_t i = 0; i < content->len; i++) utf8_add(&out, content->data[i]);
    buf_release(content);
    *content = out;
    return line;
}
