#include "net/dump_frame.h"

#include <inttypes.h>
#include <isa-l/crc64.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

static bool begins_like(const void *piece, size_t n, const char *text)
{
    return n && memcmp(piece, text, MIN(n, strlen(text))) == 0;
}

bool dump_begins(const void *piece, size_t n)
{
    static const char *const heads[] = { DUMP_HEAD, DUMP_BYTE_ORDER_MARK DUMP_HEAD, DUMP_HEAD_WITH_FILES,
                                         DUMP_BYTE_ORDER_MARK DUMP_HEAD_WITH_FILES };
    for (size_t i = 0; i < sizeof(heads) / sizeof(*heads); i++)
        if (begins_like(piece, n, heads[i])) return true;
    return false;
}

static bool skip(const uint8_t *bytes, size_t n, size_t *at, const char *text)
{
    if (n - *at < strlen(text) || !begins_like(bytes + *at, n - *at, text)) return false;
    *at += strlen(text);
    return true;
}

size_t dump_read_head(const uint8_t *bytes, size_t n, char ret_boundary[DUMP_BOUNDARY_BYTES + 1])
{
    size_t at = 0;
    *ret_boundary = '\0';
    (void)skip(bytes, n, &at, DUMP_BYTE_ORDER_MARK);
    if (skip(bytes, n, &at, DUMP_HEAD)) return at;
    if (!skip(bytes, n, &at, DUMP_HEAD_WITH_FILES DUMP_ANNOUNCEMENT) || n - at < DUMP_BOUNDARY_DIGITS) return 0;

    memcpy(ret_boundary, DUMP_BOUNDARY, sizeof(DUMP_BOUNDARY));
    memcpy(ret_boundary + strlen(DUMP_BOUNDARY), bytes + at, DUMP_BOUNDARY_DIGITS);
    ret_boundary[DUMP_BOUNDARY_BYTES] = '\0';
    at += DUMP_BOUNDARY_DIGITS;
    return skip(bytes, n, &at, "\n") ? at : 0;
}

bool dump_is_converted(const void *piece, size_t n)
{
    /* Compare the head without byte order marks, the zeros of UTF-16, and carriage returns. */
    size_t matched = 0;
    for (size_t i = 0; i < MIN(n, 3 * DUMP_HEAD_BYTES) && matched < DUMP_HEAD_BYTES; i++) {
        uint8_t byte = ((const uint8_t *)piece)[i];
        if (!byte || byte == '\r' || byte > '~') continue;
        if (byte != (uint8_t)DUMP_HEAD[matched] && byte != (uint8_t)DUMP_HEAD_WITH_FILES[matched]) return false;
        matched++;
    }
    return matched == DUMP_HEAD_BYTES && !dump_begins(piece, n);
}

void dump_sum_add(struct dump_sum *s, const void *bytes, size_t n)
{
    if (!n) return;

    /* Sum only the bytes that can no longer belong to the tail. */
    size_t new_kept = MIN(n, sizeof(s->last)), old_kept = MIN(s->n_last, sizeof(s->last) - new_kept);
    s->crc = crc64_ecma_refl(s->crc, s->last, s->n_last - old_kept);
    s->crc = crc64_ecma_refl(s->crc, bytes, n - new_kept);

    memmove(s->last, s->last + s->n_last - old_kept, old_kept);
    memcpy(s->last + old_kept, (const uint8_t *)bytes + n - new_kept, new_kept);
    s->n_last = old_kept + new_kept;
}

static void format_tail(uint64_t crc, char ret[DUMP_TAIL_BYTES + 1])
{
    (void)snprintf(ret, DUMP_TAIL_BYTES + 1, DUMP_TAIL "%016" PRIx64 "\n", crc);
}

/* The bytes of an editable tail with the white space that follows it; 0: there is none. */
static size_t editable_tail_bytes(const struct dump_sum *s)
{
    size_t end = s->n_last, n_text = strlen(DUMP_EDITABLE_TAIL) - 1;
    while (end && s->last[end - 1] && strchr(" \t\r\n", s->last[end - 1])) end--;
    if (end < n_text || memcmp(s->last + end - n_text, DUMP_EDITABLE_TAIL, n_text) != 0) return 0;
    return s->n_last - end + n_text;
}

bool dump_sum_is_editable(const struct dump_sum *s)
{
    _Static_assert(sizeof(DUMP_EDITABLE_TAIL) - 1 == DUMP_TAIL_BYTES, "an export replaces one tail by the other");
    return editable_tail_bytes(s) > 0;
}

size_t dump_sum_tail_bytes(const struct dump_sum *s)
{
    return dump_sum_is_editable(s) ? editable_tail_bytes(s) : DUMP_TAIL_BYTES;
}

bool dump_sum_has_tail(const struct dump_sum *s)
{
    if (dump_sum_is_editable(s)) return true;
    if (s->n_last < DUMP_TAIL_BYTES) return false;
    return memcmp(s->last + s->n_last - DUMP_TAIL_BYTES, DUMP_TAIL, strlen(DUMP_TAIL)) == 0;
}

bool dump_sum_matches(const struct dump_sum *s)
{
    if (s->n_last < DUMP_TAIL_BYTES) return false;
    size_t n_before = s->n_last - DUMP_TAIL_BYTES;
    char expected[DUMP_TAIL_BYTES + 1];
    format_tail(crc64_ecma_refl(s->crc, s->last, n_before), expected);
    return memcmp(s->last + n_before, expected, DUMP_TAIL_BYTES) == 0;
}

void dump_sum_make_tail(const struct dump_sum *s, char ret[DUMP_TAIL_BYTES + 1])
{
    format_tail(crc64_ecma_refl(s->crc, s->last, s->n_last), ret);
}
