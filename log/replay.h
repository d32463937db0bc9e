/* Rebuilds the state in memory from the log's records, without blocking the loop. Records are gathered into batches and
 * decoded in libuv's thread pool. Their operations are applied on the loop, in short slices. A snapshot is decoded into
 * a new store, which then replaces the old one; the old one is also freed in the thread pool.
 *
 * One batch is decoded and applied while the next one is gathered. Memory use does not grow with the size of an entry:
 * a large one is decoded and applied in parts (log/entry/decode.h). */
#ifndef AURORA_LOG_REPLAY_H
#define AURORA_LOG_REPLAY_H

#include "core/base/stats.h"
#include "core/store/store.h"

#include <uv.h>

/* A batch is full when its records exceed this size. */
#define REPLAY_BATCH_BYTES ((size_t)1 << 20)
/* A batch is decoded in parts of about this size in memory. Each part is applied before the next one is decoded. */
#define REPLAY_PART_BYTES ((size_t)32 << 20)
/* The duration of a slice. */
#define REPLAY_SLICE_NS 2000000

/* The part of the log after its last snapshot. */
struct log_tail {
    uint64_t bytes;
    uint64_t saved_bytes; /* by compression */
    int64_t snapshot_ms;  /* the snapshot's timestamp; 0: the log has none */
};
/* About what a record takes on disk besides its bytes. */
#define LOG_TAIL_RECORD_BYTES 64

static inline size_t log_tail_saved_bytes(size_t plain, size_t stored)
{
    return plain > stored ? plain - stored : 0;
}

struct replay;

struct replay_config {
    uv_loop_t *loop;
    struct stats *stats; /* may be NULL */
    /* Takes ownership of `state`, which replaces the current store. Returns the store that is no longer needed. */
    struct store *(*on_snapshot)(struct store *state, void *arg);
    /* A non-zero result ends the replay. */
    int (*on_op)(const struct api_op *op, void *arg);
    /* The whole batch has been applied, or an error has occurred, which `why` describes. */
    void (*on_applied)(int err, const char *why, void *arg);
    void *arg;
};

struct replay *replay_new(const struct replay_config *c);
/* Adds a copy of the record to the batch that is being gathered. */
void replay_add(struct replay *r, uint64_t position, const void *record, size_t n);
/* The size of the gathered batch in bytes; 0 only if it has no records. */
size_t replay_gathered(const struct replay *r);
/* Returns whether a batch is being decoded or applied. */
bool replay_busy(const struct replay *r);
/* Starts to decode and apply the gathered batch; on_applied follows. Must not be called while busy. */
void replay_begin(struct replay *r);
/* The position of the entry that is being applied, for on_snapshot and on_op. Of several records, that of the last. */
uint64_t replay_position(const struct replay *r);
/* The tail of what has been applied. */
struct log_tail replay_tail(const struct replay *r);
/* Must be called at the end of the log. Drops a framed entry that is incomplete. Must not be called while busy. */
void replay_end(struct replay *r);
/* No callback is called from now on. May be called from on_applied, but not from on_snapshot or on_op. */
void replay_close(struct replay *r);

#endif
