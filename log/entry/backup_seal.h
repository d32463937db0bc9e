/* The first and the last field of a backup. The IDL does not declare them, so Aurora and older releases skip both, and
 * a program that edits a backup with a Thrift library drops both.
 *
 *   30: i64 rank    1: i64 timestamp    the state    31: string "crc32:89abcdef"    stop byte
 *   |--------------- covered by the checksum ---|
 *
 * A backup that has either field must have a correct checksum. Damage to one end therefore cannot pass for a backup
 * that never had any.
 *
 * The client uses this file too, so it needs nothing else of the log. */
#ifndef AURORA_LOG_ENTRY_BACKUP_SEAL_H
#define AURORA_LOG_ENTRY_BACKUP_SEAL_H

#include "core/base/buf.h"

#define BACKUP_HEAD_BYTES 22 /* the rank and the timestamp */
#define BACKUP_TAIL_BYTES 22 /* the checksum and the stop byte */

struct backup_head {
    bool is_sealed; /* a checksum must follow */
    /* Orders backups. It is the timestamp, unless the writer had to raise it above an earlier backup's. */
    int64_t rank;
    int64_t timestamp_ms;
};

/* Also reads backups without a seal. A number that is missing or absurd is 0. */
struct backup_head backup_head_parse(const uint8_t bytes[BACKUP_HEAD_BYTES]);
/* Appends the first field. The timestamp must follow. */
void backup_head_add_rank(struct buf *out, int64_t rank);

/* What is kept of the bytes of a backup while they pass. It begins zeroed. */
struct backup_seal {
    uint64_t n;
    uint8_t head[BACKUP_HEAD_BYTES];
    uint8_t tail[BACKUP_TAIL_BYTES]; /* the latest bytes */
    uint32_t n_tail;
    uint32_t crc; /* of the bytes before the tail */
};

enum backup_seal_state { BACKUP_SEAL_ABSENT, BACKUP_SEAL_INTACT, BACKUP_SEAL_BROKEN };

void backup_seal_feed(struct backup_seal *s, const void *data, size_t n);
/* For a writer that has fed all other fields: appends the checksum and the stop byte. */
void backup_seal_add_tail(const struct backup_seal *s, struct buf *out);
/* For a reader that has fed the whole backup. */
enum backup_seal_state backup_seal_check(const struct backup_seal *s);

#endif
