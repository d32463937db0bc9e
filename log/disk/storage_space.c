#include "core/base/err.h"
#include "log/disk/storage_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* ---- the reserve ---- */

static uint64_t allocated_bytes(const struct storage *s, const char *file)
{
    char name[PATH_BYTES + 32];
    struct stat st;
    return stat(storage_file(s, file, name), &st) == 0 ? (uint64_t)st.st_blocks * 512 : 0;
}

static uint64_t free_bytes(const struct storage *s)
{
    struct statvfs volume;
    bool known = statvfs(s->path, &volume) == 0 && volume.f_blocks;
    return known ? (uint64_t)volume.f_bavail * volume.f_frsize : s->map_bytes;
}

/* Only a snapshot frees space, and it needs space first. The reserve holds that against other users of the volume:
 * enough for the journal that fills before the shortage is measured, for another until LMDB reuses truncated pages, and
 * for a snapshot of half the log's size. It never takes more than half of what is free. The log works without it, so
 * failures are ignored. */
void storage_keep_reserve(struct storage *s)
{
    uint64_t data = allocated_bytes(s, "data.mdb"), reserved = allocated_bytes(s, "reserve");
    uint64_t available = reserved + free_bytes(s);
    atomic_store(&s->capacity, data + available < s->map_bytes ? data + available : s->map_bytes);

    uint64_t wanted = 2 * (uint64_t)JOURNAL_BYTES + data / 2;
    if (wanted > available / 2) wanted = available / 2;
    if (wanted < reserved + JOURNAL_HALF) return;

    /* The file's length stays 0, so copies of the directory do not grow. */
    char name[PATH_BYTES + 32];
    int fd = open(storage_file(s, "reserve", name), O_WRONLY | O_CREAT | O_CLOEXEC, MODE_FILE);
    if (fd < 0) return;
    (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)wanted);
    close(fd);
}

bool storage_release_reserve(const struct storage *s)
{
    char name[PATH_BYTES + 32];
    if (unlink(storage_file(s, "reserve", name)) < 0) return false;
    (void)storage_sync_directory(s->path); /* a journaling file system reuses blocks only after its next commit */
    return true;
}

uint64_t storage_capacity(const struct storage *s)
{
    return atomic_load(&s->capacity);
}

uint64_t storage_data_bytes(const struct storage *s)
{
    return allocated_bytes(s, "data.mdb");
}

/* ---- rewriting ---- */

struct copying {
    MDB_txn *txn;
    MDB_dbi meta, records;
    int rc;
};

static bool copy_record(const struct action *a, void *arg)
{
    struct copying *c = arg;
    c->rc = storage_put_record(c->txn, c->records, a);
    return !c->rc;
}

/* Writes the new data.mdb into `directory`. It has everything that the journal has, so the journal stays as it is. */
static int build_data_file(struct storage *s, const char *directory, const struct storage_batch *b)
{
    MDB_env *env = NULL;
    struct copying c = { 0 };
    int err = 0;
    c.rc = storage_open_env(directory, s->map_bytes, MDB_NOLOCK, &env);
    if (!c.rc) c.rc = mdb_txn_begin(env, NULL, 0, &c.txn);
    if (!c.rc) {
        c.rc = storage_create_tables(c.txn, &c.meta, &c.records);
        if (!c.rc) err = storage_each(s, b->purge_below, UINT64_MAX, copy_record, &c);
        for (size_t i = 0; i < b->n && !c.rc; i++) (void)copy_record(&b->actions[i], &c);
        if (!c.rc) c.rc = meta_store(c.txn, c.meta, journal_generation(s->journal), b->metadata);
        c.rc = meta_commit(c.txn, c.meta, err ? EIO : c.rc);
    }
    if (env) mdb_env_close(env);
    return err || !c.rc ? err : storage_failed(s, "cannot write the new data.mdb", c.rc);
}

int storage_rewrite(struct storage *s, const struct storage_batch *b)
{
    char name[PATH_BYTES + 32];
    struct stat old;
    (void)storage_release_reserve(s);
    storage_remove_new(s);
    if (stat(storage_file(s, "data.mdb", name), &old) < 0 || mkdir(storage_file(s, "new", name), MODE_DIR) < 0)
        return storage_failed(s, "cannot create new/", errno);

    /* The caller may be root, and the scheduler's user must still be able to open the file. */
    int err = build_data_file(s, name, b);
    if (!err && (chown(storage_file(s, "new/data.mdb", name), old.st_uid, old.st_gid) < 0 ||
                 storage_rename(s, "new/data.mdb", "data.mdb") < 0))
        err = storage_failed(s, "cannot replace data.mdb", errno);
    storage_remove_new(s);
    return err;
}

/* Returns 0 or an errno. A file that an interruption has cut short fails lmdb_check(). */
static int overwrite_file(int source, const char *target)
{
    int fd = open(target, O_WRONLY | O_TRUNC | O_CLOEXEC);
    if (fd < 0) return errno;
    ssize_t copied = fsync(fd) < 0 ? -1 : 1;
    while (copied > 0) copied = sendfile(fd, source, NULL, JOURNAL_BYTES);
    int rc = copied < 0 || fsync(fd) < 0 ? errno : 0;
    close(fd);
    return rc;
}

int storage_rewrite_via(struct storage *s, const struct storage_batch *b, const char *scratch)
{
    char copy[PATH_BYTES + 32], name[PATH_BYTES + 32];
    struct stat st;
    snprintf(copy, sizeof(copy), "%s/data.mdb", scratch);
    snprintf(name, sizeof(name), "%s/..", scratch);
    int err = build_data_file(s, scratch, b);
    if (!err && (storage_sync_directory(scratch) < 0 || storage_sync_directory(name) < 0))
        err = storage_failed(s, "cannot sync the new data.mdb", errno);
    if (!err && (stat(copy, &st) < 0 || (uint64_t)st.st_size > storage_data_bytes(s) + free_bytes(s)))
        err = storage_failed(s, "cannot replace data.mdb", ENOSPC);

    if (!err) {
        int source = open(copy, O_RDONLY | O_CLOEXEC);
        int rc = source < 0 ? errno : overwrite_file(source, storage_file(s, "data.mdb", name));
        if (source >= 0) close(source);
        if (rc) return storage_failed(s, "cannot replace data.mdb", rc); /* the copy may be the only one now */
    }
    (void)unlink(copy);
    return err;
}
