/* What a struct stream consists of.
 *
 *   stream.c          the queue of entries, large transactions and snapshots, and their writing
 *   stream_replay.c   reading: following another writer, the election, and the replay after it */
#ifndef AURORA_LOG_STREAM_INTERNAL_H
#define AURORA_LOG_STREAM_INTERNAL_H

#include "log/deflation.h"
#include "log/entry/entry.h"
#include "log/group.h"
#include "log/integrity.h"
#include "log/replay.h"
#include "log/scrub.h"
#include "log/stream.h"

enum kind { KIND_TRANSACTION, KIND_SNAPSHOT, KIND_MEMBERSHIP, KIND_DROPPED /* a snapshot that was too large */ };

struct large;
struct snapshot;

/* A queued entry. */
struct pending {
    struct pending *next;
    enum kind kind;
    bool sealed;          /* no more ops may be added */
    bool may_deflate;     /* a sealed transaction for which that has not been considered yet */
    bool has_references;  /* to configs */
    size_t n_tasks;       /* that its ops save */
    size_t omitted_bytes; /* roughly, of the configs that they refer to */
    size_t saved_bytes;   /* by compression */
    struct entry_transaction t;
    struct entry_frames frames; /* of a large transaction; others are framed when they are written */
    uint64_t last;              /* the last index that becomes durable with this entry */
};

/* A request to the log, with the record that it borrows. It may outlive the stream. */
struct call {
    struct log_req req;
    struct stream *stream; /* NULL: closed */
    struct buf record;
};

struct stream {
    struct stream_config c;
    bool cut_off;
    struct pending *head, *tail;
    size_t queued;
    size_t expected_bytes; /* of the next transaction, whose buffer is copied whenever it grows */
    uint64_t index, durable;
    struct call *call; /* the election or write in progress */
    struct call *read; /* the read in progress */
    bool ready, failed, closing;
    bool delayed; /* see stream_delay() */

    /* The entry that is being written, which is the head of the queue. */
    struct deflation *deflation;
    struct entry_frames frames;
    struct entry_checksum checksum; /* while `frames` is being computed */
    size_t record;
    uint64_t first_position, last_position; /* of the records so far */
    uint64_t entry_started_ns;

    uint64_t references_end; /* the position after the last entry that refers to a config; 0: none */
    struct log_tail unsnapshotted;
    void (*on_growth)(void *arg);
    void *growth_arg;

    struct snapshot *snapshot; /* NULL if none is in progress */
    struct large *large;       /* NULL if none is being prepared */

    struct {
        struct membership next;
        void (*cb)(void *arg); /* NULL: no change is in progress */
        void *arg;
    } change;

    bool following, elected;
    bool listens;            /* the log calls on_learned(), also after this process has become the writer */
    bool elect_after_replay; /* see stream_start() */
    uint64_t next;           /* the first position that has not been read */
    uint64_t skipped_to;     /* unread positions before this one were truncated; 0: none since the last snapshot */
    bool needs_snapshot;     /* an op after those positions could not be applied */
    uint64_t applied;        /* all positions before this one have been applied */
    uint64_t applying;       /* the first position after the batch that is being applied */
    uint64_t last;           /* the last position to replay; set by the election */
    uint64_t ballot;         /* see stream_ballot() */
    uint64_t outbid;         /* see stream_raise_ballot(); a raise is due unless it is below `ballot` */
    uint64_t written;        /* the last position that this process has replayed or written as the writer */
    uv_timer_t follow;
    struct replay *replay;
    struct buf why; /* why replay failed */

    uv_check_t check; /* starts a write at the end of a loop iteration, with all ops queued by then */
    uv_idle_t idle;   /* keeps the loop from blocking before that */
    int handles;
    void (*close_cb)(void *arg);
    void *close_arg;

    struct {
        struct stat *bytes_written, *entries_written, *snapshots, *unsnapshotted, *queued, *lag;
        struct stat_timer *append, *deflate, *snapshot, *persist, *truncate, *hold;
    } st;
};

/* stream.c */
/* Creates a call and puts it into *slot, which is s->call or s->read. */
struct call *stream_call_in(struct stream *s, struct call **slot, void (*cb)(struct log_req *r, int err));
/* Frees the call. Returns its stream, or NULL if that has been closed or has failed. */
struct stream *stream_call_end(struct log_req *r, uint64_t *ret_position);
/* Reports the failure, which is the last callback. */
void stream_fail(struct stream *s, int err, const char *what);
/* Starts the next write at the end of this loop iteration. */
void stream_kick_later(struct stream *s);

/* stream_replay.c */
void stream_replay_init(struct stream *s);
/* Begins the election that stream_raise_ballot() has asked for. No write may be in progress. */
void stream_elect_again(struct stream *s);

#endif
