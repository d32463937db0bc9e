/* Aurora's format of log entries. A LogEntry of at most max bytes is one record of the log. A larger one is framed: a
 * FrameHeader with the number of chunks and an MD5 checksum, followed by chunks of max bytes each. Snapshots are
 * deduplicated, deflated with zlib (log/entry/snapshot.h), and then framed. Transactions are compressed only if they
 * are repetitive (log/deflation.h) or very large (log/entry/large.h). */
#ifndef AURORA_LOG_ENTRY_ENTRY_H
#define AURORA_LOG_ENTRY_ENTRY_H

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/store/store.h"

#include "api.gen.h"

/* ---- writing ---- */

/* An entry that is split into records. The entry must outlive it. */
struct entry_frames {
    const uint8_t *entry;
    size_t n, max;
    size_t records;
    uint8_t md5[16];
};

void entry_frames_init(struct entry_frames *f, const void *entry, size_t n, size_t max);
/* The same in steps, for the event loop: each call adds at most ENTRY_CHECKSUM_STEP bytes to the checksum. Returns true
 * when *f is set. `sum` is zeroed before the first call, and again after the last. */
#define ENTRY_CHECKSUM_STEP ((size_t)1 << 20)
struct entry_checksum {
    struct evp_md_ctx_st *md5;
    size_t at;
};
bool entry_frames_step(struct entry_frames *f, struct entry_checksum *sum, const void *entry, size_t n, size_t max);
/* Abandons the steps. */
void entry_checksum_release(struct entry_checksum *sum);
/* Writes the record i < records to out, replacing what was there. */
void entry_frames_record(const struct entry_frames *f, size_t i, struct buf *out);

/* Builds a transaction: begin, any number of ops, end. An op that cannot be encoded leaves t as it was. */
struct entry_transaction {
    struct buf bytes;
    uint32_t n_ops;
};
/* The size of a transaction without operations. */
#define ENTRY_TRANSACTION_FRAME 20
void entry_transaction_begin(struct entry_transaction *t);
int entry_transaction_op(struct entry_transaction *t, const struct api_op *op);
/* Completes the transaction: its bytes are then a whole LogEntry. */
void entry_transaction_end(struct entry_transaction *t);
/* Restores an earlier state, with n bytes and n_ops operations, after a group of operations has failed halfway. */
void entry_transaction_rewind(struct entry_transaction *t, size_t n, uint32_t n_ops);

/* For structs that are encoded by hand: the header of a field, and that of a field with a list of n structs. */
void entry_put_field(struct buf *out, enum ttype type, uint16_t id);
void entry_put_list(struct buf *out, uint16_t id, uint32_t n);

/* ---- reading ---- */

/* Appends the text to `why`, which may be NULL, and returns ERR_CORRUPT. */
int entry_corrupt(struct buf *why, const char *text);

/* Reassembles entries from records. */
struct entry_reader {
    /* Limits; 0 selects those of core/base/limits.h. */
    size_t max_entry_bytes, max_inflated_bytes;
    /* Counters for the stats. */
    uint64_t bad_frames, deflated, orphans;
    /* The framed entry that is being read, or the last one. */
    struct buf frame;
    uint32_t chunks, wanted; /* wanted is 0 if none is being read */
    uint8_t md5[16];
};

/* Reads one record. If it completes an entry, *ret gets the entry's bytes, for log/entry/decode.h. They belong to the
 * record or to the reader, and are valid until the next call. Otherwise *ret is unset. Drops and counts framed entries
 * that are incomplete. Returns ERR_CORRUPT, with the reason in why, for an error that must stop the replay, such as a
 * wrong checksum or an exceeded limit. */
int entry_reader_record(struct entry_reader *r, const void *record, size_t n, struct str *ret, struct buf *why);
/* Must be called at the end of the log. Drops a framed entry that is incomplete. The reader may be used again. */
void entry_reader_end(struct entry_reader *r);
void entry_reader_release(struct entry_reader *r);

/* For tools: reads one record. If it completes an entry, decodes the whole entry into the arena; otherwise *ret is
 * NULL. A deduplicated snapshot is returned as a plain one. The decoded entry may take up to LIMIT_LOG_WHOLE_BYTES of
 * memory. */
int entry_reader_feed(struct entry_reader *r, const void *record, size_t n, struct arena *a,
                      const struct api_log_entry **ret, struct buf *why);

#endif
