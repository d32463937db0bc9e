#include "net/archive_sum.h"

#include <assert.h>
#include <inttypes.h>
#include <isa-l/crc64.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <tar.h>

#define PROMISE "aurora-sum1"

/* Places in a ustar header. The mark follows the NUL of an empty link name, and the promise the last field. */
enum {
    SIZE_AT = 124,
    SIZE_BYTES = 12,
    HEADER_SUM_AT = 148,
    HEADER_SUM_BYTES = 8,
    TYPE_AT = 156,
    MARK_AT = 158,
    MARK_BYTES = 99,
    PROMISE_AT = 500,
    /* The mark without its CRC: the promise and the header's offset, each with a space. */
    MARK_PREFIX_BYTES = sizeof(PROMISE) + 16 + 1,
};

/* ---------------- headers ---------------- */

static int64_t read_octal(const uint8_t *field, size_t n)
{
    size_t i = 0;
    while (i < n && field[i] == ' ') i++;

    int64_t value = 0;
    for (; i < n && field[i] >= '0' && field[i] <= '7'; i++) value = value * 8 + (field[i] - '0');
    return value;
}

/* Tar's own sum, in which its field counts as spaces. */
static unsigned header_sum(const uint8_t *header)
{
    unsigned sum = HEADER_SUM_BYTES * ' ';
    for (int i = 0; i < TAR_BLOCK_BYTES; i++)
        if (i < HEADER_SUM_AT || i >= HEADER_SUM_AT + HEADER_SUM_BYTES) sum += header[i];
    return sum;
}

static void renew_header_sum(uint8_t *header)
{
    (void)snprintf((char *)header + HEADER_SUM_AT, HEADER_SUM_BYTES, "%06o", header_sum(header) & 0777777);
    header[HEADER_SUM_AT + HEADER_SUM_BYTES - 1] = ' ';
}

/* The CRC also covers this header, with zeros in the two fields that depend on it. */
static void write_mark(uint8_t *header, int64_t offset, uint64_t crc_before)
{
    memset(header + MARK_AT, 0, MARK_BYTES);
    memset(header + HEADER_SUM_AT, 0, HEADER_SUM_BYTES);
    uint64_t crc = crc64_ecma_refl(crc_before, header, TAR_BLOCK_BYTES);
    (void)snprintf((char *)header + MARK_AT, MARK_BYTES, PROMISE " %016" PRIx64 " %016" PRIx64, (uint64_t)offset, crc);
    renew_header_sum(header);
}

void archive_sum_mark_first(uint8_t header[TAR_BLOCK_BYTES])
{
    memcpy(header + PROMISE_AT, PROMISE, sizeof(PROMISE));
    renew_header_sum(header);
}

void archive_sum_mark_last(uint8_t header[TAR_BLOCK_BYTES], const struct archive_sum *before)
{
    assert(header[TYPE_AT] == DIRTYPE && !header[MARK_AT - 1] && !before->n_partial);
    write_mark(header, before->bytes, before->crc);
}

/* ---------------- reading ---------------- */

static bool is_zero_block(const uint8_t *block)
{
    static const uint8_t zeros[TAR_BLOCK_BYTES];
    return memcmp(block, zeros, sizeof(zeros)) == 0;
}

static void look_for_files(struct archive_sum *s, const uint8_t *blocks, size_t n)
{
    while (!s->has_files && s->next_header < s->bytes + (int64_t)n) {
        const uint8_t *header = blocks + (s->next_header - s->bytes);
        uint8_t type = header[TYPE_AT];
        s->next_header += TAR_BLOCK_BYTES;

        /* Skip the content of pax headers and of GNU tar's long names. */
        if (type == 'x' || type == 'g' || type == 'L')
            s->next_header += roundup(read_octal(header + SIZE_AT, SIZE_BYTES), TAR_BLOCK_BYTES);
        else if (type != DIRTYPE && !is_zero_block(header))
            s->has_files = true;
    }
}

static void add_blocks(struct archive_sum *s, const uint8_t *blocks, size_t n)
{
    assert(n && n % TAR_BLOCK_BYTES == 0);
    if (!s->bytes) {
        s->is_tar = read_octal(blocks + HEADER_SUM_AT, HEADER_SUM_BYTES) == header_sum(blocks);
        s->is_promised = memcmp(blocks + PROMISE_AT, PROMISE, sizeof(PROMISE)) == 0;
    }
    look_for_files(s, blocks, n);

    /* Keep the last block that has content, and the CRC up to it: only zeros follow an export's last header. */
    size_t end = n, summed = 0;
    while (end && is_zero_block(blocks + end - TAR_BLOCK_BYTES)) end -= TAR_BLOCK_BYTES;
    if (end) {
        summed = end - TAR_BLOCK_BYTES;
        s->crc = s->crc_before_last = crc64_ecma_refl(s->crc, blocks, summed);
        memcpy(s->last, blocks + summed, TAR_BLOCK_BYTES);
        s->content_end = s->bytes + (int64_t)end;
    }
    s->crc = crc64_ecma_refl(s->crc, blocks + summed, n - summed);
    s->bytes += (int64_t)n;
}

void archive_sum_add(struct archive_sum *s, const void *bytes, size_t n)
{
    if (!s->bytes && !s->n_partial) {
        s->is_dump = dump_begins(bytes, n);
        s->is_converted = dump_is_converted(bytes, n);
    }
    if (s->is_dump) {
        dump_sum_add(&s->dump, bytes, n);
        s->bytes += (int64_t)n;
        s->has_files = true;
        return;
    }

    for (size_t at = 0, taken; at < n; at += taken) {
        const uint8_t *rest = (const uint8_t *)bytes + at;
        if (!s->n_partial && n - at >= TAR_BLOCK_BYTES) {
            taken = (n - at) / TAR_BLOCK_BYTES * TAR_BLOCK_BYTES;
            add_blocks(s, rest, taken);
            continue;
        }

        taken = MIN(n - at, TAR_BLOCK_BYTES - s->n_partial);
        memcpy(s->partial + s->n_partial, rest, taken);
        s->n_partial = (s->n_partial + taken) % TAR_BLOCK_BYTES;
        if (!s->n_partial) add_blocks(s, s->partial, TAR_BLOCK_BYTES);
    }
}

enum archive_verdict archive_sum_verdict(const struct archive_sum *s)
{
    if (s->is_converted) return ARCHIVE_SUM_CONVERTED;
    if (s->is_dump && !dump_sum_has_tail(&s->dump)) return ARCHIVE_SUM_NO_END;
    if (s->is_dump && dump_sum_is_editable(&s->dump)) return ARCHIVE_SUM_ABSENT;
    if (s->is_dump) return dump_sum_matches(&s->dump) ? ARCHIVE_SUM_MATCHES : ARCHIVE_SUM_DIFFERS;

    uint8_t expected[TAR_BLOCK_BYTES];
    memcpy(expected, s->last, sizeof(expected));
    write_mark(expected, s->content_end - TAR_BLOCK_BYTES, s->crc_before_last);

    /* Without the promise, a mark counts only at its own offset: another archive's last file may be an export. */
    bool is_export = s->is_promised || memcmp(s->last + MARK_AT, expected + MARK_AT, MARK_PREFIX_BYTES) == 0;
    if (!is_export && !s->is_tar) return ARCHIVE_SUM_NOT_TAR;

    if (s->bytes - s->content_end < TAR_END_BYTES) return ARCHIVE_SUM_NO_END;
    if (!is_export) return ARCHIVE_SUM_ABSENT;

    if (memcmp(s->last + MARK_AT, PROMISE, strlen(PROMISE)) != 0) return ARCHIVE_SUM_NO_END;
    for (size_t i = 0; i < s->n_partial; i++)
        if (s->partial[i]) return ARCHIVE_SUM_DIFFERS;
    if (memcmp(s->last, expected, sizeof(expected)) != 0) return ARCHIVE_SUM_DIFFERS;
    return ARCHIVE_SUM_MATCHES;
}

const char *archive_verdict_problem(enum archive_verdict verdict)
{
    static const char *const problems[] = {
        [ARCHIVE_SUM_NOT_TAR] = "the input is empty, truncated, or neither tar nor a UTF-8 dump; decompress it first",
        [ARCHIVE_SUM_CONVERTED] = "the dump has CRLF line endings or is UTF-16; save it with LF, and as UTF-8",
        [ARCHIVE_SUM_NO_END] = "the archive is truncated, or its end was overwritten or appended to",
        [ARCHIVE_SUM_DIFFERS] = "the archive is corrupt, or was changed after its export: its checksum differs",
    };
    return problems[verdict];
}
