#include "admin/client/lib/terminal.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { MARK_BYTES = 17, C1_LEAD = 0xc2, LAYOUT_LEAD = 0xe2, DEL = 0x7f };

/* The byte after this mark passes the filter. The mark is random and never printed, so no text can forge it. */
static uint8_t mark[MARK_BYTES] = { 1 };

static struct filtered_stream {
    int fd;
    bool is_raw;
    struct buf pending; /* the start of a mark or a character that the next write completes */
} streams[] = { { .fd = STDOUT_FILENO }, { .fd = STDERR_FILENO } };

/* The code point if the text begins with a line or paragraph separator, or with a character that reorders the text
 * after it (a bidirectional embedding, override or isolate). Otherwise 0. */
static unsigned layout_control(const uint8_t *text, size_t n)
{
    if (n < 3 || text[0] != LAYOUT_LEAD || (text[1] & 0xc0) != 0x80 || (text[2] & 0xc0) != 0x80) return 0;
    unsigned code = 0x2000U | (text[1] & 0x3fU) << 6 | (text[2] & 0x3fU);
    return (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069) ? code : 0;
}

/* Whether only the next write can tell if these last bytes are a control character. */
static bool is_incomplete(const uint8_t *text, size_t n)
{
    if (n == 1) return text[0] == C1_LEAD || text[0] == LAYOUT_LEAD || text[0] == '\r';
    return n == 2 && text[0] == LAYOUT_LEAD && (text[1] & 0xfe) == 0x80;
}

/* Returns how many bytes it has consumed. */
static size_t escape_controls(const uint8_t *text, size_t n, struct buf *out)
{
    size_t i = 0;
    for (; i < n; i++) {
        uint8_t c = text[i];
        size_t left = n - i;
        bool is_marked = c == mark[0] && memcmp(text + i, mark, left < MARK_BYTES ? left : MARK_BYTES) == 0;
        if (is_marked ? left <= MARK_BYTES : is_incomplete(text + i, left)) break;

        unsigned layout = layout_control(text + i, left);
        if (is_marked) {
            i += MARK_BYTES;
            buf_add(out, text + i, 1);
        } else if (layout) {
            buf_addf(out, "\\u%04x", layout);
            i += 2;
        } else if (c == C1_LEAD && (text[i + 1] & 0xe0) == 0x80) {
            buf_addf(out, "\\u%04x", text[++i]);
        } else if ((c >= ' ' && c != DEL) || c == '\t' || c == '\n' || (c == '\r' && text[i + 1] == '\n')) {
            buf_addc(out, (char)c);
        } else {
            buf_addf(out, "\\u%04x", c);
        }
    }
    return i;
}

static ssize_t write_filtered(void *cookie, const char *data, size_t n)
{
    struct filtered_stream *s = cookie;
    struct buf out = { 0 };
    buf_add(s->is_raw ? &out : &s->pending, data, n);
    if (!s->is_raw) buf_consume(&s->pending, escape_controls(s->pending.data, s->pending.len, &out));

    size_t done = 0;
    while (done < out.len) {
        ssize_t written = write(s->fd, out.data + done, out.len - done);

        /* Another process may have made a shared pipe non-blocking. A slow reader is no error. */
        if (written < 0 && errno == EAGAIN) {
            (void)poll(&(struct pollfd){ .fd = s->fd, .events = POLLOUT }, 1, -1);
            continue;
        }
        if (written < 0 && errno != EINTR) break;
        if (written > 0) done += (size_t)written;
    }
    bool is_complete = done == out.len;
    buf_release(&out);
    return is_complete ? (ssize_t)n : 0;
}

static FILE *open_filtered(struct filtered_stream *s, int buffering)
{
    FILE *f = fopencookie(s, "w", (cookie_io_functions_t){ .write = write_filtered });
    if (!f || setvbuf(f, NULL, buffering, BUFSIZ) != 0) abort();
    return f;
}

void terminal_protect(void)
{
    if (getentropy(mark + 1, MARK_BYTES - 1) != 0) abort();
    for (size_t i = 1; i < MARK_BYTES; i++) mark[i] = (uint8_t)('a' + mark[i] % 26);
    stdout = open_filtered(&streams[0], isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF);
    stderr = open_filtered(&streams[1], _IONBF);
}

void terminal_allow_raw_pipes(void)
{
    for (size_t i = 0; i < sizeof(streams) / sizeof(*streams); i++) streams[i].is_raw = !isatty(streams[i].fd);
}

void terminal_write_message(const struct buf *text)
{
    struct filtered_stream *s = &streams[1];
    bool was_raw = s->is_raw;
    s->is_raw = false;
    (void)fwrite(text->data, 1, text->len, stderr);
    s->is_raw = was_raw;
}

void terminal_add_control(struct buf *out, const char *sequence)
{
    for (const char *p = sequence; *p; p++) {
        if (*p < ' ') buf_add(out, mark, MARK_BYTES);
        buf_addc(out, *p);
    }
}

void terminal_escape(struct buf *text)
{
    struct buf escaped = { 0 };
    (void)escape_controls(text->data, text->len, &escaped);
    buf_release(text);
    *text = escaped;
}
