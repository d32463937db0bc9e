#include "net/thrift_wire.h"

#include "core/base/endian.h"

#include <assert.h>

/* Enough to tell the kind. Every message is longer. */
enum { FIRST_BYTES = 5 };

bool thrift_wire_begins(char first)
{
    uint8_t c = (uint8_t)first;
    return c >= 0x80 || c < '\t'; /* a version; or a length, below 2^27 */
}

/* A message begins with a version, whose first bit is set, or with the length of a name and the name. So if the first
 * bytes are a length, the next one tells whose: a letter follows the length of a name, and never that of a frame. */
static enum thrift_kind kind_of(const uint8_t *first)
{
    bool has_version = first[0] & 0x80, has_letter = first[4] && !(first[4] & 0x80);
    return has_version || has_letter ? THRIFT_UNFRAMED : THRIFT_FRAMED;
}

/* Reads the first bytes, which *body has. False: this is no message, or it is too long. */
static bool open_message(struct thrift_wire *w, struct buf *body, size_t max)
{
    size_t used;
    if (!w->kind) w->kind = kind_of(body->data);
    w->is_open = true;
    if (w->kind == THRIFT_UNFRAMED) {
        tscan_begin(&w->scan);
        return tscan_feed(&w->scan, body->data, body->len, &used) == TSCAN_MORE;
    }
    w->left = get_be32(body->data);
    if (w->left < FIRST_BYTES || w->left > max) return false;
    body->data[0] = body->data[4];
    body->len = 1;
    w->left--;
    return true;
}

static enum http_parse feed_frame(struct thrift_wire *w, struct buf *body, const char *data, size_t n, size_t *ret_used)
{
    *ret_used = n < w->left ? n : w->left;
    buf_add(body, data, *ret_used);
    w->left -= *ret_used;
    return w->left ? HTTP_PARSE_MORE : HTTP_PARSE_DONE;
}

static enum http_parse feed_unframed(struct thrift_wire *w, struct buf *body, size_t max, const char *data, size_t n,
                                     size_t *ret_used)
{
    enum tscan_result rv = tscan_feed(&w->scan, data, n, ret_used);
    if (rv == TSCAN_BAD || *ret_used > max - body->len) return HTTP_PARSE_BAD;
    buf_add(body, data, *ret_used);
    return rv == TSCAN_DONE ? HTTP_PARSE_DONE : HTTP_PARSE_MORE;
}

enum http_parse thrift_wire_feed(struct thrift_wire *w, struct buf *body, size_t max, const char *data, size_t n,
                                 size_t *ret_used)
{
    size_t first = 0;
    assert(max >= FIRST_BYTES);
    if (!w->is_open) {
        first = FIRST_BYTES - body->len < n ? FIRST_BYTES - body->len : n;
        buf_add(body, data, first);
        *ret_used = first;
        if (body->len < FIRST_BYTES) return HTTP_PARSE_MORE;
        if (!open_message(w, body, max)) return HTTP_PARSE_BAD;
    }
    enum http_parse rv = w->kind == THRIFT_FRAMED ? feed_frame(w, body, data + first, n - first, ret_used)
                                                  : feed_unframed(w, body, max, data + first, n - first, ret_used);
    *ret_used += first;
    if (rv == HTTP_PARSE_DONE) w->is_open = false;
    return rv;
}

void thrift_wire_begin_answer(const struct thrift_wire *w, size_t n, struct buf *out)
{
    uint8_t length[] = { (uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n };
    if (w->kind == THRIFT_FRAMED) buf_add(out, length, sizeof(length));
}
