#include "mesos/agent/transfer/sqlite_copy.h"

#include "mesos/agent/transfer/writer.h"

#include "core/launch/dump_script.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define HEADER "SQLite format 3" /* with its NUL */

/* A task may have put anything in a file's place. */
#define READ_FLAGS (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)

enum { POLL_MS = 5, CLOCK_TICK_MS = 20, IDLE_SECS = 2, MAX_ATTEMPTS = 10, PIECE_BYTES = 64 << 10 };

/* How long this process waits for a lock. After one wait in vain the others are short: a browser's profile has dozens
 * of databases that are always locked. */
enum { FIRST_PATIENCE_MS = 60 * 1000, LATER_PATIENCE_MS = 2000 };
static int patience_ms = FIRST_PATIENCE_MS;

const char SQLITE_NO_ROOM[] = DUMP_NO_SPACE;

/* The bytes that SQLite's readers lock: sqlite.org/fileformat2.html#lockbyte, and sqlite.org/walformat.html#locks. */
enum { SHARED_LOCK_OFFSET = 0x40000002, SHARED_LOCK_BYTES = 510, WAL_READ_LOCK_0_OFFSET = 123 };

/* ---------------- recognizing one ---------------- */

bool sqlite_has_header(const void *bytes, size_t n)
{
    return n >= sizeof(HEADER) && memcmp(bytes, HEADER, sizeof(HEADER)) == 0;
}

/* Returns -1 unless the path is a database. */
static int open_database(const char *path, struct stat *ret)
{
    int fd = open(path, READ_FLAGS);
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

static bool empty_file(int fd)
{
    return ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0;
}

static bool copy_bytes(int source, int target)
{
    uint8_t piece[PIECE_BYTES];
    for (ssize_t n; (n = read(source, piece, sizeof(piece))) != 0;)
        if (n < 0 || !write_all(target, piece, (size_t)n)) return false;
    return true;
}

static bool is_unchanged(int fd, const struct stat *before)
{
    struct stat now;
    if (fstat(fd, &now) != 0 || now.st_size != before->st_size) return false;
    return now.st_mtim.tv_sec == before->st_mtim.tv_sec && now.st_mtim.tv_nsec == before->st_mtim.tv_nsec;
}

/* Such a file needs no lock. It may be an upload, which must keep every byte even if it is corrupt. */
static bool seems_idle(const char *path, const struct stat *st)
{
    /* A write within the same tick of the file system's clock would not show. */
    if (llabs(time(NULL) - st->st_mtime) < IDLE_SECS) return false;
    return !has_side_file(path, "-journal") && !has_side_file(path, "-wal");
}

/* ---------------- the files of a database in use ---------------- */

/* All are open only for reading. -1: there is no such file. */
struct source {
    struct sqlite_files files;
    int index;      /* the -shm file, of which only a lock is used */
    struct stat st; /* of the database, from before its journal and its log were opened */
};

static const struct source NO_SOURCE = { .files = { .database = -1, .journal = -1, .log = -1 }, .index = -1 };

/* It releases the locks. */
static void close_source(const struct source *s)
{
    int fds[] = { s->files.database, s->files.journal, s->files.log, s->index };
    for (size_t i = 0; i < sizeof(fds) / sizeof(*fds); i++)
        if (fds[i] >= 0) close(fds[i]);
}

/* Returns false if the file exists and cannot be opened. */
static bool open_side_file(const char *path, const char *suffix, int *ret_fd)
{
    struct buf name = { 0 };
    buf_addf(&name, "%s%s", path, suffix);
    *ret_fd = open(buf_cstr(&name), READ_FLAGS);
    bool ok = *ret_fd >= 0 || errno == ENOENT || errno == ENAMETOOLONG;
    buf_release(&name);
    return ok;
}

static int64_t monotonic_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Returns the error, or NULL. */
static const char *await_read_lock(int fd, off_t offset, off_t bytes)
{
    struct flock lock = { .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = offset, .l_len = bytes };
    for (int64_t began_ms = monotonic_ms(); fcntl(fd, F_OFD_SETLK, &lock) != 0;) {
        if (errno != EAGAIN && errno != EACCES) return strerror(errno);
        if (monotonic_ms() - began_ms >= patience_ms) {
            patience_ms = LATER_PATIENCE_MS;
            return sqlite3_errstr(SQLITE_BUSY);
        }
        usleep(POLL_MS * 1000);
    }
    return NULL;
}

/* Takes the two locks with which a reader keeps the database file from changing. The first delays commits, or in WAL
 * mode the removal of the log. The second delays checkpoints. Returns the error, or NULL. */
static const char *open_source(const char *path, struct source *s)
{
    s->files.database = open_database(path, &s->st);
    if (s->files.database < 0) return strerror(errno);
    const char *error = await_read_lock(s->files.database, SHARED_LOCK_OFFSET, SHARED_LOCK_BYTES);
    if (error) return error;

    if (!open_side_file(path, "-shm", &s->index)) return strerror(errno);
    if (s->index >= 0) error = await_read_lock(s->index, WAL_READ_LOCK_0_OFFSET, 1);
    if (error) return error;

    /* Let the file system's clock advance, so that every write from now on changes the file's time. */
    if (fstat(s->files.database, &s->st) != 0) return strerror(errno);
    usleep(CLOCK_TICK_MS * 1000);

    if (!open_side_file(path, "-journal", &s->files.journal)) return strerror(errno);
    return open_side_file(path, "-wal", &s->files.log) ? NULL : strerror(errno);
}

/* If another database has taken the name, the side files may be that one's. */
static bool is_replaced(const char *path, const struct source *s)
{
    struct stat now;
    return lstat(path, &now) != 0 || now.st_ino != s->st.st_ino;
}

/* What the file lacks counts as zeros. */
static struct sqlite_side_header read_side_header(int fd)
{
    struct sqlite_side_header header = { 0 };
    if (fd >= 0 && pread(fd, header.bytes, sizeof(header.bytes), 0) < 0) return (struct sqlite_side_header){ 0 };
    return header;
}

static bool has_side_header(int fd, const struct sqlite_side_header *before)
{
    return memcmp(read_side_header(fd).bytes, before->bytes, sizeof(before->bytes)) == 0;
}

/* ---------------- a database in use ---------------- */

static const char CHANGED[] = "it keeps changing although it is locked";

/* Returns the error, which may be CHANGED, or NULL. */
static const char *copy_and_roll_back(const struct source *s, int target)
{
    if (!empty_file(target) || !copy_bytes(s->files.database, target)) return strerror(errno);

    struct sqlite_side_header journal = read_side_header(s->files.journal);
    const char *error = sqlite_roll_back(s->files.journal, &s->st, target);
    return has_side_header(s->files.journal, &journal) ? error : CHANGED;
}

/* The locks do not prove that the copy is of one moment: a process loses its own when it closes any descriptor of the
 * file, and then writes on. So this checks that what it has read did not change. Returns the error, which may be
 * CHANGED, or NULL. */
static const char *copy_once(const struct source *s, int target)
{
    if (!empty_file(target)) return strerror(errno);

    struct sqlite_side_header log = read_side_header(s->files.log);
    const char *error = sqlite_back_up(&s->files, &s->st, target);
    if (error == SQLITE_NEEDS_ROLLBACK) error = copy_and_roll_back(s, target);

    if (!is_unchanged(s->files.database, &s->st) || !has_side_header(s->files.log, &log)) return CHANGED;
    return error;
}

/* Returns the error, or NULL. */
static const char *copy_in_use(const char *path, int target)
{
    struct source source = NO_SOURCE;
    const char *error = CHANGED;
    for (int attempt = 0; attempt < MAX_ATTEMPTS && error == CHANGED; attempt++) {
        /* Stay locked between attempts. A writer can then create its log, and start it again, only once. */
        struct source previous = source;
        source = NO_SOURCE;
        error = open_source(path, &source);
        close_source(&previous);

        if (!error) error = is_replaced(path, &source) ? CHANGED : copy_once(&source, target);
    }
    close_source(&source);
    return error;
}

/* ---------------- a second copy of either ---------------- */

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

static const char *fill_target(const char *path, int source, const struct stat *st, int target)
{
    if (!disk_has_room(".", st->st_size)) return SQLITE_NO_ROOM;
    if (seems_idle(path, st) && copy_bytes(source, target) && is_unchanged(source, st)) return NULL;
    return copy_in_use(path, target);
}

const char *sqlite_copy(const char *path, int *ret_fd)
{
    struct stat st;
    int source = open_database(path, &st);
    if (source < 0) return strerror(errno);

    /* A full disk or an exhausted quota refuses even an empty file. */
    int target = create_target();
    const char *error = target < 0 ? SQLITE_NO_ROOM : fill_target(path, source, &st, target);
    close(source);

    if (!error)
        *ret_fd = target;
    else if (target >= 0)
        close(target);
    return error;
}

/* ---------------- without a second copy ---------------- */

const char *sqlite_begin_reading(const char *path, struct sqlite_reading *ret)
{
    struct source s = NO_SOURCE;
    s.files.database = open_database(path, &s.st);
    if (s.files.database < 0) return strerror(errno);

    /* Wait for a moment between two transactions. */
    if (!seems_idle(path, &s.st)) {
        close_source(&s);
        const char *error = open_source(path, &s);
        if (!error && is_replaced(path, &s)) error = CHANGED;
        if (error) {
            close_source(&s);
            return error;
        }
    }

    *ret = (struct sqlite_reading){
        .files = s.files, .st = s.st, .journal = read_side_header(s.files.journal), .log = read_side_header(s.files.log)
    };
    (void)fcntl(s.files.database, F_OFD_SETLK, &(struct flock){ .l_type = F_UNLCK, .l_whence = SEEK_SET });
    if (s.index >= 0) close(s.index);
    return NULL;
}

bool sqlite_end_reading(const struct sqlite_reading *r)
{
    bool is_of_one_moment = is_unchanged(r->files.database, &r->st) && has_side_header(r->files.journal, &r->journal) &&
                            has_side_header(r->files.log, &r->log);
    close_source(&(struct source){ .files = r->files, .index = -1 });
    return is_of_one_moment;
}
