/* The log's folder: an LMDB environment with the replica's metadata and one record per position, and a journal in front
 * of it that makes each batch durable with a single sync (log/disk/journal.h). Whenever half of the journal is full, a
 * thread moves it into LMDB, while the other half takes further batches. Until then its records are also in memory
 * (log/disk/recent.h), from where they are read.
 *
 * Every function here blocks. Open, close and restore belong to start-up and shutdown; the running scheduler calls all
 * others in the thread of log/disk/local.h, one at a time. A batch is durable when the write returns, and all or
 * nothing.
 *
 * Nothing on disk is trusted. A folder of another program is refused, LMDB's trees are checked before it may follow
 * them, and every record has a checksum. */
#ifndef AURORA_LOG_DISK_STORAGE_H
#define AURORA_LOG_DISK_STORAGE_H

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "log/paxos/message.h"
#include "log/paxos/quorum.h"

/* The format that this release writes, and the newest that it reads (log/disk/README.md). */
#define STORAGE_FORMAT 3
/* LMDB's address space. The file only grows as far as it is used. */
#define STORAGE_MAP_BYTES_DEFAULT ((uint64_t)64 << 30)
/* Truncated records are deleted little by little: this many, and twice as many as are added, each time that a part of
 * the journal is moved into LMDB. */
#define STORAGE_PURGE_PER_COMMIT 2000

struct storage;

struct storage_metadata {
    enum replica_status status;
    uint64_t promised;
    uint32_t quorum;
    uint32_t id;   /* of the replica, random; 0: none yet */
    bool complete; /* closed in order by the writer: has everything, unless others have written since */
    uint64_t seen[QUORUM_SEEN_MAX]; /* as in struct quorum_record */
    unsigned n_seen;
    uint32_t changes;
};

/* Opens the folder, and creates it and its parents if they are missing. map_bytes 0: the default. ERR_BUSY: another
 * process has it open. ERR_FOREIGN, ERR_CORRUPT, ERR_NOSPACE, ERR_IO. err_text gets a sentence on what to do.
 * An existing log stays unchanged until the first storage_write(), even if it is closed. */
int storage_open(const char *path, uint64_t map_bytes, struct storage **ret, struct buf *err_text);
/* Opens a folder that no scheduler has open, without changing anything in it; it may be on a read-only file system. Do
 * not call storage_write(). ERR_NOT_FOUND: there is no log; otherwise as above. */
int storage_open_read_only(const char *path, struct storage **ret, struct buf *err_text);
/* Opens a corrupt directory as an empty replica that is RECOVERING. The first write moves the old files to corrupt/. */
int storage_open_replacement(const char *path, uint64_t map_bytes, struct storage **ret, struct buf *err_text);
void storage_close(struct storage *s);

/* The format in which the directory was found. */
unsigned storage_format(const struct storage *s);
/* The space that data.mdb takes. */
uint64_t storage_data_bytes(const struct storage *s);
/* These do not block, and the loop may call them at any time. See the log_ functions in log/integrity.h. */
int64_t storage_created_ms(const struct storage *s);
uint64_t storage_capacity(const struct storage *s);
void storage_mark_diverged(struct storage *s);
void storage_mark_superseded(struct storage *s);
bool storage_is_superseded(const struct storage *s);

/* Removes that mark from the directory. */
int storage_unmark_superseded(struct storage *s);

/* The same for the file REJECTED: another log has kept this one out, and their order is unknown. */
void storage_mark_rejected(struct storage *s);
bool storage_is_rejected(const struct storage *s);
/* Blocks if there is such a file. ERR_IO, without storage_error(), since another thread may be writing. */
int storage_unmark_rejected(struct storage *s);

/* False: none have been stored yet. */
bool storage_metadata(const struct storage *s, struct storage_metadata *ret);
/* Before the first write: whether the last batch was left out because it is incomplete. It was never acknowledged,
 * unless the disk damaged it later, which looks the same. */
bool storage_is_torn(const struct storage *s);
/* Passes all records to fn by ascending position and checks each; bytes are valid during the call. ERR_CORRUPT,
 * ERR_IO. */
int storage_restore(struct storage *s, void (*fn)(const struct action *a, void *arg), void *arg, struct buf *err_text);

struct storage_batch {
    const struct storage_metadata *metadata; /* NULL: unchanged */
    const struct action *actions;            /* a later one replaces an earlier one at the same position */
    size_t n;
    uint64_t purge_below; /* records below it may be deleted */
    /* Positions whose records, stored before or in this batch, become learned. This saves writing them twice. */
    const uint64_t *learned;
    size_t n_learned;
    /* With `metadata`: what log/disk/membership_file.h holds. It becomes durable first. Empty: unchanged. */
    struct str membership;
};

/* Returns 0 once the batch is durable. After an error it is unknown whether the batch is stored, and nothing more may
 * be written. ERR_NOSPACE (disk or address space full), ERR_IO, ERR_CORRUPT. */
int storage_write(struct storage *s, const struct storage_batch *b);
/* Atomically replaces data.mdb by a file without free pages that has the records from b->purge_below on, and b's
 * actions and metadata. Not after storage_write(); after success, only storage_data_bytes() and storage_close() may
 * follow. */
int storage_rewrite(struct storage *s, const struct storage_batch *b);
/* The same for a full volume: builds the file in the empty directory `scratch`, then copies it over data.mdb. If the
 * copying is interrupted or fails, the log is rejected as corrupt and the complete file stays in `scratch`. */
int storage_rewrite_via(struct storage *s, const struct storage_batch *b, const char *scratch);
/* Reads the record at position and copies its bytes into a. ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO. */
int storage_read(struct storage *s, uint64_t position, struct arena *a, struct action *ret);
/* Passes the records in [from, to] to fn by ascending position until it returns false. Bytes are valid during the
 * call. */
int storage_each(struct storage *s, uint64_t from, uint64_t to, bool (*fn)(const struct action *a, void *arg),
                 void *arg);
/* The same, but does not stop at damaged records, for which a is NULL. If the key is damaged too, position is the
 * lowest one possible. */
int storage_scan(struct storage *s, uint64_t from, uint64_t to,
                 bool (*fn)(uint64_t position, const struct action *a, void *arg), void *arg);
/* After a read has failed with ERR_CORRUPT: whether it met a record with a wrong checksum in a file whose structure is
 * sound. Writing that position again then repairs it. Reads all of LMDB's trees. */
bool storage_only_record_is_corrupt(struct storage *s, uint64_t *ret_position);
/* Before the first write: whether the stored positions are consecutive around each corrupt record, and the last record
 * is intact. Otherwise a corrupt record may belong to another position than its key says. Gaps below `begin` do not
 * matter. Reads all records. */
bool storage_corrupt_positions_are_certain(struct storage *s, uint64_t begin);
/* Sets storage_error() for a record that was stored and cannot be found. Returns ERR_CORRUPT. */
int storage_lacks_record(struct storage *s, uint64_t position);
/* Drops a part of data.mdb from the system's cache, so that the next read gets it from the disk, and advances *offset.
 * False: *offset is at the end of the file. */
bool storage_uncache(struct storage *s, uint64_t *offset);
/* Why the last failed call failed, for people. Never NULL. */
const char *storage_error(const struct storage *s);

#endif
