/* How a replica that cannot trust its disk loses its vote and recovers.
 *
 * Paxos assumes that an acceptor never forgets a promise or an accepted value. Three faults break that:
 *
 *   corrupt    more than records (log/scrub.h)       found by log_open()
 *   outdated   the disk is an old image              found by a log_mark that is kept elsewhere
 *   diverged   learned values differ from a quorum's found by comparing log_checksum()
 *
 * In each case the replica becomes RECOVERING (log/paxos/recover.h), at first only in memory. A voter of a closed
 * membership also takes a new id, and so counts again only after the log has said so. A replica without a vote stores
 * nothing until it hears from a quorum of voters, or learns a value that one has chosen. If most replicas are affected,
 * all directories therefore stay unchanged for the operator. */
#ifndef AURORA_LOG_INTEGRITY_H
#define AURORA_LOG_INTEGRITY_H

#include "log/log.h"

/* The most positions of one log_checksum(). */
#define LOG_CHECKSUM_POSITIONS 65536

/* How far a replica's disk has got. Neither number decreases while the replica keeps its vote. */
struct log_mark {
    uint64_t promised, end;
};

struct log_mark log_durable_mark(const struct log *l);
/* The first position that the disk has not learned. */
uint64_t log_durable_known(const struct log *l);
/* Starts a commit that changes nothing. Without one, an idle replica cannot notice that its disk hangs. */
void log_probe_disk(struct log *l);
/* The time since the last commit ended. */
uint64_t log_disk_age_ms(const struct log *l);
/* Calls cb after each commit; NULL ends that. cb must not change the log. */
void log_watch_commits(struct log *l, void (*cb)(void *arg), void *arg);
/* Takes the vote away if the disk is behind a mark that it had reached. Must precede log_set_peers() and any request.
 * The only replica of a log keeps its vote, since it has no peer to recover from or to contradict. has_grown:
 * peers have reported a later membership than the directory's, so it may not be the only one any more. */
void log_check_mark(struct log *l, struct log_mark reached, bool has_grown);
/* How long to wait before the first log_set_peers(), so that no round still counts a vote that this replica forgot. */
uint64_t log_quarantine_ms(const struct log *l);

/* A checksum of the values at the positions [from, to]. False: not all are learned, or there are too many. */
bool log_checksum(const struct log *l, uint64_t from, uint64_t to, uint64_t *ret);
/* Makes log_close() mark the directory, which the next log_open() treats as corrupt. */
void log_mark_diverged(struct log *l);
/* Makes log_close() mark the directory as one of a log that a restore has replaced. */
void log_mark_superseded(struct log *l);
bool log_is_superseded(const struct log *l);
/* See storage_mark_rejected(). */
void log_mark_rejected(struct log *l);
bool log_is_rejected(const struct log *l);
void log_unmark_rejected(struct log *l);

/* The bytes that the log's records can take on its volume, as of the last write to LMDB. */
uint64_t log_capacity(const struct log *l);
/* When this replica's directory was created, in milliseconds since the epoch. */
int64_t log_created_ms(const struct log *l);

#endif
