/* The log's directory, whose files log/disk/README.md describes. Files are created in new/ and moved when complete.
 *
 * Until the first storage_write(), nothing is written: LMDB takes no lock of its own, and batches that only the journal
 * has stay in memory. */
#include "core/base/err.h"
#include "log/disk/lmdb_check.h"
#include "log/disk/mapping.h"
#include "log/disk/record.h"
#include "log/disk/storage_internal.h"
#include "log/disk/witness.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

/* ---- the directory ---- */

static int text(struct buf *out, int err, const char *path, const char *what)
{
    if (out) buf_addf(out, "log directory %s: %s", path, what);
    return err;
}

static int os_error(struct buf *out, const char *path, const char *what)
{
    int e = errno;
    if (out) buf_addf(out, "log directory %s: %s: %s", path, what, strerror(e));
    return e == ENOSPC || e == EDQUOT ? ERR_NOSPACE : ERR_IO;
}

const char *storage_file(const struct storage *s, const char *name, char out[PATH_BYTES + 32])
{
    snprintf(out, PATH_BYTES + 32, "%s/%s", s->path, name);
    return out;
}

static bool has_file(const struct storage *s, const char *file)
{
    char name[PATH_BYTES + 32];
    return access(storage_file(s, file, name), F_OK) == 0;
}

static int take_lock(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    int flags = s->read_only ? O_RDONLY : O_RDWR | O_CREAT;
    s->lock = open(storage_file(s, "LOCK", name), flags | O_CLOEXEC, MODE_FILE);
    if (s->lock < 0 && s->read_only && errno == ENOENT) return 0; /* a copy without LOCK: nobody uses it */
    if (s->lock < 0) return os_error(err_text, s->path, "cannot open LOCK");
    /* LOCK is never written, so it is as old as the directory. */
    struct stat st;
    if (fstat(s->lock, &st) == 0) s->created_ms = st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
    if (flock(s->lock, LOCK_EX | LOCK_NB) == 0) return 0;
    if (errno != EWOULDBLOCK) return os_error(err_text, s->path, "cannot lock");
    return text(err_text, ERR_BUSY, s->path,
                "another process has it open; stop it, or give each scheduler a directory of its own "
                "(-native_log_file_path)");
}

enum folder { FOLDER_EMPTY, FOLDER_OURS, FOLDER_MESOS, FOLDER_OTHER, FOLDER_UNREADABLE };

static bool known_name(const char *n)
{
    static const char *const names[] = { ".",       "..",      "LOCK",     "journal",    "lock.mdb", "new",
                                         "reserve", "corrupt", "DIVERGED", "lost+found", "witness",  "membership" };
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
                    "scheduler an empty directory: a member of a quorum fetches the log from the others, and a single "
                    "scheduler begins with a backup of the old one (aurora-scheduler log import)");
    case FOLDER_OTHER:
        return text(err_text, ERR_FOREIGN, path,
                    "it contains files of another program; use an empty or a new directory");
    case FOLDER_UNREADABLE:
        return os_error(err_text, path, "cannot read it");
    default:
        return 0;
    }
}

/* ---- creating ---- */

/* LMDB asserts what the pages of its file must contain. */
static void on_lmdb_assertion(MDB_env *env, const char *message)
{
    (void)env, (void)message;
    mapping_abandon();
}

int storage_open_env(const char *path, uint64_t map_bytes, unsigned flags, MDB_env **ret)
{
    MDB_env *env;
    int rc = mdb_env_create(&env);
    if (rc) return rc;
    rc = mdb_env_set_assert(env, on_lmdb_assertion);
    if (!rc) rc = mdb_env_set_maxdbs(env, 2);
    if (!rc) rc = mdb_env_set_mapsize(env, map_bytes);
    if (!rc) rc = mdb_env_open(env, path, MDB_NOTLS | flags, MODE_FILE);
    if (rc)
        mdb_env_close(env);
    else
        *ret = env;
    return rc;
}

int storage_create_tables(MDB_txn *txn, MDB_dbi *ret_meta, MDB_dbi *ret_records)
{
    int rc = mdb_dbi_open(txn, "meta", MDB_CREATE, ret_meta);
    return rc ? rc : mdb_dbi_open(txn, "records", MDB_CREATE | MDB_INTEGERKEY, ret_records);
}

/* Each new data.mdb begins at a random generation, so that it does not fit the journal of an earlier or a later one. */
static uint64_t first_generation(void)
{
    uint32_t draw = 0;
    (void)uv_random(NULL, NULL, &draw, sizeof(draw), 0, NULL);
    return (uint64_t)draw << 16;
}

static int write_format(const struct storage *s, MDB_env *env)
{
    MDB_txn *txn;
    MDB_dbi meta = 0, records;
    int rc = mdb_txn_begin(env, NULL, 0, &txn);
    if (rc) return rc;
    rc = storage_create_tables(txn, &meta, &records);
    if (!rc) rc = meta_store(txn, meta, first_generation(), s->has_metadata ? &s->metadata : NULL);
    return meta_commit(txn, meta, rc);
}

int storage_sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -1;
    int rc = fsync(fd);
    close(fd);
    return rc;
}

void storage_remove_new(const struct storage *s)
{
    char name[PATH_BYTES + 32];
    (void)unlink(storage_file(s, "new/journal", name));
    (void)unlink(storage_file(s, "new/data.mdb", name));
    (void)unlink(storage_file(s, "new/lock.mdb", name));
    (void)rmdir(storage_file(s, "new", name));
}

int storage_rename(const struct storage *s, const char *from, const char *to)
{
    char a[PATH_BYTES + 32], b[PATH_BYTES + 32];
    return rename(storage_file(s, from, a), storage_file(s, to, b)) < 0 ? -1 : storage_sync_directory(s->path);
}

static int create_files(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    MDB_env *env = NULL;
    if (mkdir(storage_file(s, "new", name), MODE_DIR) < 0) return os_error(err_text, s->path, "cannot create");
    int rc = storage_open_env(name, s->map_bytes, 0, &env);
    if (!rc) rc = write_format(s, env);
    if (env) mdb_env_close(env);
    if (rc) {
        int err = storage_failed(s, "cannot create", rc);
        return text(err_text, err, s->path, s->error);
    }
    if (journal_create(storage_file(s, "new/journal", name)) < 0)
        return os_error(err_text, s->path, "cannot create the journal");
    return 0;
}

/* If this is interrupted there is no data.mdb, and the next attempt starts over. */
static int create(struct storage *s, struct buf *err_text)
{
    /* Without this, a power loss can remove the whole directory. A parent that is not readable cannot be synced. */
    char parent[PATH_BYTES + 32];
    if (storage_sync_directory(storage_file(s, "..", parent)) < 0 && errno != EACCES && errno != EINVAL &&
        errno != EROFS)
        return os_error(err_text, s->path, "cannot sync its parent");

    witness_remove(s);
    storage_remove_new(s);
    int err = create_files(s, err_text);
    if (!err && (storage_rename(s, "new/journal", "journal") < 0 || storage_rename(s, "new/data.mdb", "data.mdb") < 0))
        err = os_error(err_text, s->path, "cannot create");
    storage_remove_new(s);
    return err;
}

/* ---- loading ---- */

/* Also loads *meta. MDB_NOTFOUND: it is not our file. */
static int open_tables(struct storage *s, struct meta *meta)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn);
    if (rc) return rc;
    rc = mdb_dbi_open(txn, "meta", 0, &s->meta);
    if (!rc) rc = meta_load(txn, s->meta, meta);
    if (!rc) rc = mdb_dbi_open(txn, "records", MDB_INTEGERKEY, &s->records);

    /* LMDB orders keys by the stored flags, which have no checksum. */
    unsigned meta_flags = 0, record_flags = 0;
    if (!rc) rc = mdb_dbi_flags(txn, s->meta, &meta_flags);
    if (!rc) rc = mdb_dbi_flags(txn, s->records, &record_flags);
    if (!rc && (meta_flags || record_flags != MDB_INTEGERKEY)) rc = MDB_CORRUPTED;
    if (!rc) return mdb_txn_commit(txn); /* makes the handles permanent */
    mdb_txn_abort(txn);
    return rc;
}

static int reject_newer(const struct storage *s, struct buf *err_text)
{
    if (err_text)
        buf_addf(err_text,
                 "log directory %s was written by a newer release (format %u; this release reads formats 1 to %d); "
                 "run the newer release",
                 s->path, s->format, STORAGE_FORMAT);
    return ERR_FOREIGN;
}

int storage_corrupt(struct buf *err_text, const char *path, const char *why)
{
    if (err_text)
        buf_addf(
            err_text,
            "log directory %s is corrupt (%s); do not start from it, and keep it; move it away only if a quorum of "
            "other schedulers has the log, or to recover from a backup",
            path, why);
    return ERR_CORRUPT;
}

static int open_existing(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    const char *why = "";
    int err = lmdb_check(storage_file(s, "data.mdb", name), !s->read_only, &why);
    if (err == ERR_CORRUPT) return storage_corrupt(err_text, s->path, why);
    if (err) return os_error(err_text, s->path, "cannot read data.mdb");
    int rc = storage_open_env(s->path, s->map_bytes, MDB_RDONLY | MDB_NOLOCK, &s->env);
    if (rc == MDB_VERSION_MISMATCH)
        return text(err_text, ERR_FOREIGN, s->path, "its LMDB format is of another version");

    struct meta meta = { 0 };
    if (!rc) rc = open_tables(s, &meta);
    s->format = meta.version;
    s->done = meta.generation;
    s->has_metadata = meta.has_replica;
    s->metadata = meta.replica;

    if (rc == MDB_VERSION_MISMATCH) return reject_newer(s, err_text);
    if (rc == MDB_CORRUPTED || ((rc == MDB_NOTFOUND || rc == MDB_INCOMPATIBLE) && has_file(s, "journal")))
        return storage_corrupt(err_text, s->path, "the metadata in data.mdb is corrupt");
    if (rc == MDB_NOTFOUND || rc == MDB_INCOMPATIBLE)
        return text(err_text, ERR_FOREIGN, s->path,
                    "it contains an LMDB file of another program or version; use an empty or a new directory");
    if (!rc) return 0;
    err = storage_failed(s, "cannot open", rc);
    return err == ERR_CORRUPT ? storage_corrupt(err_text, s->path, s->error) : text(err_text, err, s->path, s->error);
}

static int keep_encoded(const void *data, size_t n, void *arg)
{
    struct storage *s = arg;
    struct arena a = { 0 };
    struct storage_batch b;
    int err = batch_decode(data, n, &a, &b);
    if (!err) err = storage_keep(s, &b);
    arena_release(&a);
    return err;
}

static int journal_unreadable(const struct storage *s, struct buf *err_text)
{
    if (errno == EIO) return storage_corrupt(err_text, s->path, "its journal has an unreadable sector");
    return os_error(err_text, s->path, "cannot read the journal");
}

static int read_journal(struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    int err = journal_open(storage_file(s, "journal", name), s->read_only, &s->journal);
    if (err == ERR_IO && errno != ENOENT) return os_error(err_text, s->path, "cannot read the journal");
    if (err) return storage_corrupt(err_text, s->path, "its journal is missing or truncated");
    err = journal_replay(s->journal, s->done, witness_read(s), keep_encoded, s);
    if (err == ERR_CORRUPT) return storage_corrupt(err_text, s->path, "its journal is corrupt");
    return err ? journal_unreadable(s, err_text) : 0;
}

/* Fails if a batch that counts as stored is ahead of what is stored. */
static int check_stored_batch(const void *data, size_t n, void *arg)
{
    struct storage *s = arg;
    struct arena a = { 0 };
    struct storage_batch b;
    int err = batch_decode(data, n, &a, &b);
    if (!err && b.metadata && (!s->has_metadata || b.metadata->promised > s->metadata.promised)) err = ERR_CORRUPT;
    if (!err && b.n) {
        bool found = false;
        err = storage_scan(s, b.actions[b.n - 1].position, UINT64_MAX, storage_note_found, &found);
        if (!err && !found) err = ERR_CORRUPT;
    }
    arena_release(&a);
    return err;
}

static int load_files(struct storage *s, struct buf *err_text)
{
    int err = open_existing(s, err_text);
    if (!err) err = read_journal(s, err_text);
    if (err || s->format) return err;

    /* Formats 1 and 2 store the generation without a checksum, and one that is too high would skip batches. */
    s->format = journal_is_old(s->journal) ? 1 : 2;
    err = journal_each_done(s->journal, s->done, check_stored_batch, s);
    if (err == ERR_CORRUPT) return storage_corrupt(err_text, s->path, "data.mdb lacks writes that it counts as stored");
    return err ? journal_unreadable(s, err_text) : 0;
}

static void close_env(struct storage *s)
{
    if (s->env) mdb_env_close(s->env);
    s->env = NULL;
    s->seen = (struct mapped_range){ 0 };
}

static void unload_files(struct storage *s)
{
    journal_close(s->journal);
    s->journal = NULL;
    close_env(s);
    recent_release(&s->young);
    recent_release(&s->old);
    s->has_young = false;
}

/* ---- the first write ---- */

/* Moves the files to corrupt/, over those of an earlier fault, and creates an empty log. Wherever this is interrupted,
 * the next start finds the directory corrupt or empty, and does not vote. */
static int replace_files(struct storage *s)
{
    static const char *const moves[][2] = { { "data.mdb", "corrupt/data.mdb" },
                                            { "journal", "corrupt/journal" },
                                            { "witness", "corrupt/witness" },
                                            { "DIVERGED", "corrupt/DIVERGED" } };
    char aside[PATH_BYTES + 32];
    (void)storage_release_reserve(s);
    if (mkdir(storage_file(s, "corrupt", aside), MODE_DIR) < 0 && errno != EEXIST)
        return storage_failed(s, "cannot create corrupt/", errno);
    for (size_t i = 0; i < sizeof(moves) / sizeof(*moves); i++)
        if (has_file(s, moves[i][0]) && storage_rename(s, moves[i][0], moves[i][1]) < 0)
            return storage_failed(s, "cannot move the files to corrupt/", errno);
    (void)storage_sync_directory(aside);

    struct buf why = { 0 };
    int err = create(s, &why);
    if (!err) err = load_files(s, &why);
    if (err) snprintf(s->error, sizeof(s->error), "%s", buf_cstr(&why));
    buf_release(&why);
    s->replaces = err != 0;
    return err;
}

/* Replaces the journal of an earlier version, which LMDB has completely. */
static int renew_journal(struct storage *s)
{
    char name[PATH_BYTES + 32];
    storage_remove_new(s);
    if (mkdir(storage_file(s, "new", name), MODE_DIR) < 0 || journal_create(storage_file(s, "new/journal", name)) < 0 ||
        storage_rename(s, "new/journal", "journal") < 0)
        return storage_failed(s, "cannot create the journal", errno);
    storage_remove_new(s);
    journal_close(s->journal);
    s->journal = NULL;
    return read_journal(s, NULL) ? storage_failed(s, "cannot read the journal", EIO) : 0;
}

struct reopening {
    struct storage *s;
    int rc;
};

static void reopen_for_writing(void *arg)
{
    struct reopening *r = arg;
    r->rc = storage_open_env(r->s->path, r->s->map_bytes, 0, &r->s->env);
    if (!r->rc) r->rc = open_tables(r->s, &(struct meta){ 0 });
}

/* Reopens LMDB for writing and moves the journal's batches into it. This waits for the first write, so that a start
 * that is rejected, here or by any check above this module, leaves the files as they were. */
int storage_begin_writing(struct storage *s)
{
    int err = s->replaces ? replace_files(s) : 0;
    if (err) return err;

    close_env(s);
    struct reopening r = { .s = s };
    int rc = mapping_try(reopen_for_writing, &r) ? r.rc : UNREADABLE;
    if (rc) return storage_failed(s, "cannot open for writing", rc);

    err = storage_checkpoint(s, NULL);
    if (!err && journal_is_old(s->journal)) err = renew_journal(s);
    if (!err) witness_create(s);
    if (!err) storage_keep_reserve(s);
    s->writing = !err;
    return err;
}

/* ---- opening and closing ---- */

/* Without data.mdb the directory is new, unless the journal has been written. */
static int check_new(const struct storage *s, struct buf *err_text)
{
    char name[PATH_BYTES + 32];
    if (!has_file(s, "journal")) return 0;
    if (journal_is_blank(storage_file(s, "journal", name)) && !witness_read(s).generation) return 0;
    return storage_corrupt(err_text, s->path, "data.mdb is missing, but the journal has been used");
}

static int open_folder_to_read(struct storage *s, struct buf *err_text)
{
    s->read_only = true;
    if (access(s->path, F_OK) < 0 && errno == ENOENT)
        return text(err_text, ERR_NOT_FOUND, s->path, "there is no such directory");
    int err = check_folder(s->path, err_text);
    if (!err && look(s->path) == FOLDER_EMPTY)
        return check_new(s, err_text) ? ERR_CORRUPT : text(err_text, ERR_NOT_FOUND, s->path, "it holds no log");
    if (!err) err = take_lock(s, err_text);
    return err ? err : load_files(s, err_text);
}

/* A process that was killed between a write and its sync leaves data that can be read and is not durable. The new
 * process treats all that it has read as durable: it reports it to its peers and builds on it. */
static int sync_loaded_files(const struct storage *s, struct buf *err_text)
{
    static const char *const files[] = { "data.mdb", "journal", "." };
    char name[PATH_BYTES + 32];
    int err = 0;
    for (size_t i = 0; i < sizeof(files) / sizeof(*files) && !err; i++) {
        int fd = open(storage_file(s, files[i], name), O_RDONLY | O_CLOEXEC);
        if (fd < 0 || fsync(fd) < 0) err = os_error(err_text, s->path, "cannot sync");
        if (fd >= 0) close(fd);
    }
    return err;
}

/* Creates the missing parents of the directory. Each is synced into its own parent, or a power loss could remove the
 * log with it. Others may need them too, for backups, so only the umask restricts them. */
static int create_parents(const struct storage *s, struct buf *err_text)
{
    char parent[PATH_BYTES + 32];
    for (const char *slash = strchr(s->path, '/'); slash; slash = strchr(slash + 1, '/')) {
        int n = (int)(slash - s->path);
        if (n == 0 || !slash[strspn(slash, "/")]) continue;
        snprintf(parent, sizeof(parent), "%.*s", n, s->path);
        if (access(parent, F_OK) == 0) continue;
        if (mkdir(parent, 0755) < 0 && errno != EEXIST) return os_error(err_text, s->path, "cannot create its parent");
        snprintf(parent, sizeof(parent), "%.*s/..", n, s->path);
        if (storage_sync_directory(parent) < 0 && errno != EACCES && errno != EINVAL)
            return os_error(err_text, s->path, "cannot sync its parent");
    }
    return 0;
}

static int open_folder(struct storage *s, struct buf *err_text)
{
    int err = create_parents(s, err_text);
    if (err) return err;
    if (mkdir(s->path, MODE_DIR) < 0 && errno != EEXIST) return os_error(err_text, s->path, "cannot create it");
    err = check_folder(s->path, err_text);
    if (!err) err = take_lock(s, err_text);
    s->superseded = !err && has_file(s, "SUPERSEDED");
    s->rejected = !err && has_file(s, "REJECTED");
    if (!err && has_file(s, "DIVERGED"))
        err = storage_corrupt(err_text, s->path, "the file DIVERGED says that its entries differ from a quorum's");
    if (!err && look(s->path) == FOLDER_EMPTY) err = check_new(s, err_text) ? ERR_CORRUPT : create(s, err_text);
    if (!err) err = load_files(s, err_text);
    return err ? err : sync_loaded_files(s, err_text);
}

/* Fails if the batches name different replicas, as they do after `log new-replica`. */
static int note_replica_id(const void *data, size_t n, void *arg)
{
    uint32_t *id = arg;
    struct arena a = { 0 };
    struct storage_batch b;
    int err = batch_decode(data, n, &a, &b);
    if (!err && b.metadata && *id && *id != b.metadata->id) err = ERR_CORRUPT;
    if (!err && b.metadata) *id = b.metadata->id;
    arena_release(&a);
    return err;
}

/* The replica's id according to the metadata that the journal still has. 0: unknown. */
static uint32_t id_in_journal(const struct storage *s)
{
    char name[PATH_BYTES + 32];
    struct journal *j = NULL;
    uint32_t id = 0;
    int err = journal_open(storage_file(s, "journal", name), true, &j);
    if (!err) err = journal_each_done(j, UINT64_MAX, note_replica_id, &id);
    journal_close(j);
    return err ? 0 : id;
}

/* The id is kept if it can be read: a new one would need a place in the group, perhaps that of a replica that is
 * down. */
static int open_folder_to_replace(struct storage *s, struct buf *err_text)
{
    int err = take_lock(s, err_text);
    if (err) return err;
    (void)load_files(s, NULL);
    unload_files(s);
    if (!s->metadata.id) s->metadata.id = id_in_journal(s);
    s->metadata =
        (struct storage_metadata){ .status = REPLICA_RECOVERING, .id = s->metadata.id, .quorum = s->metadata.quorum };
    s->has_metadata = s->replaces = true;
    return 0;
}

static int open_as(const char *path, uint64_t map_bytes, int (*open_files)(struct storage *s, struct buf *err_text),
                   struct storage **ret, struct buf *err_text)
{
    if (strlen(path) >= PATH_BYTES) return text(err_text, ERR_INVALID, path, "its name is too long");
    struct storage *s = xcalloc(1, sizeof(*s));
    memcpy(s->path, path, strlen(path) + 1);
    mapping_catch_faults();
    s->lock = s->witness = -1;
    s->corrupt_position = UINT64_MAX;
    s->map_bytes = map_bytes ? map_bytes : STORAGE_MAP_BYTES_DEFAULT;
    atomic_init(&s->capacity, s->map_bytes);
    int err = open_files(s, err_text);
    if (err)
        storage_close(s);
    else
        *ret = s;
    return err;
}

int storage_open(const char *path, uint64_t map_bytes, struct storage **ret, struct buf *err_text)
{
    return open_as(path, map_bytes, open_folder, ret, err_text);
}

int storage_open_read_only(const char *path, struct storage **ret, struct buf *err_text)
{
    return open_as(path, 0, open_folder_to_read, ret, err_text);
}

int storage_open_replacement(const char *path, uint64_t map_bytes, struct storage **ret, struct buf *err_text)
{
    return open_as(path, map_bytes, open_folder_to_replace, ret, err_text);
}

void storage_mark_diverged(struct storage *s)
{
    s->diverged = true;
}

void storage_mark_superseded(struct storage *s)
{
    s->superseded = true;
}

bool storage_is_superseded(const struct storage *s)
{
    return s->superseded;
}

int storage_unmark_superseded(struct storage *s)
{
    char name[PATH_BYTES + 32];
    if (!s->superseded) return 0;
    if (unlink(storage_file(s, "SUPERSEDED", name)) < 0 || storage_sync_directory(s->path) < 0)
        return storage_failed(s, "cannot remove the file SUPERSEDED", errno);
    s->superseded = false;
    return 0;
}

void storage_mark_rejected(struct storage *s)
{
    s->rejected = true;
}

bool storage_is_rejected(const struct storage *s)
{
    return s->rejected;
}

int storage_unmark_rejected(struct storage *s)
{
    char name[PATH_BYTES + 32];
    if (!s->rejected) return 0;
    s->rejected = false;
    if (unlink(storage_file(s, "REJECTED", name)) < 0 || storage_sync_directory(s->path) < 0) return ERR_IO;
    return 0;
}

/* If this fails, the next process finds the reason again. */
static void create_mark(const struct storage *s, const char *file)
{
    char name[PATH_BYTES + 32];
    int fd = open(storage_file(s, file, name), O_WRONLY | O_CREAT | O_CLOEXEC, MODE_FILE);
    if (fd >= 0) close(fd);
    (void)storage_sync_directory(s->path);
}

void storage_close(struct storage *s)
{
    if (!s) return;
    if (s->writing && storage_checkpoint(s, NULL) == 0) witness_clear(s); /* the next start needs no journal */
    if (s->witness >= 0) close(s->witness);
    if (s->diverged) create_mark(s, "DIVERGED");
    if (s->superseded) create_mark(s, "SUPERSEDED");
    if (s->rejected) create_mark(s, "REJECTED");
    unload_files(s);
    buf_release(&s->encoded);
    buf_release(&s->membership);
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
    return s->journal && journal_is_torn(s->journal);
}

unsigned storage_format(const struct storage *s)
{
    return s->format;
}

int64_t storage_created_ms(const struct storage *s)
{
    return s->created_ms;
}
