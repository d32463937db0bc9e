#include "admin/server/usage/files.h"

#include "core/status/problems.h"
#include "net/fingerprint.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libdeflate.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MAGIC "aurora-usage 1\n"
#define SUFFIX ".v1"
#define MIRRORS "mirrors"
enum { HEADER_BYTES = 1024, NAME_SIZE = USAGE_NAME_DIGITS + sizeof(SUFFIX), ROWS_PER_READ = 128, MAX_DIRECTORIES = 16 };
enum { STORED_ROW_SECS = 60 };

/* The header ends with the interval since which all peaks are true ones, or 0. Release 0.9 clears it when it writes. */
enum { TRUE_PEAKS_OFFSET = HEADER_BYTES - sizeof(uint32_t) };

/* Little-endian. A `real` has the bits of a float, which is NaN if the figure is unknown. */
typedef uint32_t real;
struct stored_row {
    uint32_t interval;
    real cpus, peak_cpus, ram_mb, peak_ram_mb;
    uint32_t ram_limit_mb, requests, errors;
    real response_ms;
    uint16_t instances, problem;
    uint8_t restarts, memory_kills, releases, dumps;
    uint32_t crc;
};
static_assert(sizeof(struct stored_row) == 48, "the format has no padding");
static_assert(sizeof(MAGIC) + USAGE_KEY_BYTES <= TRUE_PEAKS_OFFSET, "a NUL follows each key");

/* ---------------- rows ---------------- */

/* What a file stores in place of an enum problem_kind, whose numbers change between releases. */
static uint16_t usage_problem_code(uint32_t kind)
{
    const char *name = problem_kinds[kind].name;
    return (uint16_t)libdeflate_crc32(0, name, strlen(name));
}

static real store_real(bool is_known, double value)
{
    float narrow = is_known ? (float)value : NAN;
    uint32_t bits;
    memcpy(&bits, &narrow, sizeof(bits));
    return htole32(bits);
}

/* Returns whether it is known, and sets *ret only then. */
static bool load_real(real stored, double *ret)
{
    uint32_t bits = le32toh(stored);
    float narrow;
    memcpy(&narrow, &bits, sizeof(narrow));
    if (!isfinite(narrow) || narrow < 0) return false;
    *ret = narrow;
    return true;
}

static uint32_t at_most(int64_t count, uint32_t most)
{
    return count < most ? (uint32_t)count : most;
}

static uint32_t checksum(const struct stored_row *r)
{
    return htole32(libdeflate_crc32(0, r, offsetof(struct stored_row, crc)));
}

static struct stored_row encode(int64_t interval, const struct usage_row *row)
{
    /* A kill beside a limit means that the limit was too low, so leave it out if the machine was the cause. */
    int64_t limit_mb = row->memory_kills && !row->has_hit_limit ? 0 : row->ram_limit_mb;
    struct stored_row r = {
        .interval = htole32((uint32_t)interval),
        .cpus = store_real(row->measured_secs > 0, row->cpu_secs / row->measured_secs),
        .peak_cpus = store_real(row->measured_secs > 0, row->peak_cpus),
        .ram_mb = store_real(row->has_ram, row->ram_mb),
        .peak_ram_mb = store_real(row->has_ram, row->peak_ram_mb),
        .ram_limit_mb = htole32(at_most(limit_mb, UINT32_MAX)),
        .requests = htole32(at_most(row->requests, UINT32_MAX)),
        .errors = htole32(at_most(row->errors, UINT32_MAX)),
        .response_ms = store_real(row->requests, row->response_sum_ms / (double)row->requests),
        .instances = htole16((uint16_t)at_most(row->instances, UINT16_MAX)),
        .problem = htole16(row->has_problem ? usage_problem_code(row->problem) : 0),
        .restarts = (uint8_t)at_most(row->restarts, UINT8_MAX),
        .memory_kills = (uint8_t)at_most(row->memory_kills, UINT8_MAX),
        .releases = (uint8_t)at_most(row->releases, UINT8_MAX),
        .dumps = (uint8_t)at_most(row->dumps, UINT8_MAX),
    };
    r.crc = checksum(&r);
    return r;
}

/* A stored row weighs as much as one sample. A problem of a later release is left out. */
static struct usage_row decode(const struct stored_row *r, uint32_t true_peaks_since)
{
    struct usage_row row = { .ram_limit_mb = le32toh(r->ram_limit_mb),
                             .instances = le16toh(r->instances),
                             .requests = le32toh(r->requests),
                             .errors = le32toh(r->errors),
                             .restarts = r->restarts,
                             .memory_kills = r->memory_kills,
                             .releases = r->releases,
                             .dumps = r->dumps };
    row.has_hit_limit = row.memory_kills && row.ram_limit_mb;
    if (load_real(r->cpus, &row.cpu_secs) && load_real(r->peak_cpus, &row.peak_cpus))
        row.measured_secs = STORED_ROW_SECS;
    row.cpu_secs *= row.measured_secs;
    row.has_ram = load_real(r->ram_mb, &row.ram_mb) && load_real(r->peak_ram_mb, &row.peak_ram_mb);
    row.is_sampled = row.peak_ram_mb > 0 && (!true_peaks_since || le32toh(r->interval) < true_peaks_since);
    if (load_real(r->response_ms, &row.response_sum_ms)) row.response_sum_ms *= (double)row.requests;

    for (uint32_t kind = 0; r->problem && kind < PROBLEM_KINDS && !row.has_problem; kind++) {
        row.has_problem = usage_problem_code(kind) == le16toh(r->problem);
        if (row.has_problem) row.problem = kind;
    }
    return row;
}

enum slot { SLOT_EMPTY, SLOT_CORRUPT, SLOT_VALID };

static enum slot examine_slot(const struct stored_row *r, int64_t interval)
{
    if (memcmp(r, &(struct stored_row){ 0 }, sizeof(*r)) == 0) return SLOT_EMPTY;
    if (r->crc != checksum(r)) return SLOT_CORRUPT;

    /* The file is a ring, so the slot may still have a row of two weeks ago. */
    return le32toh(r->interval) == interval ? SLOT_VALID : SLOT_EMPTY;
}

static off_t slot_offset(int64_t interval)
{
    return HEADER_BYTES + interval % USAGE_INTERVALS * (off_t)sizeof(struct stored_row);
}

/* ---------------- files ---------------- */

char *usage_directory(const char *log_directory)
{
    /* Beside the log, whose own directory must have nothing else. */
    size_t n = strlen(log_directory);
    while (n > 1 && log_directory[n - 1] == '/') n--;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%.*s-usage", (int)n, log_directory);
    return xstrdup(path);
}

/* The scheduler's own comes first, and then the mirrors. */
struct directories {
    char v[MAX_DIRECTORIES][PATH_MAX];
    int n;
};

static void find_directories(const char *directory, struct directories *ret)
{
    ret->n = 1;
    (void)snprintf(ret->v[0], PATH_MAX, "%s/" MIRRORS, directory);
    DIR *d = opendir(ret->v[0]);
    (void)snprintf(ret->v[0], PATH_MAX, "%s", directory);
    if (!d) return;

    for (const struct dirent *e; ret->n < MAX_DIRECTORIES && (e = readdir(d));)
        if (e->d_name[0] != '.') (void)snprintf(ret->v[ret->n++], PATH_MAX, "%s/" MIRRORS "/%s", directory, e->d_name);
    (void)closedir(d);
}

/* A key may be too long for a name, and a host may have any character. */
static void write_name(struct str key, char name[static NAME_SIZE])
{
    (void)snprintf(name, NAME_SIZE, "%.*s" SUFFIX, USAGE_NAME_DIGITS, fingerprint_of_bytes(key).hex);
}

static const char *path_of(const char *directory, struct str key, char path[static PATH_MAX])
{
    char name[NAME_SIZE];
    write_name(key, name);
    if (snprintf(path, PATH_MAX, "%s/%s", directory, name) >= PATH_MAX) *path = 0;
    return path;
}

/* With O_NONBLOCK, a pipe in a file's place cannot hold the thread. */
enum { OPEN_FLAGS = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK };

/* What lies beyond the end of the file is zero. Returns false after an error. */
static bool read_at(int fd, void *to, size_t n, off_t offset)
{
    memset(to, 0, n);
    return pread(fd, to, n, offset) >= 0;
}

static int write_at(int fd, const void *from, size_t n, off_t offset)
{
    ssize_t written = pwrite(fd, from, n, offset);
    if (written < 0) return errno;
    return (size_t)written == n ? 0 : ENOSPC;
}

static uint32_t read_true_peaks_since(int fd)
{
    uint32_t since;
    return read_at(fd, &since, sizeof(since), TRUE_PEAKS_OFFSET) ? le32toh(since) : 0;
}

static int ensure_header(int fd, struct str key, uint32_t true_peaks_since)
{
    assert(key.n <= USAGE_KEY_BYTES);
    char found[HEADER_BYTES], wanted[HEADER_BYTES] = MAGIC;
    memcpy(wanted + strlen(MAGIC), key.p, key.n);
    memcpy(wanted + TRUE_PEAKS_OFFSET, &(uint32_t){ htole32(true_peaks_since) }, sizeof(uint32_t));
    if (read_at(fd, found, sizeof(found), 0) && memcmp(found, wanted, sizeof(found)) == 0) return 0;
    return write_at(fd, wanted, sizeof(wanted), 0);
}

int usage_file_add(const char *directory, struct str key, int64_t interval, const struct usage_row *row)
{
    char path[PATH_MAX];
    int fd = open(path_of(directory, key, path), O_RDWR | O_CREAT | OPEN_FLAGS, 0640);
    if (fd < 0) return errno;

    /* A scheduler that restarts writes its interval twice. */
    struct stored_row stored;
    struct usage_row sum = { 0 };
    uint32_t true_peaks_since = read_true_peaks_since(fd);
    if (read_at(fd, &stored, sizeof(stored), slot_offset(interval)) && examine_slot(&stored, interval) == SLOT_VALID)
        sum = decode(&stored, true_peaks_since);
    usage_row_merge(&sum, row);
    stored = encode(interval, &sum);

    if (sum.is_sampled)
        true_peaks_since = 0;
    else if (sum.peak_ram_mb > 0 && !true_peaks_since)
        true_peaks_since = (uint32_t)interval;

    int error = ensure_header(fd, key, true_peaks_since);
    if (!error) error = write_at(fd, &stored, sizeof(stored), slot_offset(interval));
    (void)close(fd);
    return error;
}

void usage_file_delete(const char *directory, struct str key)
{
    char path[PATH_MAX];
    struct directories all;
    find_directories(directory, &all);
    for (int i = 0; i < all.n; i++) (void)unlink(path_of(all.v[i], key, path));
}

/* The file of a series in one of the directories. */
struct source {
    int fd;
    uint32_t true_peaks_since;
    struct stored_row rows[ROWS_PER_READ];
};

/* An operator may have copied the files of one scheduler to another. */
static bool is_copy(const struct source *sources, const struct source *s, uint32_t i)
{
    for (const struct source *earlier = sources; earlier < s; earlier++)
        if (memcmp(&earlier->rows[i], &s->rows[i], sizeof(s->rows[i])) == 0) return true;
    return false;
}

/* Two schedulers have a row for the interval in which one has followed the other. */
static void visit_interval(const struct source *sources, int n, uint32_t i, int64_t interval, usage_visitor *visit,
                           void *arg)
{
    struct usage_row sum = { 0 };
    bool has_row = false;
    for (const struct source *s = sources; s < sources + n; s++) {
        enum slot slot = examine_slot(&s->rows[i], interval);
        if (slot == SLOT_CORRUPT) visit(interval, NULL, arg);
        if (slot != SLOT_VALID || is_copy(sources, s, i)) continue;
        struct usage_row row = decode(&s->rows[i], s->true_peaks_since);
        usage_row_merge(&sum, &row);
        has_row = true;
    }
    if (has_row) visit(interval, &sum, arg);
}

void usage_file_read(const char *directory, struct str key, int64_t first, int64_t end, usage_visitor *visit, void *arg)
{
    assert(first >= 0 && end - first <= USAGE_INTERVALS);
    char path[PATH_MAX];
    struct directories all;
    struct source sources[MAX_DIRECTORIES];
    int n_sources = 0;
    find_directories(directory, &all);
    for (int i = 0; i < all.n; i++) {
        struct source *s = &sources[n_sources];
        s->fd = open(path_of(all.v[i], key, path), O_RDONLY | OPEN_FLAGS);
        if (s->fd < 0) continue;
        s->true_peaks_since = read_true_peaks_since(s->fd);
        n_sources++;
    }

    for (int64_t interval = first; n_sources && interval < end;) {
        uint32_t n = at_most(end - interval, at_most(USAGE_INTERVALS - interval % USAGE_INTERVALS, ROWS_PER_READ));

        /* What cannot be read counts as corrupt. */
        for (struct source *s = sources; s < sources + n_sources; s++)
            if (!read_at(s->fd, s->rows, n * sizeof(*s->rows), slot_offset(interval)))
                memset(s->rows, 1, sizeof(s->rows));
        for (uint32_t i = 0; i < n; i++, interval++) visit_interval(sources, n_sources, i, interval, visit, arg);
    }
    for (int i = 0; i < n_sources; i++) (void)close(sources[i].fd);
}

static struct str key_of(const char header[static HEADER_BYTES])
{
    const char *text = header + strlen(MAGIC);
    return (struct str){ text, (uint32_t)strnlen(text, USAGE_KEY_BYTES) };
}

/* Unset unless the header is whole, and belongs to a file of this name. */
static struct str key_in(const char header[static HEADER_BYTES], const char *name)
{
    struct str key = key_of(header);
    char expected[NAME_SIZE];
    write_name(key, expected);
    return strcmp(name, expected) == 0 ? key : (struct str){ 0 };
}

/* Files of other formats are left to the releases that know them. */
static bool has_our_format(const char *name)
{
    return strlen(name) == NAME_SIZE - 1 && strcmp(name + USAGE_NAME_DIGITS, SUFFIX) == 0;
}

static bool is_too_old(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && time(NULL) - st.st_mtime > (time_t)USAGE_INTERVALS * (USAGE_INTERVAL_MS / 1000);
}

static bool list_directory(const char *directory, bool is_mirror, bool (*visit)(struct str key, void *arg), void *arg)
{
    DIR *d = opendir(directory);
    if (!d) return true;

    bool goes_on = true;
    for (const struct dirent *e; goes_on && (e = readdir(d));) {
        int fd = has_our_format(e->d_name) ? openat(dirfd(d), e->d_name, O_RDONLY | OPEN_FLAGS) : -1;
        if (fd < 0) continue;

        char header[HEADER_BYTES];
        bool is_read = !(is_mirror && is_too_old(fd)) && read_at(fd, header, sizeof(header), 0);
        struct str key = is_read ? key_in(header, e->d_name) : (struct str){ 0 };
        (void)close(fd);
        if (key.p)
            goes_on = visit(key, arg);
        else
            (void)unlinkat(dirfd(d), e->d_name, 0);
    }
    (void)closedir(d);
    if (is_mirror) (void)rmdir(directory);
    return goes_on;
}

void usage_files_list(const char *directory, bool (*visit)(struct str key, void *arg), void *arg)
{
    struct directories all;
    find_directories(directory, &all);
    for (int i = 0; i < all.n && list_directory(all.v[i], i > 0, visit, arg); i++) continue;
}

/* ---------------- mirrors ---------------- */

enum { FILE_BYTES = HEADER_BYTES + USAGE_INTERVALS * sizeof(struct stored_row) };

bool usage_file_next(const char *directory, char name[static USAGE_NAME_DIGITS], struct buf *out)
{
    DIR *d = opendir(directory);
    if (!d) return false;

    char next[NAME_SIZE] = "";
    for (const struct dirent *e; (e = readdir(d));) {
        if (!has_our_format(e->d_name) || memcmp(e->d_name, name, USAGE_NAME_DIGITS) <= 0) continue;
        if (!*next || strcmp(e->d_name, next) < 0) memcpy(next, e->d_name, NAME_SIZE);
    }
    int fd = *next ? openat(dirfd(d), next, O_RDONLY | OPEN_FLAGS) : -1;
    (void)closedir(d);
    if (*next) memcpy(name, next, USAGE_NAME_DIGITS);
    if (fd < 0) return *next;

    ssize_t n = pread(fd, buf_reserve(out, FILE_BYTES), FILE_BYTES, 0);
    if (n > 0) buf_commit(out, (size_t)n);
    (void)close(fd);
    return true;
}

struct str usage_file_mirror(const char *directory, uint64_t replica, struct str file)
{
    if (file.n < HEADER_BYTES || file.n > FILE_BYTES || !str_has_prefix(file, MAGIC)) return (struct str){ 0 };
    struct str key = key_of(file.p);

    char mirror[PATH_MAX], path[PATH_MAX];
    (void)snprintf(mirror, sizeof(mirror), "%s/" MIRRORS, directory);
    (void)mkdir(mirror, 0750);
    (void)snprintf(mirror, sizeof(mirror), "%s/" MIRRORS "/%016" PRIx64, directory, replica);
    (void)mkdir(mirror, 0750);

    int fd = open(path_of(mirror, key, path), O_WRONLY | O_CREAT | OPEN_FLAGS, 0640);
    if (fd < 0) return (struct str){ 0 };
    int error = write_at(fd, file.p, file.n, 0);
    (void)close(fd);
    return error ? (struct str){ 0 } : key;
}
