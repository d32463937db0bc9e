#include "log/entry/backup_seal.h"

#include "core/base/endian.h"
#include "core/thrift/thrift.h"

#include <assert.h>
#include <inttypes.h>
#include <sys/param.h>
#include <zlib.h>

enum { FIELD_HEADER_BYTES = 3, I64_FIELD_BYTES = FIELD_HEADER_BYTES + 8 };

static const uint8_t rank_header[FIELD_HEADER_BYTES] = { TT_I64, 0, 30 };
static const uint8_t timestamp_header[FIELD_HEADER_BYTES] = { TT_I64, 0, 1 };
/* The field's header, the length of the string, and the string up to its eight digits. */
static const uint8_t tail_start[] = { TT_STRING, 0, 31, 0, 0, 0, 14, 'c', 'r', 'c', '3', '2', ':' };

static int64_t read_number(const uint8_t *field, const uint8_t header[FIELD_HEADER_BYTES])
{
    if (memcmp(field, header, FIELD_HEADER_BYTES) != 0) return 0;

    /* The bytes have not been verified, and callers add to the number. */
    uint64_t value = get_be64(field + FIELD_HEADER_BYTES);
    if (value > INT64_MAX / 2) return 0;
    return (int64_t)value;
}

struct backup_head backup_head_parse(const uint8_t bytes[BACKUP_HEAD_BYTES])
{
    /* Aurora and releases before 0.6.0 begin with the timestamp. */
    if (memcmp(bytes, rank_header, FIELD_HEADER_BYTES) != 0) {
        int64_t timestamp_ms = read_number(bytes, timestamp_header);
        return (struct backup_head){ .rank = timestamp_ms, .timestamp_ms = timestamp_ms };
    }
    return (struct backup_head){ .is_sealed = true,
                                 .rank = read_number(bytes, rank_header),
                                 .timestamp_ms = read_number(bytes + I64_FIELD_BYTES, timestamp_header) };
}

void backup_head_add_rank(struct buf *out, int64_t rank)
{
    uint8_t value[8];
    put_be64(value, (uint64_t)rank);
    buf_add(out, rank_header, sizeof(rank_header));
    buf_add(out, value, sizeof(value));
}

void backup_seal_feed(struct backup_seal *s, const void *data, size_t n)
{
    const uint8_t *bytes = data;
    if (!n) return;
    if (s->n < BACKUP_HEAD_BYTES) memcpy(s->head + s->n, bytes, MIN(n, BACKUP_HEAD_BYTES - s->n));
    s->n += n;

    /* The latest bytes may turn out to be the checksum, so they enter it only when others follow. */
    size_t new_kept = MIN(n, BACKUP_TAIL_BYTES);
    size_t old_kept = MIN(s->n_tail, BACKUP_TAIL_BYTES - new_kept);
    s->crc = (uint32_t)crc32_z(s->crc, s->tail, s->n_tail - old_kept);
    s->crc = (uint32_t)crc32_z(s->crc, bytes, n - new_kept);
    memmove(s->tail, s->tail + s->n_tail - old_kept, old_kept);
    memcpy(s->tail + old_kept, bytes + n - new_kept, new_kept);
    s->n_tail = (uint32_t)(old_kept + new_kept);
}

static void add_tail(struct buf *out, uint32_t crc)
{
    buf_add(out, tail_start, sizeof(tail_start));
    buf_addf(out, "%08" PRIx32, crc);
    buf_addc(out, TT_STOP);
}

void backup_seal_add_tail(const struct backup_seal *s, struct buf *out)
{
    add_tail(out, (uint32_t)crc32_z(s->crc, s->tail, s->n_tail));
}

enum backup_seal_state backup_seal_check(const struct backup_seal *s)
{
    bool has_checksum = memcmp(s->tail, tail_start, sizeof(tail_start)) == 0;
    if (!has_checksum && !backup_head_parse(s->head).is_sealed) return BACKUP_SEAL_ABSENT;

    struct buf expected = { 0 };
    add_tail(&expected, s->crc);
    assert(expected.len == BACKUP_TAIL_BYTES);
    bool matches = memcmp(s->tail, expected.data, expected.len) == 0;
    buf_release(&expected);
    return matches ? BACKUP_SEAL_INTACT : BACKUP_SEAL_BROKEN;
}
