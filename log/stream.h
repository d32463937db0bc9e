/* The scheduler's log. A stream takes operations (ops) and reports when they are durable, writes snapshots, and replays
 * the log at the start. It is built on entry framing (log/entry/entry.h) and the replicated log (log/log.h).
 *
 * One entry is written at a time. All ops that are appended meanwhile share the next entry. */
#ifndef AURORA_LOG_STREAM_H
#define AURORA_LOG_STREAM_H

#include "core/store/image.h"

#include <uv.h>

#include "api.gen.h"

struct log; /* log/log.h */
struct membership;
struct stream;

struct stream_config {
    uv_loop_t *loop;
    struct log *log;           /* open; must outlive the stream */
    size_t max_entry_bytes;    /* -dlog_max_entry_size; larger entries are split into frames */
    size_t max_queued_bytes;   /* the stream fails beyond this; 0: LIMIT_LOG_QUEUE_BYTES */
    size_t max_snapshot_bytes; /* after compression; 0: LIMIT_LOG_ENTRY_BYTES */
    int64_t (*now_ms)(void *arg);
    struct stats *stats; /* may be NULL */

    /* Replay, in the order of the log. Entries are decoded in libuv's thread pool and delivered in slices, so that the
     * loop keeps running. on_snapshot receives a complete new store and takes ownership of it. It returns the store
     * that it no longer needs: the one that was replaced, or `state` itself. A non-zero result of on_op ends the
     * replay. */
    struct store *(*on_snapshot)(struct store *state, void *arg);
    int (*on_op)(const struct api_op *op, void *arg);
    /* All entries have been replayed and this process is the log's writer. */
    void (*on_ready)(void *arg);
    /* All ops with an index <= durable are on the disks of a quorum. */
    void (*on_durable)(uint64_t durable, void *arg);
    /* The ops of the last stream_prepare() have been compressed. After ERR_TOO_BIG or ERR_INVALID, the large
     * transaction cannot be logged and has been dropped. May be NULL if stream_prepare() is never called. */
    void (*on_prepared)(int err, void *arg);
    /* The log has failed or could not be replayed, so the process must exit. This is the last callback. */
    void (*on_failed)(const char *why, void *arg);
    void *arg;
};

int stream_new(const struct stream_config *c, struct stream **ret);
/* Follows the log while another process writes it: calls on_snapshot and on_op as this replica learns entries, and
 * fetches those that it has missed. Following begins once this replica votes. If used, must be called before
 * stream_start(). */
void stream_follow(struct stream *s);
/* The number of log positions that this process has heard of but not applied yet; 0 once it is ready. A follower that
 * missed the newest position fetches it some seconds later. Also available as the stat log_follower_lag_positions. */
uint64_t stream_lag(const struct stream *s);
/* The first position that a follower has not applied. */
uint64_t stream_applied(const struct stream *s);
/* While set, this follower would not hear of new entries, so its lag is unknown and is reported as at least 1. */
void stream_set_cut_off(struct stream *s, bool cut_off);
/* Makes this process the writer by an election, replays what has not been applied yet, then calls on_ready. */
void stream_start(struct stream *s);
/* After on_ready: repeats the election with a ballot above this one, between two writes, so that a replica that has
 * promised it accepts writes again. The stream fails if another process has written meanwhile. */
void stream_raise_ballot(struct stream *s, uint64_t above);
/* The ballot under which this process has replayed and written the log; 0 before it is elected. */
uint64_t stream_ballot(const struct stream *s);
/* The index of ops that the stream has refused. It never becomes durable. */
#define STREAM_NEVER UINT64_MAX
/* Queues ops as one atomic group and returns its index (1, 2, ... per call), which on_durable reports later. The ops
 * are encoded before the call returns. With n = 0, returns the index of the last group that was queued. Returns
 * STREAM_NEVER if the stream is closing or has failed, possibly because of these ops. */
uint64_t stream_append(struct stream *s, const struct api_op *ops, uint32_t n);
/* While set, the last entry in the queue is not written as long as it has space for more groups. The caller must clear
 * it soon. */
void stream_delay(struct stream *s, bool delayed);
/* A large transaction is atomic, like a group, but it is prepared in parts and compressed in libuv's thread pool while
 * other groups are appended. stream_commit() gives it its place in the log. Only one can be prepared at a time.
 *
 * stream_prepare() adds a part; `last` marks the final one. The ops are encoded before the call returns. The caller
 * must wait for on_prepared before it adds the next part or commits. */
void stream_prepare(struct stream *s, const struct api_op *ops, uint32_t n, bool last);
/* Queues the complete transaction. Returns its index, as stream_append() does. */
uint64_t stream_commit(struct stream *s);
/* Queues a change of the membership (log_reconfigure()) between two entries, and calls cb once it is in effect. A
 * failure fails the stream instead. One at a time, and only after on_ready. */
void stream_reconfigure(struct stream *s, const struct membership *next, void (*cb)(void *arg), void *arg);
uint64_t stream_durable(const struct stream *s);
/* The log's position of the entry that on_snapshot, on_op or on_durable is about. Every process that reads or writes
 * the entry sees the same one. */
uint64_t stream_position(const struct stream *s);
/* During on_snapshot: whether entries before the snapshot were truncated before this process could read them. */
bool stream_has_skipped(const struct stream *s);
/* Whether an entry that this process has read or written refers to a config, and has not been truncated. Earlier
 * releases cannot replay such a log (core/store/config_references.h). */
bool stream_has_references(const struct stream *s);
size_t stream_queued_bytes(const struct stream *s);
/* What decides when a snapshot is due. Valid after on_ready, and includes what earlier writers have written. */
struct stream_growth {
    uint64_t bytes;       /* in the log after its last snapshot */
    uint64_t plain_bytes; /* the same before compression: what a replay must decode */
    int64_t snapshot_ms;  /* the time of that snapshot; 0: there is none */
    int64_t created_ms;   /* see log_created_ms() */
    uint64_t capacity;    /* see log_capacity() */
    bool needs_snapshot;  /* only a snapshot can replace a corrupt record (log/scrub.h) */
};
struct stream_growth stream_growth(const struct stream *s);
/* Calls cb whenever a transaction has been written; NULL ends that. cb must not change the stream. */
void stream_watch_growth(struct stream *s, void (*cb)(void *arg), void *arg);
/* Writes a snapshot of the store in Aurora's format (deduplicated, deflated, framed), then truncates the log before it.
 *
 * The snapshot is encoded in libuv's thread pool, from images, while the store keeps changing. The first round encodes
 * everything, each later round only what has changed since the one before. Ops that are appended after the last image
 * wait until the snapshot is written, because a replay discards all state before a snapshot. The stat log_snapshot_hold
 * measures this wait.
 *
 * The store must not be freed before cb is called. Returns ERR_BUSY before on_ready and while another snapshot is in
 * progress. cb gets ERR_TOO_BIG if the state does not fit into a snapshot; the log then stays as it is. Any other error
 * also fails the stream. */
int stream_snapshot(struct stream *s, const struct store *store, void (*cb)(int err, void *arg), void *arg);
/* Writes the image as the snapshot. It may be of another store: a replay then yields that store's state and the ops
 * that are appended after this call. The store of this process does not change. The stream takes its own reference to
 * the image. */
int stream_snapshot_image(struct stream *s, struct image *image, void (*cb)(int err, void *arg), void *arg);
/* Closes the stream without waiting for pending writes, then calls cb. Drops queued ops that are not durable; the cb of
 * a snapshot in progress gets ERR_CLOSED. May be called from any callback except on_op and on_snapshot. Must be called
 * before log_close(). */
void stream_close(struct stream *s, void (*cb)(void *arg), void *arg);

#endif
