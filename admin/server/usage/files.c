#include "admin/server/usage/files.h"

#include "core/status/problems.h"

#include <assert.h>
#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <limits.h>
#include <math.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <unistd.h>

#define MAGIC "aurora-usage 1\n"
#define SUFFIX ".v1"
enum { HEADER_BYTES = 1024, NAME_DIGITS = 32, NAME_SIZE = NAME_DIGITS + sizeof(SUFFIX), ROWS_PER_READ = 512 };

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
static_assert(sizeof(MAGIC) + USAGE_KEY_BYTES <= HEADER_BYTES, "a NUL follows each key");

/* ---------------- rows ---------------- */

uint16_t usage_problem_code(uint32_t kind)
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
    struct stored_row r = {
        .interval = htole32((uint32_t)interval),
        .cpus = store_real(row->cpu_samples, row->cpu_sum / (double)row->cpu_samples),
        .peak_cpus = store_real(row->cpu_samples, row->peak_cpus),
        .ram_mb = store_real(row->has_ram, row->ram_mb),
        .peak_ram_mb = store_real(row->has_ram, row->peak_ram_mb),
        .ram_limit_mb = htole32(at_most(row->ram_limit_mb, UINT32_MAX)),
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
static struct usage_row decode(const struct stored_row *r)
{
    struct usage_row row = { .ram_limit_mb = le32toh(r->ram_limit_mb),
                             .instances = le16toh(r->instances),
                             .requests = le32toh(r->requests),
                             .errors = le32toh(r->errors),
                             .restarts = r->restarts,
                             .memory_kills = r->memory_kills,
                             .releases = r->releases,
                             .dumps = r->dumps };
    row.cpu_samples = load_real(r->cpus, &row.cpu_sum) && load_real(r->peak_cpus, &row.peak_cpus);
    row.has_ram = load_real(r->ram_mb, &row.ram_mb) && load_real(r->peak_ram_mb, &row.peak_ram_mb);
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

/* A key may be too long for a name, and a host may have any character. */
static void write_name(struct str key, char name[static NAME_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)key.p, key.n, digest);
    for (size_t i = 0; i < NAME_DIGITS / 2; i++) (void)snprintf(name + 2 * i, 3, "%02x", digest[i]);
    memcpy(name + NAME_DIGITS, SUFFIX, sizeof(SUFFIX));
}

static const char *path_of(const char *directory, struct str key, char path[static PATH_MAX])
{
    char name[NAME_SIZE];
    write_name(key, name);
    (void)snprintf(path, PATH_MAX, "%s/%s", directory, name);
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

static int ensure_header(int fd, struct str key)
{
    assert(key.n <= USAGE_KEY_BYTES);
    char found[HEADER_BYTES], wanted[HEADER_BYTES] = MAGIC;
    memcpy(wanted + strlen(MAGIC), key.p, key.n);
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
    if (read_at(fd, &stored, sizeof(stored), slot_offset(interval)) && examine_slot(&stored, interval) == SLOT_VALID)
        sum = decode(&stored);
    usage_row_merge(&sum, row);
    stored = encode(interval, &sum);

    int error = ensure_header(fd, key);
    if (!error) error = write_at(fd, &stored, sizeof(stored), slot_offset(interval));
    (void)close(fd);
    return error;
}

void usage_file_delete(const char *directory, struct str key)
{
    char path[PATH_MAX];
    (void)unlink(path_of(directory, key, path));
}

void usage_file_read(const char *directory, struct str key, int64_t first, int64_t end, usage_visitor *visit, void *arg)
{
    assert(first >= 0 && end - first <= USAGE_INTERVALS);
    char path[PATH_MAX];
    int fd = open(path_of(directory, key, path), O_RDONLY | OPEN_FLAGS);
    if (fd < 0) return;

    struct stored_row stored[ROWS_PER_READ];
    for (int64_t interval = first; interval < end;) {
        uint32_t n = at_most(end - interval, at_most(USAGE_INTERVALS - interval % USAGE_INTERVALS, ROWS_PER_READ));
        bool is_read = read_at(fd, stored, n * sizeof(*stored), slot_offset(interval));
        for (uint32_t i = 0; i < n; i++, interval++) {
            enum slot slot = is_read ? examine_slot(&stored[i], interval) : SLOT_CORRUPT;
            if (slot == SLOT_CORRUPT) visit(interval, NULL, arg);
            if (slot != SLOT_VALID) continue;
            struct usage_row row = decode(&stored[i]);
            visit(interval, &row, arg);
        }
    }
    (void)close(fd);
}

/* Unset unless the header is whole, and belongs to a file of this name. */
static struct str key_in(const char header[static HEADER_BYTES], const char *name)
{
    const char *text = header + strlen(MAGIC);
    struct str key = { text, (uint32_t)strnlen(text, USAGE_KEY_BYTES) };
    char expected[NAME_SIZE];
    write_name(key, expected);
    return strcmp(name, expected) == 0 ? key : (struct str){ 0 };
}

void usage_files_list(const char *directory, bool (*visit)(struct str key, void *arg), void *arg)
{
    DIR *d = opendir(directory);
    if (!d) return;

    bool goes_on = true;
    for (const struct dirent *e; goes_on && (e = readdir(d));) {
        /* Files of other formats are left to the releases that know them. */
        if (strlen(e->d_name) != NAME_SIZE - 1 || strcmp(e->d_name + NAME_DIGITS, SUFFIX) != 0) continue;
        int fd = openat(dirfd(d), e->d_name, O_RDONLY | OPEN_FLAGS);
        if (fd < 0) continue;

        char header[HEADER_BYTES];
        struct str key = read_at(fd, header, sizeof(header), 0) ? key_in(header, e->d_name) : (struct str){ 0 };
        (void)close(fd);
        if (key.p)
            goes_on = visit(key, arg);
        else
            (void)unlinkat(dirfd(d), e->d_name, 0);
    }
    (void)closedir(d);
}
