#include "mesos/agent/transfer/sqlite_copy.h"

#include "mesos/agent/transfer/writer.h"

#include "core/base/logline.h"
#include "core/launch/dump_script.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define HEADER "SQLite format 3" /* with its NUL */
#define TARGET_VFS "aurora-target"

enum { BUSY_MS = 60 * 1000, IDLE_SECS = 2, PIECE_BYTES = 64 << 10, SECTOR_BYTES = 4096 };

/* ---------------- recognizing one ---------------- */

bool sqlite_has_header(const void *bytes, size_t n)
{
    return n >= sizeof(HEADER) && memcmp(bytes, HEADER, sizeof(HEADER)) == 0;
}

/* Returns -1 unless the path is a database. A task may have put anything in its place. */
static int open_database(const char *path, struct stat *ret)
{
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return -1;

    char header[sizeof(HEADER)];
    bool is_file = fstat(fd, ret) == 0 && S_ISREG(ret->st_mode);
    ssize_t n = is_file ? pread(fd, header, sizeof(header), 0) : 0;
    if (n > 0 && sqlite_has_header(header, (size_t)n)) return fd;
    close(fd);
    if (n >= 0) errno = ENOENT;
    return -1;
}

bool sqlite_is_side_file(const char *path)
{
    const char *suffix = strrchr(path, '-');
    if (!suffix) return false;
    if (strcmp(suffix, "-journal") != 0 && strcmp(suffix, "-wal") != 0 && strcmp(suffix, "-shm") != 0) return false;

    struct stat st;
    char *database = xstrndup(path, (size_t)(suffix - path));
    int fd = open_database(database, &st);
    free(database);
    if (fd >= 0) close(fd);
    return fd >= 0;
}

/* ---------------- a database that nothing writes ---------------- */

static bool has_side_file(const char *path, const char *suffix)
{
    struct buf name = { 0 };
    buf_addf(&name, "%s%s", path, suffix);
    bool exists = faccessat(AT_FDCWD, buf_cstr(&name), F_OK, AT_SYMLINK_NOFOLLOW) == 0;
    buf_release(&name);
    return exists;
}

/* Such a file may be an upload, which must keep every byte even if it is corrupt. Returns false if it is in use. */
static bool copy_if_idle(const char *path, int source, const struct stat *before, int target)
{
    /* A write within the same tick of the file system's clock would not show. */
    if (llabs(time(NULL) - before->st_mtime) < IDLE_SECS) return false;
    if (has_side_file(path, "-journal") || has_side_file(path, "-wal")) return false;

    uint8_t piece[PIECE_BYTES];
    for (ssize_t n; (n = read(source, piece, sizeof(piece))) != 0;)
        if (n < 0 || !write_all(target, piece, (size_t)n)) return false;

    struct stat after;
    return fstat(source, &after) == 0 && after.st_mtime == before->st_mtime;
}

/* ---------------- the target of a backup ---------------- */

/* SQLite opens files only by name, so this VFS gives it the one descriptor of its process. */
static int target_fd;

static int target_read(sqlite3_file *f, void *bytes, int n, sqlite3_int64 offset)
{
    (void)f;
    memset(bytes, 0, (size_t)n);
    ssize_t got = pread(target_fd, bytes, (size_t)n, offset);
    if (got < 0) return SQLITE_IOERR_READ;
    return got == n ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

static int target_write(sqlite3_file *f, const void *bytes, int n, sqlite3_int64 offset)
{
    (void)f;
    return pwrite(target_fd, bytes, (size_t)n, offset) == n ? SQLITE_OK : SQLITE_IOERR_WRITE;
}

static int target_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    (void)f;
    return ftruncate(target_fd, size) == 0 ? SQLITE_OK : SQLITE_IOERR_TRUNCATE;
}

static int target_size(sqlite3_file *f, sqlite3_int64 *ret)
{
    (void)f;
    *ret = lseek(target_fd, 0, SEEK_END);
    return *ret < 0 ? SQLITE_IOERR_FSTAT : SQLITE_OK;
}

/* For closing, and for the characteristics of the device, of which it claims none. */
static int target_nothing(sqlite3_file *f)
{
    (void)f;
    return 0;
}

/* Nobody else has the file, and it need not outlast a crash. */
static int target_sync_or_lock(sqlite3_file *f, int how)
{
    (void)f, (void)how;
    return SQLITE_OK;
}

static int target_is_reserved(sqlite3_file *f, int *ret)
{
    (void)f;
    *ret = false;
    return SQLITE_OK;
}

static int target_control(sqlite3_file *f, int operation, void *arg)
{
    (void)f, (void)operation, (void)arg;
    return SQLITE_NOTFOUND;
}

static int target_sector_bytes(sqlite3_file *f)
{
    (void)f;
    return SECTOR_BYTES;
}

static int target_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *f, int flags, int *ret_flags)
{
    static const sqlite3_io_methods methods = { .iVersion = 1,
                                                .xClose = target_nothing,
                                                .xRead = target_read,
                                                .xWrite = target_write,
                                                .xTruncate = target_truncate,
                                                .xSync = target_sync_or_lock,
                                                .xFileSize = target_size,
                                                .xLock = target_sync_or_lock,
                                                .xUnlock = target_sync_or_lock,
                                                .xCheckReservedLock = target_is_reserved,
                                                .xFileControl = target_control,
                                                .xSectorSize = target_sector_bytes,
                                                .xDeviceCharacteristics = target_nothing };
    (void)vfs, (void)name;
    f->pMethods = flags & SQLITE_OPEN_MAIN_DB ? &methods : NULL;
    if (ret_flags) *ret_flags = flags;
    return f->pMethods ? SQLITE_OK : SQLITE_CANTOPEN;
}

/* It has no side files, whatever the directory has under its name. */
static int target_access(sqlite3_vfs *vfs, const char *name, int flags, int *ret)
{
    (void)vfs, (void)name, (void)flags;
    *ret = false;
    return SQLITE_OK;
}

static int open_target(int fd, sqlite3 **ret)
{
    static sqlite3_vfs vfs;
    vfs = *sqlite3_vfs_find(NULL);
    vfs.zName = TARGET_VFS;
    vfs.xOpen = target_open;
    vfs.xAccess = target_access;
    target_fd = fd;

    int code = sqlite3_vfs_register(&vfs, false);
    if (code == SQLITE_OK) code = sqlite3_open_v2(TARGET_VFS, ret, SQLITE_OPEN_READWRITE, TARGET_VFS);
    return code == SQLITE_OK ? sqlite3_exec(*ret, "pragma journal_mode = off", NULL, NULL, NULL) : code;
}

/* ---------------- a database in use ---------------- */

/* SQLite may create side files, which the task must be able to write. The owner may lack access to the directories
 * above, and have this one through its group. */
static bool become_owner(const char *directory, const struct stat *file)
{
    struct stat st;
    if (chdir(directory) != 0 || stat(".", &st) != 0) return false;
    if (geteuid() != 0) return true;
    return chroot(".") == 0 && setgroups(1, &st.st_gid) == 0 && setgid(file->st_gid) == 0 && setuid(file->st_uid) == 0;
}

/* Runs in a process of its own. Returns SQLite's result. */
static int back_up(const char *path, const struct stat *file, int fd)
{
    char directory[PATH_MAX], name[PATH_MAX];
    (void)snprintf(directory, sizeof(directory), "%s", path);
    (void)snprintf(name, sizeof(name), ".%s", strrchr(path, '/'));
    if (!become_owner(dirname(directory), file)) return SQLITE_PERM;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);

    /* Only a writer can roll back what a crash has left. */
    sqlite3 *source = NULL, *target = NULL;
    int code = sqlite3_open_v2(name, &source, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK) code = sqlite3_busy_timeout(source, BUSY_MS);
    if (code == SQLITE_OK) code = open_target(fd, &target);

    /* Copy all pages in one step, since each write between two steps would start the backup again. */
    sqlite3_backup *backup = code == SQLITE_OK ? sqlite3_backup_init(target, "main", source, "main") : NULL;
    if (code == SQLITE_OK) code = backup ? sqlite3_backup_step(backup, -1) : sqlite3_errcode(target);
    (void)sqlite3_backup_finish(backup);
    (void)sqlite3_close(source);
    (void)sqlite3_close(target);
    return code;
}

/* Returns the error, or NULL. */
static const char *copy_in_use(const char *path, const struct stat *file, int target)
{
    pid_t pid = ftruncate(target, 0) == 0 ? fork() : -1;
    if (pid < 0) return strerror(errno);
    if (pid == 0) _exit(back_up(path, file, target));

    int status = 0;
    if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) != pid || !WIFEXITED(status)) return "its process was killed";
    return WEXITSTATUS(status) == SQLITE_DONE ? NULL : sqlite3_errstr(WEXITSTATUS(status));
}

/* ---------------- either ---------------- */

static int create_target(void)
{
    int fd = open(".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd >= 0) return fd;

    /* NFS has no O_TMPFILE. */
    char name[] = ".aurora-sqlite-XXXXXX";
    fd = mkostemp(name, O_CLOEXEC);
    if (fd >= 0) (void)unlink(name);
    return fd;
}

int sqlite_copy(const char *path, struct copy_result *r)
{
    struct stat st;
    int source = open_database(path, &st);
    if (source < 0 && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP)) return -1;

    int target = source < 0 ? -1 : create_target();
    const char *error = NULL;
    if (target < 0)
        error = strerror(errno);
    else if (!disk_has_room(".", st.st_size))
        error = DUMP_NO_SPACE;
    else if (!copy_if_idle(path, source, &st, target))
        error = copy_in_use(path, &st, target);
    if (source >= 0) close(source);
    if (!error) return target;

    if (target >= 0) close(target);
    if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
        copy_fail(r, "cannot copy the SQLite database %s: %s", log_value(str_c(path)).text, error);
    return -1;
}
