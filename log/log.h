/* The replicated log. A struct log is one replica: it stores the log on disk and votes. One replica's process at a time
 * is the writer, which appends entries; the others follow it. Replicas exchange the messages of Mesos's replicated log,
 * so they can share a log with Mesos's own.
 *
 * Everything runs on one event loop; a thread of its own writes to the disk. The protocol's roles are pure state
 * machines in log/paxos. log/log_internal.h shows how they are put together.
 *
 * To write: log_elect(), then one log_append() or log_truncate() at a time. To follow: log_follow(). */
#ifndef AURORA_LOG_LOG_H
#define AURORA_LOG_LOG_H

#include "core/base/buf.h"
#include "core/base/stats.h"
#include "core/base/str.h"
#include "log/paxos/quorum.h"

#include <uv.h>

struct log;

struct log_config {
    uv_loop_t *loop;
    const char *path;             /* folder; created if missing */
    unsigned quorum;              /* -native_log_quorum_size; a stored membership takes precedence (log/group.h) */
    uint64_t seed;                /* random; a new replica takes its id from it */
    bool initialize;              /* single replica: an empty folder votes at once. Otherwise it recovers first */
    bool auto_initialize;         /* recovery: if all 2 quorum - 1 replicas are empty, they begin a new log */
    uint64_t election_timeout_ms; /* of one attempt */
    uint64_t read_timeout_ms;     /* of one slice */
    uint64_t write_timeout_ms;
    unsigned election_retries;
    uint64_t map_bytes;      /* LMDB's address space; 0: the default */
    uint64_t scrub_pause_ms; /* between two passes over all records (log/scrub.h); 0: the default */
    struct stats *stats;     /* may be NULL */

    /* Sends a message to the pid `to`; NULL with quorum 1. With request 0 it comes from "log-replica(1)". Otherwise it
     * is a request, and comes from a process id that is used for nothing else, as libprocess's `__req_res__(N)`. The
     * first answer to that id goes to log_answer(). */
    void (*send)(uint64_t request, const char *to, const char *name, const void *body, size_t n, void *arg);
    void *arg;
};

/* Opens the folder and restores the replica. Blocks, so only at the start. ERR_FOREIGN, ERR_CORRUPT, ERR_NOSPACE,
 * ERR_IO, ERR_BUSY (another process has it open), ERR_INVALID (the quorum contradicts what is stored); err_text says
 * what to do. With a quorum above 1, a corrupt directory is no error: the replica recovers (log/integrity.h). */
int log_open(const struct log_config *c, struct log **ret, struct buf *err_text);
/* Ends pending requests with ERR_CLOSED, stores what is queued, then calls cb. */
void log_close(struct log *l, void (*cb)(void *arg), void *arg);

/* A request, in the caller's memory. cb is called once, after the call that started it has returned. */
struct log_req {
    void *data;
    void (*cb)(struct log_req *r, int err);
    uint64_t position; /* result: where the entry was written; of an election, the last position */
    uint64_t begin;    /* result of an election: the first position */
    void *impl;
};

/* ---- writing ---- */

/* Becomes the writer, and learns all that others have written. ERR_TIMEOUT, ERR_REJECTED. */
void log_elect(struct log *l, struct log_req *r);
/* Appends an entry. One at a time; bytes must stay until cb. After an error (ERR_REJECTED, ERR_TIMEOUT, ERR_NOSPACE,
 * ERR_IO) this process is no longer the writer, and whether the entry is in the log is unknown. */
void log_append(struct log *l, struct log_req *r, const void *bytes, size_t n);
/* Removes the positions below `to`, which must not be above the last position written. As log_append(). */
void log_truncate(struct log *l, struct log_req *r, uint64_t to);

/* A quorum has just confirmed this writer, so a write that is under way waits for slow disks, which another writer
 * would meet too. Its timeout begins again, a few times at most. */
void log_extend_write(struct log *l);
/* Sends each peer a request that changes nothing, so that the transport sees who responds. */
void log_ping_peers(struct log *l);
/* A replica has promised this ballot, so the next election begins above it. */
void log_outbid(struct log *l, uint64_t ballot);
/* The ballot (proposal number) of this process's latest election. */
uint64_t log_ballot(const struct log *l);
/* The highest ballot that this replica has promised to a writer. */
uint64_t log_promised(const struct log *l);

/* ---- reading ---- */

/* Reads the positions [from, to], about a megabyte at a time, and calls on_entry for each entry in order; positions
 * without one are skipped. An error from on_entry ends the read with it; a positive number ends it without one. One
 * read at a time. A read waits for the repair of a corrupt record: without limit while following, else for the read
 * timeout, and then ends with ERR_CORRUPT. ERR_INVALID: this replica does not know all of the range. */
void log_read(struct log *l, struct log_req *r, uint64_t from, uint64_t to,
              int (*on_entry)(uint64_t position, const void *bytes, size_t n, void *arg), void *arg);

/* The caller has yet to read the positions from `unread` on; UINT64_MAX: none. If this replica knows all of them, a
 * truncation leaves them until they have been read, or until the next truncation. */
void log_keep_from(struct log *l, uint64_t unread);

/* The first position that has not been truncated. */
uint64_t log_begin(const struct log *l);
/* The first position from `from` on that this replica does not know. */
uint64_t log_known(const struct log *l, uint64_t from);
/* The position after the last one that any replica has reported. */
uint64_t log_heard(const struct log *l);

/* Fetches what this replica misses, until log_elect(). on_learned: positions may have been learned or truncated, or the
 * storage may have failed. */
void log_follow(struct log *l, void (*on_learned)(void *arg), void *arg);
void log_unfollow(struct log *l);
/* The writer is alive, and has finished all positions below `decided`. These may be fetched without waiting; the next
 * one is left alone. */
void log_hear_writer(struct log *l, uint64_t decided);

/* ---- failures ---- */

/* Why the storage failed, for people; "" if it has not. */
const char *log_error(const struct log *l);
/* The storage's error, or 0. After one, nothing is stored any more. */
int log_failure(const struct log *l);

/* ---- the group of replicas ---- */

/* Replaces `send` and `arg` of log_config. NULL: nothing is sent any more. */
void log_set_sender(struct log *l,
                    void (*send)(uint64_t request, const char *to, const char *name, const void *body, size_t n,
                                 void *arg),
                    void *arg);
/* The pids "log-replica(1)@ip:port" of all other replicas; copied. A replica without a vote starts to recover with the
 * first call. ERR_TOO_BIG. */
int log_set_peers(struct log *l, const char *const *pids, unsigned n);
/* The pid of the i-th of them, and the latest position that it has acknowledged to this process as the writer; 0: none.
 * False: there are no more. */
bool log_peer(const struct log *l, unsigned i, const char **ret_pid, uint64_t *ret_position);
/* Takes a message to "log-replica(1)". Errors mean that it was dropped: ERR_NOT_FOUND (unknown name), ERR_MALFORMED,
 * ERR_FULL, ERR_UNSUPPORTED (there is no `send`), ERR_FOREIGN (of another log or epoch). */
int log_request(struct log *l, const char *from, struct str name, const void *body, size_t n);
/* Takes a peer's answer to a request. Errors as above. */
int log_answer(struct log *l, uint64_t request, const char *from, struct str name, const void *body, size_t n);

/* Whether this replica holds the log and responds like a voter. If not, it recovers by itself, and elections wait for
 * that. Whether its responses count is up to the membership (log/group.h). */
bool log_votes(const struct log *l);
/* All replicas are empty and may not begin a new log by themselves. */
bool log_is_uninitialized(const struct log *l);
/* While set, an empty replica does not begin a new log, since there is one that other replicas hold. */
void log_exists_elsewhere(struct log *l, bool exists);

/* This replica's id and its membership, in the form that the metadata and the group's record have. */
const struct quorum_record *log_quorum_record(const struct log *l);

#endif
