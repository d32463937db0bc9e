#include "mesos/agent/transfer/sqlite_process.h"

#include <errno.h>
#include <grp.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define VFS_NAME "aurora-descriptors"

enum { SECTOR_BYTES = 4096 };

const char SQLITE_NEEDS_ROLLBACK[] = "its journal has an unfinished transaction";

/* The databases "source" and "target", which are all that SQLite sees. Only the child process sets them. */
static struct sqlite_files source_files, target_files;

/* ---------------- an open file ---------------- */

struct file {
    sqlite3_file base;
    int fd; /* -1: it reads as empty */
};

static int fd_of(sqlite3_file *f)
{
    return ((struct file *)f)->fd;
}

static int file_read(sqlite3_file *f, void *bytes, int n, sqlite3_int64 offset)
{
    memset(bytes, 0, (size_t)n);
    ssize_t got = fd_of(f) < 0 ? 0 : pread(fd_of(f), bytes, (size_t)n, offset);
    if (got < 0) return SQLITE_IOERR_READ;
    return got == n ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

/* Changes of other files than the target are discarded: SQLite ends a rollback by clearing the journal. */
static int file_write(sqlite3_file *f, const void *bytes, int n, sqlite3_int64 offset)
{
    if (fd_of(f) != target_files.database) return SQLITE_OK;
    return pwrite(fd_of(f), bytes, (size_t)n, offset) == n ? SQLITE_OK : SQLITE_IOERR_WRITE;
}

static int file_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    if (fd_of(f) != target_files.database) return SQLITE_OK;
    return ftruncate(fd_of(f), size) == 0 ? SQLITE_OK : SQLITE_IOERR_TRUNCATE;
}

static int file_size(sqlite3_file *f, sqlite3_int64 *ret)
{
    struct stat st = { 0 };
    if (fd_of(f) >= 0 && fstat(fd_of(f), &st) != 0) return SQLITE_IOERR_FSTAT;
    *ret = st.st_size;
    return SQLITE_OK;
}

/* For closing, and for the characteristics of the device, of which it claims none. */
static int file_nothing(sqlite3_file *f)
{
    (void)f;
    return 0;
}

/* The caller has the locks, and the target need not outlast a crash. */
static int file_sync_or_lock(sqlite3_file *f, int how)
{
    (void)f, (void)how;
    return SQLITE_OK;
}

/* A live writer's journal thus counts like that of a crash. Rolling it back in a copy does no harm. */
static int file_is_reserved(sqlite3_file *f, int *ret)
{
    (void)f;
    *ret = false;
    return SQLITE_OK;
}

static int file_control(sqlite3_file *f, int operation, void *arg)
{
    (void)f, (void)operation, (void)arg;
    return SQLITE_NOTFOUND;
}

static int file_sector_bytes(sqlite3_file *f)
{
    (void)f;
    return SECTOR_BYTES;
}

/* ---------------- the file system ---------------- */

/* Returns NULL for any other name, which is that of a super-journal. */
static const int *find_descriptor(const char *name)
{
    static const struct {
        const char *name;
        const int *fd;
    } files[] = { { "source", &source_files.database },        { "source-journal", &source_files.journal },
                  { "source-wal", &source_files.log },         { "target", &target_files.database },
                  { "target-journal", &target_files.journal }, { "target-wal", &target_files.log } };
    for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++)
        if (strcmp(name, files[i].name) == 0) return files[i].fd;
    return NULL;
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *f, int flags, int *ret_flags)
{
    static const sqlite3_io_methods methods = { .iVersion = 1,
                                                .xClose = file_nothing,
                                                .xRead = file_read,
                                                .xWrite = file_write,
                                                .xTruncate = file_truncate,
                                                .xSync = file_sync_or_lock,
                                                .xFileSize = file_size,
                                                .xLock = file_sync_or_lock,
                                                .xUnlock = file_sync_or_lock,
                                                .xCheckReservedLock = file_is_reserved,
                                                .xFileControl = file_control,
                                                .xSectorSize = file_sector_bytes,
                                                .xDeviceCharacteristics = file_nothing };
    (void)vfs;
    f->pMethods = NULL;
    if (!name) return SQLITE_CANTOPEN; /* a temporary file */

    const int *fd = find_descriptor(name);
    *(struct file *)f = (struct file){ .base.pMethods = &methods, .fd = fd ? *fd : -1 };
    if (ret_flags) *ret_flags = flags;
    return SQLITE_OK;
}

static int vfs_access(sqlite3_vfs *vfs, const char *name, int flags, int *ret)
{
    (void)vfs, (void)flags;
    const int *fd = find_descriptor(name);

    /* A transaction over several databases is rolled back only if its super-journal exists, under a path that only the
     * task knows. Always roll back: while a journal is left, COMMIT has not returned. */
    if (!fd) {
        *ret = true;
        return SQLITE_OK;
    }

    /* An empty file counts as missing, as in SQLite's own VFS. */
    struct stat st = { 0 };
    if (*fd >= 0 && fstat(*fd, &st) != 0) return SQLITE_IOERR_ACCESS;
    *ret = st.st_size > 0;
    return SQLITE_OK;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int syncs_directory)
{
    (void)vfs, (void)name, (void)syncs_directory;
    return SQLITE_OK;
}

static int vfs_full_path(sqlite3_vfs *vfs, const char *name, int size, char *ret)
{
    (void)vfs;
    sqlite3_snprintf(size, ret, "%s", name);
    return SQLITE_OK;
}

static int register_vfs(void)
{
    static sqlite3_vfs vfs;
    vfs = *sqlite3_vfs_find(NULL);
    vfs.zName = VFS_NAME;
    vfs.szOsFile = sizeof(struct file);
    vfs.xOpen = vfs_open;
    vfs.xAccess = vfs_access;
    vfs.xDelete = vfs_delete;
    vfs.xFullPathname = vfs_full_path;
    return sqlite3_vfs_register(&vfs, false);
}

/* ---------------- the child process ---------------- */

/* These return SQLite's result. The exit of the process closes the connections. */

static int open_connection(const char *name, int flags, sqlite3 **ret)
{
    int code = sqlite3_open_v2(name, ret, flags, VFS_NAME);

    /* In this mode SQLite indexes a log in its own memory, and needs no -shm. */
    return code == SQLITE_OK ? sqlite3_exec(*ret, "pragma locking_mode = exclusive", NULL, NULL, NULL) : code;
}

static int back_up(void)
{
    sqlite3 *source = NULL, *target = NULL;
    int code = open_connection("source", SQLITE_OPEN_READONLY, &source);
    if (code == SQLITE_OK) code = open_connection("target", SQLITE_OPEN_READWRITE, &target);
    if (code == SQLITE_OK) code = sqlite3_exec(target, "pragma journal_mode = off", NULL, NULL, NULL);
    if (code != SQLITE_OK) return code;

    sqlite3_backup *backup = sqlite3_backup_init(target, "main", source, "main");
    if (!backup) return sqlite3_errcode(target);
    code = sqlite3_backup_step(backup, -1);
    return code == SQLITE_DONE ? sqlite3_backup_finish(backup) : code;
}

static int roll_back(void)
{
    sqlite3 *target = NULL;
    int code = open_connection("target", SQLITE_OPEN_READWRITE, &target);

    /* The first read plays the journal back. */
    return code == SQLITE_OK ? sqlite3_exec(target, "pragma schema_version", NULL, NULL, NULL) : code;
}

/* SQLite parses what a task has written, so it gets no more rights than the file's owner has. */
static bool become_owner(const struct stat *file)
{
    return geteuid() != 0 || (setgroups(0, NULL) == 0 && setgid(file->st_gid) == 0 && setuid(file->st_uid) == 0);
}

static const char *run_in_child(int (*work)(void), struct sqlite_files source, struct sqlite_files target,
                                const struct stat *owner)
{
    pid_t pid = fork();
    if (pid < 0) return strerror(errno);
    if (pid == 0) {
        if (!become_owner(owner)) _exit(SQLITE_PERM);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        source_files = source;
        target_files = target;
        int code = register_vfs();
        _exit(code == SQLITE_OK ? work() : code);
    }

    int status = 0;
    if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) != pid || !WIFEXITED(status)) return "its process was killed";

    /* The status has the low byte of SQLite's result. A rollback is the only write that reading can need. */
    if (WEXITSTATUS(status) == SQLITE_READONLY) return SQLITE_NEEDS_ROLLBACK;
    return WEXITSTATUS(status) == SQLITE_OK ? NULL : sqlite3_errstr(WEXITSTATUS(status));
}

const char *sqlite_back_up(const struct sqlite_files *source, const struct stat *owner, int target)
{
    struct sqlite_files copy = { .database = target, .journal = -1, .log = -1 };
    return run_in_child(back_up, *source, copy, owner);
}

const char *sqlite_roll_back(int journal, const struct stat *owner, int target)
{
    struct sqlite_files none = { .database = -1, .journal = -1, .log = -1 };
    struct sqlite_files copy = { .database = target, .journal = journal, .log = -1 };
    return run_in_child(roll_back, none, copy, owner);
}
