#include "log/disk/journal.h"

#include "core/base/buf.h"
#include "core/base/err.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE = 4096, MODE = 0640 };
#define MAGIC 0x4c4a5341u /* "ASJL" */

struct record {
    uint32_t magic;
    uint32_t crc; /* of the following fields and the data */
    uint64_t generation;
    uint32_t number; /* within the generation */
    uint32_t n;
};
static_assert(sizeof(struct record) == 24, "a disk format without holes");

struct journal {
    int fd;
    size_t bytes; /* size of the file */
    uint64_t generation;
    uint32_t number;
    size_t at, end; /* offsets: of the next record, of the end of the half */
    bool torn;      /* an incomplete record follows the last complete one */
    bool unreadable;
    struct journal_tail last;
    struct journal_tail awaited; /* what the replay has yet to reach; generation 0: nothing */
    struct buf out;
};

static size_t whole_pages(size_t n)
{
    return (n + PAGE - 1) / PAGE * PAGE;
}

static int io_error(void)
{
    return errno == ENOSPC || errno == EDQUOT ? ERR_NOSPACE : ERR_IO;
}

static int write_all(int fd, const uint8_t *data, size_t n, size_t at)
{
    while (n) {
        ssize_t done = pwrite(fd, data, n, (off_t)at);
        if (done < 0 && errno == EINTR) continue;
        if (done <= 0) return io_error();
        data += done;
        at += (size_t)done;
        n -= (size_t)done;
    }
    return 0;
}

int journal_create(const char *file)
{
    enum { PORTION = 1 << 20 };
    int fd = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, MODE);
    if (fd < 0) return io_error();
    uint8_t *zeros = xcalloc(1, PORTION);
    int err = 0;
    for (size_t at = 0; at < JOURNAL_BYTES && !err; at += PORTION) err = write_all(fd, zeros, PORTION, at);
    if (!err && fsync(fd) < 0) err = io_error();
    int saved = errno;
    free(zeros);
    close(fd);
    errno = saved;
    return err;
}

int journal_open(const char *file, bool read_only, struct journal **ret)
{
    struct stat st;
    int fd = open(file, (read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC);
    if (fd < 0) return ERR_IO;
    if (fstat(fd, &st) < 0 || (st.st_size != JOURNAL_BYTES && st.st_size != JOURNAL_BYTES_OLD)) {
        close(fd);
        return ERR_CORRUPT;
    }
    *ret = xcalloc(1, sizeof(**ret));
    (*ret)->fd = fd;
    (*ret)->bytes = (size_t)st.st_size;
    return 0;
}

void journal_close(struct journal *j)
{
    if (!j) return;
    close(j->fd);
    buf_release(&j->out);
    free(j);
}

bool journal_is_old(const struct journal *j)
{
    return j->bytes == JOURNAL_BYTES_OLD;
}

static size_t other_half(const struct journal *j)
{
    return j->end == JOURNAL_HALF ? JOURNAL_HALF : 0;
}

static void begin_at(struct journal *j, size_t at)
{
    j->at = at;
    j->end = at < JOURNAL_HALF ? JOURNAL_HALF : JOURNAL_BYTES;
}

uint64_t journal_generation(const struct journal *j)
{
    return j->generation;
}

void journal_next(struct journal *j, uint64_t generation)
{
    assert(generation > j->generation);
    j->generation = generation;
    begin_at(j, other_half(j));
    j->torn = false;
}

static uint32_t chain_of(const struct journal *j, uint64_t generation)
{
    return j->last.generation == generation ? j->last.chain : 0;
}

/* Moves past a record that has been replayed or appended. */
static void pass_record(struct journal *j, const struct record *r)
{
    uint32_t chain = chain_of(j, r->generation);
    j->last = (struct journal_tail){ r->generation, libdeflate_crc32(chain, &r->crc, sizeof(r->crc)), chain };
    j->at += whole_pages(sizeof(*r) + r->n);
    j->number++;
}

struct journal_tail journal_last(const struct journal *j)
{
    return j->last;
}

/* ---- reading ---- */

static uint32_t sum(const struct record *r, const void *data)
{
    const size_t skip = offsetof(struct record, generation);
    uint32_t crc = libdeflate_crc32(0, (const uint8_t *)r + skip, sizeof(*r) - skip);
    return libdeflate_crc32(crc, data, r->n);
}

/* Reads n bytes at `at`. False: the file is shorter, or cannot be read, which is noted. */
static bool read_at(struct journal *j, size_t at, void *out, size_t n)
{
    uint8_t *to = out;
    if (at > j->bytes || n > j->bytes - at || j->unreadable) return false;
    while (n) {
        ssize_t got = pread(j->fd, to, n, (off_t)at);
        if (got < 0 && errno == EINTR) continue;
        j->unreadable = got <= 0;
        if (j->unreadable) return false;
        to += got;
        at += (size_t)got;
        n -= (size_t)got;
    }
    return true;
}

/* Reads the record at `at`, its data into j->out. False: it is incomplete, or not later than `done`. */
static bool later_record_at(struct journal *j, size_t at, uint64_t done, struct record *ret)
{
    if (!read_at(j, at, ret, sizeof(*ret)) || ret->magic != MAGIC || ret->generation <= done) return false;
    if (ret->n > j->bytes - at - sizeof(*ret)) return false;
    buf_reset(&j->out);
    return read_at(j, at + sizeof(*ret), buf_reserve(&j->out, ret->n), ret->n) && ret->crc == sum(ret, j->out.data);
}

/* Whether the next record starts at `at`, complete or not. */
static bool begins_at(struct journal *j, size_t at, uint64_t generation)
{
    struct record r;
    return read_at(j, at, &r, sizeof(r)) && r.magic == MAGIC && r.generation == generation && r.number == j->number;
}

/* Its first record has any number, because generations continue to count. */
static void find_generation(struct journal *j)
{
    begin_at(j, 0);
    j->number = 0;
    for (size_t half = 0; half < JOURNAL_BYTES; half += JOURNAL_HALF) {
        struct record r;
        if (!read_at(j, half, &r, sizeof(r)) || r.magic != MAGIC || r.generation != j->generation) continue;
        begin_at(j, half);
        j->number = r.number;
        return;
    }
}

/* Passes the generation's records to fn and adds their number to *n. */
static int replay_generation(struct journal *j, size_t *n, int (*fn)(const void *data, size_t n, void *arg), void *arg)
{
    struct record r;
    while (begins_at(j, j->at, j->generation) && later_record_at(j, j->at, j->generation - 1, &r)) {
        int err = fn(j->out.data, r.n, arg);
        if (err) return err;
        pass_record(j, &r);
        if (r.generation == j->awaited.generation && j->last.chain == j->awaited.chain) j->awaited.generation = 0;
        ++*n;
    }
    j->torn = begins_at(j, j->at, j->generation);
    return 0;
}

/* Counts the intact records after `done`. The successor of the record at which the replay stopped counts even if it is
 * torn: its header proves that the broken record had been durable. */
static size_t count_later(struct journal *j, uint64_t done)
{
    size_t n = 0;
    for (size_t at = 0; at < j->bytes; at += PAGE) {
        struct record r = { 0 };
        bool intact = later_record_at(j, at, done, &r);
        n += intact || (at != j->at && r.magic == MAGIC && r.generation == j->generation && r.number == j->number + 1);
    }
    return n;
}

/* Whether the next record is at `at` with a corrupt header: its checksum matches the header that it should have. */
static bool has_corrupt_header(struct journal *j, size_t at, uint64_t generation, bool any_number)
{
    struct record r;
    if (!read_at(j, at, &r, sizeof(r)) || !r.n || r.n > JOURNAL_RECORD_MAX) return false;
    r.generation = generation;
    if (!any_number) r.number = j->number;
    buf_reset(&j->out);
    return read_at(j, at + sizeof(r), buf_reserve(&j->out, r.n), r.n) && r.crc == sum(&r, j->out.data);
}

/* A last record that is present but invalid is reported as torn, whether or not it was witnessed. */
static bool lacks_witnessed_record(const struct journal *j, uint64_t done)
{
    if (j->awaited.generation <= done) return false;
    return !j->torn || j->awaited.generation > j->generation + 1 ||
           chain_of(j, j->awaited.generation) != j->awaited.previous_chain;
}

int journal_replay(struct journal *j, uint64_t done, struct journal_tail witnessed,
                   int (*fn)(const void *data, size_t n, void *arg), void *arg)
{
    size_t n = 0;
    j->awaited = witnessed;
    j->generation = done + 1;
    find_generation(j);
    int err = replay_generation(j, &n, fn, arg);
    if (!err && n && !j->torn && begins_at(j, other_half(j), j->generation + 1)) {
        journal_next(j, j->generation + 1);
        err = replay_generation(j, &n, fn, arg);
    }
    if (err) return err;
    j->torn = j->torn || has_corrupt_header(j, j->at, j->generation, n == 0) ||
              has_corrupt_header(j, other_half(j), j->generation + (n > 0), n == 0);
    /* Each append waited for the one before, so nothing can follow an incomplete one. */
    bool complete = n == count_later(j, done);
    if (j->unreadable) return ERR_IO;
    return complete && !lacks_witnessed_record(j, done) ? 0 : ERR_CORRUPT;
}

int journal_each_done(struct journal *j, uint64_t done, int (*fn)(const void *data, size_t n, void *arg), void *arg)
{
    int err = 0;
    for (size_t half = 0; half < j->bytes && !err; half += JOURNAL_HALF) {
        struct record first, r;
        if (!later_record_at(j, half, 0, &first) || first.generation > done) continue;
        for (size_t at = half; !err && later_record_at(j, at, 0, &r) && r.generation == first.generation;
             at += whole_pages(sizeof(r) + r.n))
            err = fn(j->out.data, r.n, arg);
    }
    return j->unreadable ? ERR_IO : err;
}

bool journal_is_blank(const char *file)
{
    static const struct record zero;
    struct journal *j;
    struct record r;
    if (journal_open(file, true, &j)) return false;
    bool blank = true;
    for (size_t at = 0; at < j->bytes && blank; at += PAGE)
        blank = read_at(j, at, &r, sizeof(r)) && memcmp(&r, &zero, sizeof(r)) == 0;
    journal_close(j);
    return blank;
}

bool journal_is_torn(const struct journal *j)
{
    return j->torn;
}

/* ---- writing ---- */

int journal_append(struct journal *j, const void *data, size_t n)
{
    assert(n <= JOURNAL_RECORD_MAX);
    size_t bytes = whole_pages(sizeof(struct record) + n);
    if (j->at > j->end || bytes > j->end - j->at) return ERR_FULL;
    struct record r = { .magic = MAGIC, .generation = j->generation, .number = j->number, .n = (uint32_t)n };
    r.crc = sum(&r, data);
    buf_reset(&j->out);
    buf_add(&j->out, &r, sizeof(r));
    buf_add(&j->out, data, n);
    memset(buf_reserve(&j->out, bytes - j->out.len), 0, bytes - j->out.len);
    int err = write_all(j->fd, j->out.data, bytes, j->at);
    if (!err && fdatasync(j->fd) < 0) err = io_error();
    if (err) return err;
    pass_record(j, &r);
    return 0;
}
