#include "core/base/textfile.h"

#include "core/base/text.h"

#include <iconv.h>

#define UTF8_MARK "\xef\xbb\xbf"

struct encoding {
    struct str mark;
    const char *name;    /* for iconv */
    const char *problem; /* if the bytes are not of it */
};

static const struct encoding UTF8 = { { UTF8_MARK, 3 }, "UTF-8", "the text is not UTF-8" };
static const struct encoding LATIN1 = { { 0 }, "ISO-8859-1", "the text is not Latin-1" };

/* The first mark that matches counts: that of UTF-32LE begins with that of UTF-16LE. */
static const struct encoding WIDE[] = {
    { { "\xff\xfe\0\0", 4 }, "UTF-32LE", "the file is not valid UTF-32" },
    { { "\0\0\xfe\xff", 4 }, "UTF-32BE", "the file is not valid UTF-32" },
    { { "\xff\xfe", 2 }, "UTF-16LE", "the file is not valid UTF-16" },
    { { "\xfe\xff", 2 }, "UTF-16BE", "the file is not valid UTF-16" },
};

static bool has_mark(struct str bytes, const struct encoding *e)
{
    return bytes.n >= e->mark.n && memcmp(bytes.p, e->mark.p, e->mark.n) == 0;
}

static const struct encoding *encoding_of(struct str bytes)
{
    for (size_t i = 0; i < sizeof(WIDE) / sizeof(*WIDE); i++)
        if (has_mark(bytes, &WIDE[i])) return &WIDE[i];
    return &UTF8;
}

bool textfile_is_wide(struct str bytes)
{
    return encoding_of(bytes) != &UTF8;
}

struct str textfile_without_mark(struct str bytes)
{
    if (!has_mark(bytes, &UTF8)) return bytes;
    return (struct str){ bytes.p + UTF8.mark.n, bytes.n - UTF8.mark.n };
}

/* Appends `in` as UTF-8, up to the first error. */
static const char *convert_to_utf8(const struct buf *in, const struct encoding *e, struct buf *out)
{
    iconv_t converter = iconv_open("UTF-8", e->name);
    if ((intptr_t)converter == -1) return "this machine's iconv lacks the file's encoding; save it as UTF-8";

    /* No encoding grows by more than Latin-1 does. */
    size_t capacity = 2 * in->len + 1, unread = in->len, unused = capacity;
    char *from = (char *)in->data, *to = (char *)buf_reserve(out, capacity);
    size_t result = iconv(converter, &from, &unread, &to, &unused);
    iconv_close(converter);
    buf_commit(out, capacity - unused);

    if (memchr(out->data, 0, out->len)) return "the file contains a NUL byte, so it is not text";
    return result == (size_t)-1 ? e->problem : NULL;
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
        if ((!n || text[n - 1] == '\n') && strncmp(p, UTF8_MARK, 3) == 0) {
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

static const char *decode(struct buf *content, const struct encoding *e, uint32_t *ret_line)
{
    struct buf out = { 0 };
    const char *problem = convert_to_utf8(content, e, &out);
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

const char *textfile_decode(struct buf *content, uint32_t *ret_line)
{
    return decode(content, encoding_of(buf_str(content)), ret_line);
}

const char *textfile_decode_properties(struct buf *content, uint32_t *ret_line)
{
    struct str bytes = buf_str(content);
    const struct encoding *e = encoding_of(bytes);
    if (!has_mark(bytes, e) && textfile_invalid_line(bytes)) e = &LATIN1;
    return decode(content, e, ret_line);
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
