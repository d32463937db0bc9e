#include "log/disk/storage.h"

#include "core/base/err.h"
#include "log/disk/journal.h"
#include "log/disk/lmdb_check.h"
#include "log/disk/recent.h"
#include "log/disk/record.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* The folder contains LOCK (ours, locked while open), data.mdb and lock.mdb (LMDB's), and the journal. Files are
 * created in new/ and moved when they are complete.
 *
 * Until the first storage_write(), nothing is written: LMDB takes no lock of its own, and batches that only the journal
 * has stay in memory. */
static const char FORMAT[] = "aurora-scheduler log 1";
enum { MOVE_BYTES = 1 << 20 }; /* of one commit */
enum { PATH_BYTES = 4096, MODE_DIR = 0750, MODE_FILE = 0640, FREE_ENOUGH = 1 << 20 };

struct storage {
    char path[PATH_BYTES];
    int lock;
    MDB_env *env;
    MDB_dbi meta, records;
    uint64_t map_bytes;
    struct journal *journal;
    uint64_t done;      /* the journal's last generation that LMDB has; later ones are in memory, too */
    struct buf encoded; /* the current batch */
    bool read_only;
    bool writing;        /* begin_writing() has succeeded */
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
    char error[256];
};

/* ---- errors ---- */

static int code_of(const struct storage *s, int rc)
{
    struct statvfs v;
    switch (rc) {
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
        return ERR_NOSPACE;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
        return ERR_CORRUPT;
    case EIO: /* what LMDB returns for a partial write */
        if (statvfs(s->path, &v) == 0 && (uint64_t)v.f_bavail * v.f_frsize < FREE_ENOUGH) return ERR_NOSPACE;
        return ERR_IO;
    default:
        return ERR_IO;
    }
}

static int failed(struct storage *s, const char *what, int rc)
{
    int err = code_of(s, rc);
    if (rc == MDB_MAP_FULL)
        snprintf(s->error, sizeof(s->error), "the log has reached its limit of %llu bytes",
                 (unsigned long long)s->map_bytes);
    else if (err == ERR_NOSPACE)
        snprintf(s->error, sizeof(s->error), "no space left on the log's file system");
    else
        snprintf(s->error, sizeof(s->error), "%s: %s", what, mdb_strerror(rc));
    return err;
}

const char *storage_error(const struct storage *s)
{
    return s->error;
}

static int key_decode(const MDB_val *k, uint64_t *ret)
{
    if (k->mv_size != sizeof(*ret)) return ERR_CORRUPT;
    memcpy(ret, k->mv_data, sizeof(*ret));
    return 0;
}

static MDB_val val(const void *p, size_t n)
{
    return (MDB_val){ .mv_size = n, .mv_data = (void *)p };
}

/* ---- commits ---- */

static int put_metadata(struct storage *s, MDB_txn *txn, const struct storage_metadata *m)
{
    uint8_t value[METADATA_BYTES_MAX];
    MDB_val k = val("replica", 7), v = val(value, metadata_size(m));
    metadata_encode(m, value);
    return mdb_put(txn, s->meta, &k, &v, 0);
}

static int put_action(struct storage *s, MDB_txn *txn, const struct action *a)
{
    assert(a->position < UINT64_MAX);
    MDB_val k = val(&a->position, sizeof(a->position)), v = val(NULL, record_size(a));
    int rc = mdb_put(txn, s->records, &k, &v, MDB_RESERVE);
    if (!rc) record_encode(a, v.mv_data);
    return rc;
}

/* Deletes records below purge_below, the oldest first, at most `most`. */
static int purge(struct storage *s, MDB_txn *txn, size_t most)
{
    MDB_cursor *c;
    MDB_val k, v;
    uint64_t position;
    int rc = mdb_cursor_open(txn, s->records, &c);
    if (rc) return rc;
    for (size_t n = 0; n < most && s->purge_below && !rc; n++) {
        rc = mdb_cursor_get(c, &k, &v, n ? MDB_NEXT : MDB_FIRST);
        if (rc) break;
        if (key_decode(&k, &position))
            rc = MDB_CORRUPTED;
        else if (position < s->purge_below)
            rc = mdb_cursor_del(c, 0);
        else
            s->purge_below = 0;
    }
    mdb_cursor_close(c);
    if (rc == MDB_NOTFOUND) s->purge_below = 0;
    return rc == MDB_NOTFOUND ? 0 : rc;
}

static int put_done(struct storage *s, MDB_txn *txn, uint64_t done)
{
    MDB_val k = val("journal", 7), v = val(&done, sizeof(done));
    return mdb_put(txn, s->meta, &k, &v, 0);
}

/* Stores about MOVE_BYTES of the records from *at on, and with the last ones that the generation is done. */
static int put_part(struct storage *s, MDB_txn *txn, const struct recent *r, uint64_t generation, size_t *at)
{
    size_t bytes = 0, from = *at;
    int rc = 0;
    for (; *at < r->n && bytes < MOVE_BYTES && !rc; ++*at) {
        rc = put_action(s, txn, r->v[*at]);
        bytes += record_size(r->v[*at]);
    }
    /* Twice as many as were added, so that a busy log does not grow between two truncations. */
    if (!rc && s->purge_below) rc = purge(s, txn, STORAGE_PURGE_PER_COMMIT + 2 * (*at - from));
    if (rc || *at < r->n) return rc;
    if (r->has_metadata) rc = put_metadata(s, txn, &r->metadata);
    return rc ? rc : put_done(s, txn, generation);
}

/* Stores a generation of the journal in LMDB, without the records that have been truncated meanwhile. Returns LMDB's
 * code. If this is interrupted, the journal still has all of it. Small commits let the journal's own writes pass. */
static int move_generation(struct storage *s, const struct recent *r, uint64_t generation)
{
    size_t at = recent_index(r, r->purge_below);
    if (r->purge_below > s->purge_below) s->purge_below = r->purge_below;
    do {
        MDB_txn *txn;
        int rc = mdb_txn_begin(s->env, NULL, 0, &txn);
        if (rc) return rc;
        rc = put_part(s, txn, r, generation, &at);
        if (rc) mdb_txn_abort(txn);
        if (!rc) rc = mdb_txn_commit(txn);
        if (rc) return rc;
    } while (at < r->n);
    return 0;
}

static void *move_old(void *arg)
{
    struct storage *s = arg;
    (void)pthread_setname_np(pthread_self(), "log-move");
    s->move_rc = move_generation(s, &s->old, s->done + 1);
    atomic_store(&s->moved, true);
    return NULL;
}

/* Ends a move that is complete, or waits for one that is not. */
static int end_move(struct storage *s, bool wait)
{
    if (s->moving && (wait || atomic_load(&s->moved))) {
        pthread_join(s->mover, NULL);
        s->moving = false;
        if (!s->move_rc) {
            recent_release(&s->old);
            s->done++;
        }
    }
    return !s->moving && s->move_rc ? failed(s, "cannot write", s->move_rc) : 0;
}

/* Lets a thread move the journal's current generation into LMDB, and begins the next one. */
static int start_move(struct storage *s)
{
    int err = end_move(s, true);
    if (err) return err;
    s->old = s->young;
    s->young = (struct recent){ 0 };
    s->has_young = false;
    atomic_store(&s->moved, false);
    journal_next(s->journal, s->done + 2);
    s->moving = pthread_create(&s->mover, NULL, move_old, s) == 0;
    if (s->moving) return 0;
    s->move_rc = EAGAIN;
    return end_move(s, false);
}

/* ---- batches ---- */

/* If there is no such record, it has been truncated. Without the mark a position is learned again. */
static int mark_learned(struct storage *s, uint64_t position)
{
    struct action *a = recent_find(&s->young, position), stored;
    if (!a) {
        struct arena copy = { 0 };
        int err = storage_read(s, position, &copy, &stored);
        if (!err) recent_put(&s->young, &stored);
        arena_release(&copy);
        if (err) return err == ERR_NOT_FOUND ? 0 : err;
        a = recent_find(&s->young, position);
    }
    a->has_learned = a->learned = true;
    return 0;
}

/* Keeps a batch that the journal has. */
static int keep(struct storage *s, const struct storage_batch *b)
{
    int err = 0;
    s->has_young = true;
    recent_add(&s->young, b);
    for (size_t i = 0; i < b->n_learned && !err; i++) err = mark_learned(s, b->learned[i]);
    if (!b->metadata) return err;
    s->metadata = *b->metadata;
    s->has_metadata = true;
    return err;
}

/* Moves all that LMDB does not have, with `more` (may be NULL), which the journal does not have. */
static int checkpoint(struct storage *s, const struct storage_batch *more)
{
    int err = end_move(s, true);
    if (!err && more) err = keep(s, more);
    if (err || !s->has_young) return err;
    uint64_t done = journal_generation(s->journal) + (more != NULL);
    s->move_rc = move_generation(s, &s->young, done);
    if (s->move_rc) return end_move(s, false);
    recent_release(&s->young);
    s->has_young = false;
    s->done = done;
    journal_next(s->journal, done + 1);
    return 0;
}

/* ---- opening ---- */

static int text(struct buf *out, int err, const char *path, const char *what)
{
    if (out) buf_addf(out, "log folder %s: %s", path, what);
    return err;
}

static int os_error(struct buf *out, const char *path, const char *what)
{
    int e = errno;
    if (out) buf_addf(out, "log folder %s: %s: %s", path, what, strerror(e));
    return e == ENOSPC || e == EDQUOT ? ERR_NOSPACE : ERR_IO;
}

static const char *in(const struct storage *s, const char *name, char out[PATH_BYTES + 32])
{
    snprintf(out, PATH_BYTES + 32, "%s/%s", s->path, name);
    return out;
}

static int take_lock(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    int flags = s->read_only ? O_RDONLY : O_RDWR | O_CREAT;
    s->lock = open(in(s, "LOCK", name), flags | O_CLOEXEC, MODE_FILE);
    if (s->lock < 0 && s->read_only && errno == ENOENT) return 0; /* a copy without LOCK: nobody uses it */
    if (s->lock < 0) return os_error(err_text, s->path, "cannot open LOCK");
    if (flock(s->lock, LOCK_EX | LOCK_NB) == 0) return 0;
    if (errno != EWOULDBLOCK) return os_error(err_text, s->path, "cannot lock");
    return text(err_text, ERR_BUSY, s->path,
                "another process has it open; stop it, or give each scheduler a folder of its own "
                "(-native_log_file_path)");
}

enum folder { FOLDER_EMPTY, FOLDER_OURS, FOLDER_MESOS, FOLDER_OTHER, FOLDER_UNREADABLE };

static bool known_name(const char *n)
{
    static const char *const names[] = { ".", "..", "LOCK", "journal", "lock.mdb", "new", "lost+found" };
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (strcmp(n, names[i]) == 0) return true;
    return false;
}

static enum folder look(const char *path)
{
    DIR *d = opendir(path);
    if (!d) return FOLDER_UNREADABLE;
    bool data = false, leveldb = false, other = false;
    for (struct dirent *e; (e = readdir(d));) {
        if (strcmp(e->d_name, "data.mdb") == 0)
            data = true;
        else if (strcmp(e->d_name, "CURRENT") == 0 || strncmp(e->d_name, "MANIFEST-", 9) == 0)
            leveldb = true;
        else if (!known_name(e->d_name))
            other = true;
    }
    closedir(d);
    if (leveldb) return FOLDER_MESOS;
    if (data) return FOLDER_OURS;
    return other ? FOLDER_OTHER : FOLDER_EMPTY;
}

/* Before LOCK is created, so that a foreign folder stays unchanged. */
static int check_folder(const char *path, struct buf *err_text)
{
    switch (look(path)) {
    case FOLDER_MESOS:
        return text(err_text, ERR_FOREIGN, path,
                    "it holds a log of Mesos's C++ library (LevelDB), as Aurora's Java scheduler writes it; give this "
                    "scheduler an empty folder: a member of a quorum fetches the log from the others, and a single "
                    "scheduler begins with a backup of the old one (aurora-scheduler log import)");
    case FOLDER_OTHER:
        return text(err_text, ERR_FOREIGN, path, "it contains files of another program; use an empty or a new folder");
    case FOLDER_UNREADABLE:
        return os_error(err_text, path, "cannot read it");
    default:
        return 0;
    }
}

static int open_env(const char *path, uint64_t map_bytes, unsigned flags, MDB_env **ret)
{
    MDB_env *env;
    int rc = mdb_env_create(&env);
    if (rc) return rc;
    if (!rc) rc = mdb_env_set_maxdbs(env, 2);
    if (!rc) rc = mdb_env_set_mapsize(env, map_bytes);
    if (!rc) rc = mdb_env_open(env, path, MDB_NOTLS | flags, MODE_FILE);
    if (rc)
        mdb_env_close(env);
    else
        *ret = env;
    return rc;
}

static int write_format(MDB_env *env)
{
    MDB_txn *txn;
    MDB_dbi meta, records;
    MDB_val k = val("format", 6), v = val(FORMAT, sizeof(FORMAT));
    uint64_t none = 0;
    MDB_val journal = val("journal", 7), done = val(&none, sizeof(none));
    int rc = mdb_txn_begin(env, NULL, 0, &txn);
    if (rc) return rc;
    if (!rc) rc = mdb_dbi_open(txn, "meta", MDB_CREATE, &meta);
    if (!rc) rc = mdb_dbi_open(txn, "records", MDB_CREATE | MDB_INTEGERKEY, &records);
    if (!rc) rc = mdb_put(txn, meta, &k, &v, 0);
    if (!rc) rc = mdb_put(txn, meta, &journal, &done, 0);
    if (!rc) return mdb_txn_commit(txn);
    mdb_txn_abort(txn);
    return rc;
}

static int sync_folder(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -1;
    int rc = fsync(fd);
    close(fd);
    return rc;
}

static void remove_new(const struct storage *s)
{
    char name[PATH_BYTES + 32];
    (void)unlink(in(s, "new/journal", name));
    (void)unlink(in(s, "new/data.mdb", name));
    (void)unlink(in(s, "new/lock.mdb", name));
    (void)rmdir(in(s, "new", name));
}

static int move(const struct storage *s, const char *from, const char *to)
{
    char a[PATH_BYTES + 32], b[PATH_BYTES + 32];
    return rename(in(s, from, a), in(s, to, b)) < 0 ? -1 : sync_folder(s->path);
}

static int create_files(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    MDB_env *env = NULL;
    if (mkdir(in(s, "new", name), MODE_DIR) < 0) return os_error(err_text, s->path, "cannot create");
    int rc = open_env(name, s->map_bytes, 0, &env);
    if (!rc) rc = write_format(env);
    if (env) mdb_env_close(env);
    if (rc) {
        int err = failed(s, "cannot create", rc);
        return text(err_text, err, s->path, s->error);
    }
    if (journal_create(in(s, "new/journal", name)) < 0) return os_error(err_text, s->path, "cannot create the journal");
    return 0;
}

/* If this is interrupted there is no data.mdb, and the next attempt starts over. */
static int create(struct storage *s, struct buf *err_text)
{
    remove_new(s);
    int err = create_files(s, err_text);
    if (!err && (move(s, "new/journal", "journal") < 0 || move(s, "new/data.mdb", "data.mdb") < 0))
        err = os_error(err_text, s->path, "cannot create");
    remove_new(s);
    return err;
}

static int load_metadata(struct storage *s, MDB_txn *txn)
{
    MDB_val k = val("replica", 7), v;
    int rc = mdb_get(txn, s->meta, &k, &v);
    if (rc == MDB_NOTFOUND) return 0;
    if (rc) return rc;
    if (metadata_decode(v.mv_data, v.mv_size, &s->metadata)) return MDB_CORRUPTED;
    s->has_metadata = true;
    return 0;
}

static int load_done(struct storage *s, MDB_txn *txn)
{
    MDB_val k = val("journal", 7), v;
    int rc = mdb_get(txn, s->meta, &k, &v);
    if (rc) return rc;
    if (v.mv_size != sizeof(s->done)) return MDB_CORRUPTED;
    memcpy(&s->done, v.mv_data, sizeof(s->done));
    return 0;
}

/* MDB_NOTFOUND: it is not our file. */
static int open_tables(struct storage *s, bool load)
{
    MDB_txn *txn;
    MDB_val k = val("format", 6), v;
    int rc = mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn);
    if (rc) return rc;
    if (!rc) rc = mdb_dbi_open(txn, "meta", 0, &s->meta);
    if (!rc) rc = mdb_dbi_open(txn, "records", MDB_INTEGERKEY, &s->records);
    if (!rc) rc = mdb_get(txn, s->meta, &k, &v);
    if (!rc && (v.mv_size != sizeof(FORMAT) || memcmp(v.mv_data, FORMAT, sizeof(FORMAT)) != 0)) rc = MDB_NOTFOUND;
    if (!rc && load) rc = load_done(s, txn);
    if (!rc && load) rc = load_metadata(s, txn);
    if (!rc) return mdb_txn_commit(txn); /* makes the handles permanent */
    mdb_txn_abort(txn);
    return rc;
}

static int damaged(struct buf *err_text, const char *path, const char *why)
{
    if (err_text)
        buf_addf(
            err_text,
            "log folder %s is damaged (%s); do not start from it: move it away and start with an empty folder, so that "
            "a quorum of other schedulers restores the log, or recover from a backup",
            path, why);
    return ERR_CORRUPT;
}

static int open_existing(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    const char *why = "";
    int err = lmdb_check(in(s, "data.mdb", name), &why);
    if (err == ERR_CORRUPT) return damaged(err_text, s->path, why);
    if (err) return os_error(err_text, s->path, "cannot read data.mdb");
    int rc = open_env(s->path, s->map_bytes, MDB_RDONLY | MDB_NOLOCK, &s->env);
    if (rc == MDB_VERSION_MISMATCH)
        return text(err_text, ERR_FOREIGN, s->path, "its LMDB format is of another version");
    if (!rc) rc = open_tables(s, true);
    if (rc == MDB_NOTFOUND || rc == MDB_INCOMPATIBLE)
        return text(err_text, ERR_FOREIGN, s->path,
                    "it contains an LMDB file of another program or version; use an empty or a new folder");
    if (!rc) return 0;
    err = failed(s, "cannot open", rc);
    return err == ERR_CORRUPT ? damaged(err_text, s->path, s->error) : text(err_text, err, s->path, s->error);
}

static int keep_encoded(const void *data, size_t n, void *arg)
{
    struct storage *s = arg;
    struct arena a = { 0 };
    struct storage_batch b;
    int err = batch_decode(data, n, &a, &b);
    if (!err) err = keep(s, &b);
    arena_release(&a);
    return err;
}

static int read_journal(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    int err = journal_open(in(s, "journal", name), s->read_only, &s->journal);
    if (err == ERR_IO && errno != ENOENT) return os_error(err_text, s->path, "cannot read the journal");
    if (err) return damaged(err_text, s->path, "its journal is missing or cut short");
    err = journal_replay(s->journal, s->done, keep_encoded, s);
    if (err == ERR_CORRUPT) return damaged(err_text, s->path, "its journal is damaged");
    return err ? os_error(err_text, s->path, "cannot read the journal") : 0;
}

/* Replaces the journal of an earlier version, which LMDB has completely. */
static int renew_journal(struct storage *s)
{
    char name[PATH_BYTES + 32];
    remove_new(s);
    if (mkdir(in(s, "new", name), MODE_DIR) < 0 || journal_create(in(s, "new/journal", name)) < 0 ||
        move(s, "new/journal", "journal") < 0)
        return failed(s, "cannot create the journal", errno);
    remove_new(s);
    journal_close(s->journal);
    s->journal = NULL;
    return read_journal(s, NULL) ? failed(s, "cannot read the journal", EIO) : 0;
}

/* Reopens LMDB for writing and moves the journal's batches into it. This waits for the first write, so that a start
 * that is rejected, here or by any check above this module, leaves the files as they were. */
static int begin_writing(struct storage *s)
{
    mdb_env_close(s->env);
    s->env = NULL;
    int rc = open_env(s->path, s->map_bytes, 0, &s->env);
    if (!rc) rc = open_tables(s, false);
    if (rc) return failed(s, "cannot open for writing", rc);

    int err = checkpoint(s, NULL);
    if (!err && journal_is_old(s->journal)) err = renew_journal(s);
    s->writing = !err;
    return err;
}

static int open_folder_to_read(struct storage *s, struct buf *err_text)
{
    if (access(s->path, F_OK) < 0 && errno == ENOENT)
        return text(err_text, ERR_NOT_FOUND, s->path, "there is no such folder");
    int err = check_folder(s->path, err_text);
    if (!err && look(s->path) == FOLDER_EMPTY) err = text(err_text, ERR_NOT_FOUND, s->path, "it holds no log");
    if (!err) err = take_lock(s, err_text);
    if (!err) err = open_existing(s, err_text);
    return err ? err : read_journal(s, err_text);
}

static int open_folder(struct storage *s, struct buf *err_text)
{
    if (mkdir(s->path, MODE_DIR) < 0 && errno != EEXIST) return os_error(err_text, s->path, "cannot make it");
    int err = check_folder(s->path, err_text);
    if (!err) err = take_lock(s, err_text);
    if (!err && look(s->path) == FOLDER_EMPTY) err = create(s, err_text);
    if (!err) err = open_existing(s, err_text);
    return err ? err : read_journal(s, err_text);
}

static int open_as(const char *path, uint64_t map_bytes, bool read_only, struct storage **ret, struct buf *err_text)
{
    if (strlen(path) >= PATH_BYTES) return text(err_text, ERR_INVALID, path, "its name is too long");
    struct storage *s = xcalloc(1, sizeof(*s));
    memcpy(s->path, path, strlen(path) + 1);
    s->lock = -1;
    s->read_only = read_only;
    s->map_bytes = map_bytes ? map_bytes : STORAGE_MAP_BYTES_DEFAULT;
    int err = read_only ? open_folder_to_read(s, err_text) : open_folder(s, err_text);
    if (err)
        storage_close(s);
    else
        *ret = s;
    return err;
}

int storage_open(const char *path, uint64_t map_bytes, struct storage **ret, struct buf *err_text)
{
    return open_as(path, map_bytes, false, ret, err_text);
}

int storage_open_read_only(const char *path, struct storage **ret, struct buf *err_text)
{
    return open_as(path, 0, true, ret, err_text);
}

void storage_close(struct storage *s)
{
    if (!s) return;
    if (s->writing) (void)checkpoint(s, NULL); /* the next start is faster */
    journal_close(s->journal);
    if (s->env) mdb_env_close(s->env);
    recent_release(&s->young);
    recent_release(&s->old);
    buf_release(&s->encoded);
    if (s->lock >= 0) close(s->lock);
    free(s);
}

bool storage_metadata(const struct storage *s, struct storage_metadata *ret)
{
    if (s->has_metadata) *ret = s->metadata;
    return s->has_metadata;
}

bool storage_is_torn(const struct storage *s)
{
    return journal_is_torn(s->journal);
}

/* ---- reading ---- */

/* A walk over the records in LMDB and in memory. */
struct walk {
    struct storage *s;
    uint64_t to;
    size_t young, old; /* the next ones in memory */
    bool (*fn)(uint64_t position, const struct action *a, void *arg);
    void *arg;
    bool stopped;
    uintptr_t mapped, mapped_end; /* the addresses between which LMDB's values were; 0: there were none */
};

static void give(struct walk *w, uint64_t position, const struct action *a)
{
    w->stopped = w->stopped || position > w->to || !w->fn(position, a, w->arg);
}

/* The next record in memory; NULL: there is none. */
static const struct action *next_recent(const struct walk *w)
{
    const struct recent *young = &w->s->young, *old = &w->s->old;
    const struct action *a = w->young < young->n ? young->v[w->young] : NULL;
    const struct action *b = w->old < old->n ? old->v[w->old] : NULL;
    return a && (!b || a->position <= b->position) ? a : b;
}

static void pass(struct walk *w, uint64_t position)
{
    const struct recent *young = &w->s->young, *old = &w->s->old;
    if (w->young < young->n && young->v[w->young]->position == position) w->young++;
    if (w->old < old->n && old->v[w->old]->position == position) w->old++;
}

static void give_recent(struct walk *w, uint64_t below)
{
    for (const struct action *a; !w->stopped && (a = next_recent(w)) && a->position < below;) {
        give(w, a->position, a);
        pass(w, a->position);
    }
}

static bool is_recent(const struct walk *w, uint64_t position)
{
    const struct action *a = next_recent(w);
    return a && a->position == position;
}

static void note_mapped(struct walk *w, const MDB_val *v)
{
    uintptr_t data = (uintptr_t)v->mv_data;
    if (!w->mapped_end || data < w->mapped) w->mapped = data;
    if (data + v->mv_size > w->mapped_end) w->mapped_end = data + v->mv_size;
}

/* What has been read counts as memory of this process as long as it is mapped: after a start, that was more than the
 * state itself. The system's cache keeps it. */
static void unmap_what_was_read(const struct walk *w)
{
    uintptr_t from = w->mapped - w->mapped % (uintptr_t)sysconf(_SC_PAGESIZE);
    if (w->mapped_end) (void)madvise((void *)from, w->mapped_end - from, MADV_DONTNEED);
}

static int walk(struct walk *w, MDB_cursor *c, uint64_t from)
{
    MDB_val k = val(&from, sizeof(from)), v;
    int rc = mdb_cursor_get(c, &k, &v, MDB_SET_RANGE);
    for (uint64_t position, floor = from; !rc && !w->stopped; rc = mdb_cursor_get(c, &k, &v, MDB_NEXT)) {
        struct action a;
        bool ordered = !key_decode(&k, &position) && position >= floor;
        if (!ordered) position = floor;
        give_recent(w, position);
        if (ordered && is_recent(w, position)) continue; /* LMDB's is older */
        give(w, position, ordered && !record_decode(position, v.mv_data, v.mv_size, &a) ? &a : NULL);
        note_mapped(w, &v);
        if (ordered) floor = position + 1;
    }
    give_recent(w, UINT64_MAX);
    return !rc || rc == MDB_NOTFOUND ? 0 : failed(w->s, "cannot read", rc);
}

int storage_scan(struct storage *s, uint64_t from, uint64_t to,
                 bool (*fn)(uint64_t position, const struct action *a, void *arg), void *arg)
{
    struct walk w = { .s = s,
                      .to = to,
                      .young = recent_index(&s->young, from),
                      .old = recent_index(&s->old, from),
                      .fn = fn,
                      .arg = arg };
    MDB_txn *txn;
    MDB_cursor *c;
    int rc = mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn);
    if (rc) return failed(s, "cannot read", rc);
    rc = mdb_cursor_open(txn, s->records, &c);
    int err = rc ? failed(s, "cannot read", rc) : walk(&w, c, from);
    if (!rc) mdb_cursor_close(c);
    mdb_txn_abort(txn);
    unmap_what_was_read(&w);
    return err;
}

struct each {
    struct storage *s;
    bool (*fn)(const struct action *a, void *arg);
    void *arg;
    int err;
};

static bool each_one(uint64_t position, const struct action *a, void *arg)
{
    struct each *e = arg;
    if (a) return e->fn(a, e->arg);
    snprintf(e->s->error, sizeof(e->s->error), "the record of position %llu is damaged", (unsigned long long)position);
    e->err = ERR_CORRUPT;
    return false;
}

int storage_each(struct storage *s, uint64_t from, uint64_t to, bool (*fn)(const struct action *a, void *arg),
                 void *arg)
{
    struct each e = { s, fn, arg, 0 };
    int err = storage_scan(s, from, to, each_one, &e);
    return err ? err : e.err;
}

struct restoring {
    void (*fn)(const struct action *a, void *arg);
    void *arg;
};

static bool restore_one(const struct action *a, void *arg)
{
    struct restoring *r = arg;
    r->fn(a, r->arg);
    return true;
}

int storage_restore(struct storage *s, void (*fn)(const struct action *a, void *arg), void *arg, struct buf *err_text)
{
    struct restoring r = { fn, arg };
    int err = storage_each(s, 0, UINT64_MAX, restore_one, &r);
    if (err == ERR_CORRUPT) return damaged(err_text, s->path, s->error);
    return err ? text(err_text, err, s->path, s->error) : 0;
}

struct reading {
    uint64_t position;
    struct arena *a;
    struct action *ret;
    int err;
};

static bool read_one(const struct action *a, void *arg)
{
    struct reading *r = arg;
    if (a->position != r->position) return false;
    uint8_t *copy = arena_alloc(r->a, a->n + 1);
    r->err = copy ? 0 : ERR_TOO_BIG;
    if (r->err) return false;
    if (a->n) memcpy(copy, a->bytes, a->n);
    *r->ret = *a;
    r->ret->bytes = copy;
    return false;
}

int storage_read(struct storage *s, uint64_t position, struct arena *a, struct action *ret)
{
    struct reading r = { position, a, ret, ERR_NOT_FOUND };
    int err = storage_each(s, position, position, read_one, &r);
    return err ? err : r.err;
}

/* ---- writing ---- */

static int journal_failed(struct storage *s, int err)
{
    if (err == ERR_NOSPACE)
        snprintf(s->error, sizeof(s->error), "no space left on the log's file system");
    else
        snprintf(s->error, sizeof(s->error), "cannot write the journal: %s", strerror(errno));
    return err;
}

static int append(struct storage *s, const struct storage_batch *b)
{
    buf_reset(&s->encoded);
    batch_encode(b, &s->encoded);
    int err = journal_append(s->journal, s->encoded.data, s->encoded.len);
    if (err != ERR_FULL) return err ? journal_failed(s, err) : 0;
    err = start_move(s);
    if (err) return err;
    err = journal_append(s->journal, s->encoded.data, s->encoded.len);
    return err ? journal_failed(s, err) : 0;
}

int storage_write(struct storage *s, const struct storage_batch *b)
{
    assert(!s->read_only);
    int err = s->writing ? end_move(s, false) : begin_writing(s);
    if (err) return err;
    if (batch_size(b) > JOURNAL_RECORD_MAX) return checkpoint(s, b);
    err = append(s, b);
    return err ? err : keep(s, b);
}
