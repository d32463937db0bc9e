#include "mesos/agent/transfer/writer.h"

#include "net/archive_sum.h"

#include "core/base/alloc.h"
#include "core/base/buf.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

enum { FLUSH_BYTES = 64 << 10 };

struct writer {
    struct archive *standard, *binary; /* by how they write names; neither buffers */
    struct buf pending;                /* a header stays here until more follows */
    struct archive_sum sum;            /* of all before that */
    int fd;
    bool has_begun, has_ended;
};

bool write_all(int fd, const uint8_t *bytes, size_t n)
{
    for (size_t at = 0; at < n;) {
        ssize_t written = write(fd, bytes + at, n - at);
        if (written < 0 && errno != EINTR) return false;
        if (written > 0) at += (size_t)written;
    }
    return true;
}

static bool pass_on(struct writer *w, const uint8_t *bytes, size_t n)
{
    archive_sum_add(&w->sum, bytes, n);
    return write_all(w->fd, bytes, n);
}

static bool add_bytes(struct writer *w, const void *bytes, size_t n)
{
    if (w->pending.len + n >= FLUSH_BYTES) {
        if (!pass_on(w, w->pending.data, w->pending.len)) return false;
        buf_reset(&w->pending);
    }
    if (n >= FLUSH_BYTES) return pass_on(w, bytes, n);

    buf_add(&w->pending, bytes, n);
    if (!w->has_begun) {
        assert(n == TAR_BLOCK_BYTES);
        archive_sum_mark_first(w->pending.data);
        w->has_begun = true;
    }
    return true;
}

static la_ssize_t on_bytes(struct archive *tar, void *writer, const void *bytes, size_t n)
{
    struct writer *w = writer;
    if (!w->has_ended && add_bytes(w, bytes, n)) return (la_ssize_t)n;
    archive_set_error(tar, errno, "Write error");
    return -1;
}

static struct archive *open_tar(struct writer *w, const char *options)
{
    struct archive *tar = archive_write_new();
    if (!tar || archive_write_set_format_pax(tar) || archive_write_set_options(tar, options) ||
        archive_write_set_bytes_per_block(tar, 0) || archive_write_open(tar, w, NULL, on_bytes, NULL))
        abort();
    return tar;
}

struct writer *writer_new(int fd)
{
    struct writer *w = xcalloc(1, sizeof(*w));
    w->fd = fd;
    w->standard = open_tar(w, "xattrheader=SCHILY");
    w->binary = open_tar(w, "xattrheader=SCHILY,hdrcharset=BINARY");
    return w;
}

static bool has_surrogate(const char *name)
{
    for (const uint8_t *p = (const uint8_t *)name; p && *p; p++)
        if (p[0] == 0xed && p[1] >= 0xa0) return true;
    return false;
}

struct archive *writer_for(struct writer *w, struct archive_entry *e)
{
    /* Write a name in CESU-8 as bytes. libarchive would turn it into UTF-8, which is another name. */
    if (has_surrogate(archive_entry_pathname(e)) || has_surrogate(archive_entry_symlink(e)) ||
        has_surrogate(archive_entry_hardlink(e)))
        return w->binary;
    return w->standard;
}

bool writer_finish(struct writer *w)
{
    assert(w->pending.len >= TAR_BLOCK_BYTES);
    size_t before = w->pending.len - TAR_BLOCK_BYTES;
    archive_sum_add(&w->sum, w->pending.data, before);
    archive_sum_mark_last(w->pending.data + before, &w->sum);

    static const uint8_t end[TAR_END_BYTES];
    buf_add(&w->pending, end, sizeof(end));
    return write_all(w->fd, w->pending.data, w->pending.len);
}

void writer_free(struct writer *w)
{
    if (!w) return;
    w->has_ended = true;
    archive_write_free(w->standard);
    archive_write_free(w->binary);
    buf_release(&w->pending);
    free(w);
}

bool read_more(int fd, struct buf *b)
{
    uint8_t piece[64 << 10];
    ssize_t n = TEMP_FAILURE_RETRY(read(fd, piece, sizeof(piece)));
    if (n > 0) buf_add(b, piece, (size_t)n);
    return n > 0;
}

void keep_last(struct buf *b, size_t n)
{
    if (b->len <= n) return;
    memmove(b->data, b->data + b->len - n, n);
    b->len = n;
}
