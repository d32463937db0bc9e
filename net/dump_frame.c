#include "net/dump_frame.h"

#include <inttypes.h>
#include <isa-l/crc64.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

bool dump_begins(const void *piece, size_t n)
{
    return n && memcmp(piece, DUMP_HEAD, MIN(n, DUMP_HEAD_BYTES)) == 0;
}

void dump_sum_add(struct dump_sum *s, const void *bytes, size_t n)
{
    if (!n) return;

    /* Sum only the bytes that can no longer belong to the tail. */
    size_t new_kept = MIN(n, DUMP_TAIL_BYTES), old_kept = MIN(s->n_last, DUMP_TAIL_BYTES - new_kept);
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

bool dump_sum_has_tail(const struct dump_sum *s)
{
    return s->n_last == DUMP_TAIL_BYTES && memcmp(s->last, DUMP_TAIL, strlen(DUMP_TAIL)) == 0;
}

bool dump_sum_is_editable(const struct dump_sum *s)
{
    _Static_assert(sizeof(DUMP_EDITABLE_TAIL) - 1 == DUMP_TAIL_BYTES, "all tails have one length");
    return dump_sum_has_tail(s) && memcmp(s->last, DUMP_EDITABLE_TAIL, DUMP_TAIL_BYTES) == 0;
}

bool dump_sum_matches(const struct dump_sum *s)
{
    char expected[DUMP_TAIL_BYTES + 1];
    format_tail(s->crc, expected);
    return dump_sum_has_tail(s) && memcmp(s->last, expected, DUMP_TAIL_BYTES) == 0;
}

void dump_sum_make_tail(const struct dump_sum *s, char ret[DUMP_TAIL_BYTES + 1])
{
    format_tail(crc64_ecma_refl(s->crc, s->last, s->n_last), ret);
}
