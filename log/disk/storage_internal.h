/* What the files of the storage share:
 *
 *   storage.c         reads, writes, and moves the journal into LMDB
 *   storage_damage.c  tells a corrupt record from a corrupt file
 *   storage_open.c    checks, creates, replaces and closes the directory
 *   storage_space.c   keeps the reserve, and rewrites data.mdb without its free pages */
#ifndef AURORA_LOG_DISK_STORAGE_INTERNAL_H
#define AURORA_LOG_DISK_STORAGE_INTERNAL_H

#include "log/disk/journal.h"
#include "log/disk/meta.h"
#include "log/disk/recent.h"

#include <pthread.h>
#include <stdatomic.h>

enum { PATH_BYTES = 4096, MODE_DIR = 0750, MODE_FILE = 0640 };
/* Among LMDB's codes: mapping_try() has failed. */
enum { UNREADABLE = MDB_KEYEXIST - 1 };

/* The addresses between which values of LMDB have been seen in its mapping. Zeroed: none. */
struct mapped_range {
    uintptr_t from, to;
};

struct storage {
    char path[PATH_BYTES];
    int lock;
    int witness; /* descriptor of log/disk/witness.h; -1: not open */
    MDB_env *env;
    MDB_dbi meta, records;
    struct mapped_range seen; /* since `env` was opened */
    uint64_t map_bytes;
    struct journal *journal;
    uint64_t done;      /* the journal's last generation that LMDB has; later ones are in memory, too */
    struct buf encoded; /* the current batch */
    bool read_only;
    bool writing;        /* storage_begin_writing() has succeeded */
    struct recent young; /* the journal's current generation */
    bool has_young;
    struct recent old; /* the one before, which the mover only reads */
    pthread_t mover;
    bool moving;
    atomic_bool moved;
    int move_rc;          /* LMDB's; after a failure nothing is stored there any more */
    uint64_t purge_below; /* LMDB still has records below it, to be deleted; 0: none. Used by whoever moves */
    bool has_metadata;
    struct storage_metadata metadata;
    struct buf membership; /* what this process last wrote to log/disk/membership_file.h */
    unsigned format;
    bool replaces;   /* the files are corrupt and not open; the first write moves them aside */
    bool diverged;   /* see storage_mark_diverged() */
    bool superseded; /* see storage_mark_superseded() */
    bool rejected;   /* see storage_mark_rejected() */
    int64_t created_ms;
    _Atomic uint64_t capacity;
    uint64_t corrupt_position; /* of the record at which the last read failed; UINT64_MAX: it had another cause */
    char error[256];
};

/* ---- storage.c ---- */

/* Sets storage_error() from a code of LMDB or an errno, and returns the matching ERR_ code. */
int storage_failed(struct storage *s, const char *what, int rc);
/* Waits until no thread writes to LMDB. */
int storage_await_move(struct storage *s);
/* Keeps a batch that the journal has in memory. */
int storage_keep(struct storage *s, const struct storage_batch *b);
/* Moves all that LMDB does not have, with `more` (may be NULL), which the journal does not have. */
int storage_checkpoint(struct storage *s, const struct storage_batch *more);
/* Returns LMDB's code. */
int storage_put_record(MDB_txn *txn, MDB_dbi records, const struct action *a);
/* For storage_scan(): sets the bool, and stops. */
bool storage_note_found(uint64_t position, const struct action *a, void *found);

/* ---- storage_open.c ---- */

/* The path of a file in the directory. Returns out. */
const char *storage_file(const struct storage *s, const char *name, char out[PATH_BYTES + 32]);
/* Prepares the first write. */
int storage_begin_writing(struct storage *s);
/* Explains in err_text, which may be NULL, that the directory is corrupt. Returns ERR_CORRUPT. */
int storage_corrupt(struct buf *err_text, const char *path, const char *why);
/* These two return LMDB's code. */
int storage_open_env(const char *path, uint64_t map_bytes, unsigned flags, MDB_env **ret);
int storage_create_tables(MDB_txn *txn, MDB_dbi *ret_meta, MDB_dbi *ret_records);
/* These two return -1 and set errno on failure. */
int storage_sync_directory(const char *path);
int storage_rename(const struct storage *s, const char *from, const char *to);
/* Removes new/, where files are built. */
void storage_remove_new(const struct storage *s);

/* ---- storage_space.c ---- */

/* Grows the reserve along with data.mdb as far as the volume allows, and measures storage_capacity(). */
void storage_keep_reserve(struct storage *s);
/* Frees the reserve. False: there was none. */
bool storage_release_reserve(const struct storage *s);

#endif
