#include "log/disk/membership_file.h"

#include "core/base/err.h"
#include "log/disk/storage_internal.h"
#include "log/disk/witness.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { COPY_BYTES = 8192, COPIES = 2 };

struct copy {
    uint32_t crc; /* of the rest of the copy */
    uint32_t n;
    uint64_t sequence;
    uint32_t metadata_before, metadata_after; /* the file is written first, so a crash may leave either */
    uint8_t bytes[COPY_BYTES - 24];
};
static_assert(sizeof(struct copy) == COPY_BYTES, "a disk format without holes");

static uint32_t copy_crc(const struct copy *c)
{
    return libdeflate_crc32(0, &c->n, sizeof(*c) - sizeof(c->crc));
}

/* Older releases reorder the replicas that they have seen, which changes nothing. */
static uint32_t metadata_crc(const struct storage_metadata *m)
{
    uint64_t fields[] = { m->quorum, m->changes, m->id, 0 };
    for (unsigned i = 0; i < m->n_seen; i++) fields[3] += m->seen[i];
    return libdeflate_crc32(0, fields, sizeof(fields));
}

static int open_file(const char *directory, int flags)
{
    char name[PATH_BYTES + 32];
    (void)snprintf(name, sizeof(name), "%s/membership", directory);
    return open(name, flags | O_CLOEXEC, MODE_FILE);
}

/* Returns the index of the latest intact copy, or -1. */
static int read_latest_copy(int fd, struct copy *ret)
{
    int latest = -1;
    for (int i = 0; i < COPIES; i++) {
        struct copy c;
        if (pread(fd, &c, sizeof(c), (off_t)i * COPY_BYTES) != sizeof(c)) continue;
        if (c.crc != copy_crc(&c) || c.n > sizeof(c.bytes)) continue;
        if (latest >= 0 && c.sequence <= ret->sequence) continue;
        *ret = c;
        latest = i;
    }
    return latest;
}

/* Leaves *ret unchanged if there is no file. */
static int read_file(const char *directory, struct copy *ret)
{
    struct stat status;
    int fd = open_file(directory, O_RDONLY);
    if (fd < 0) return errno == ENOENT ? 0 : ERR_IO;
    bool intact = read_latest_copy(fd, ret) >= 0;
    bool was_complete = fstat(fd, &status) != 0 || status.st_size > COPY_BYTES;
    close(fd);
    return !intact && was_complete ? ERR_CORRUPT : 0; /* else a crash may have interrupted the first write */
}

/* c->sequence is 0 if there is no file. */
static enum membership_fit judge_fit(const struct copy *c, const struct storage_metadata *m, uint64_t witnessed)
{
    bool matches = !c->sequence || metadata_crc(m) == c->metadata_before || metadata_crc(m) == c->metadata_after;

    /* The witness shows that the file's own writer wrote last. */
    if (witnessed && (c->sequence < witnessed || !matches)) return MEMBERSHIP_CONTRADICTS;

    if (!matches) return MEMBERSHIP_OUTDATED;
    return MEMBERSHIP_FITS;
}

int membership_file_read(const char *directory, const struct storage_metadata *m, struct buf *out,
                         enum membership_fit *ret_fit)
{
    struct copy c = { 0 };
    int err = read_file(directory, &c);
    if (err) return err;

    if (c.n) buf_add(out, c.bytes, c.n);
    *ret_fit = judge_fit(&c, m, witness_read_membership(directory));
    return 0;
}

/* Returns an errno value. The latest intact copy is overwritten last. */
static int write_copies(int fd, struct copy *c)
{
    struct copy old;
    int latest = read_latest_copy(fd, &old);
    c->sequence = latest < 0 ? 1 : old.sequence + 1;
    c->crc = copy_crc(c);

    for (int i = 1; i <= COPIES; i++) {
        ssize_t n = pwrite(fd, c, sizeof(*c), (off_t)((latest + i) % COPIES) * COPY_BYTES);
        if (n != sizeof(*c)) return n < 0 ? errno : ENOSPC;
        if (fdatasync(fd) != 0) return errno;
    }
    return 0;
}

int membership_file_write(struct storage *s, const struct storage_batch *b)
{
    if (!b->metadata || !b->membership.n) return 0;
    struct copy c = { .n = b->membership.n,
                      .metadata_before = metadata_crc(&s->metadata),
                      .metadata_after = metadata_crc(b->metadata) };
    assert(c.n <= sizeof(c.bytes));
    bool first = !s->membership.len;
    bool same = s->membership.len == c.n && memcmp(s->membership.data, b->membership.p, c.n) == 0;
    if (same && c.metadata_before == c.metadata_after) return 0;

    memcpy(c.bytes, b->membership.p, c.n);
    int fd = open_file(s->path, O_RDWR | O_CREAT);
    int rc = fd < 0 ? errno : write_copies(fd, &c);
    if (fd >= 0) close(fd);
    if (!rc && first && storage_sync_directory(s->path) != 0) rc = errno;
    if (rc) return storage_failed(s, "writing the file membership", rc);

    witness_update_membership(s, c.sequence);
    buf_set(&s->membership, b->membership);
    return 0;
}
