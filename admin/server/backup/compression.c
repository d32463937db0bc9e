#include "admin/server/backup/compression.h"

#include "core/base/alloc.h"
#include "core/base/err.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* Writer and reader each need the memory of the window, 32 MiB, for a file that is as large. */
enum { WINDOW_LOG = 25, PIECE_BYTES = 128 << 10 };

/* No Thrift struct begins like this. */
static const char magic[4] = { 0x28, (char)0xb5, 0x2f, (char)0xfd };

static int read_plain(struct backup_source *s, void *data, size_t n, size_t *ret_n)
{
    ssize_t got;
    do got = pread(s->fd, data, n, s->offset);
    while (got < 0 && errno == EINTR);
    if (got < 0) {
        s->number = errno;
        return ERR_IO;
    }
    s->offset += got;
    *ret_n = (size_t)got;
    return 0;
}

static int read_compressed(struct backup_source *s, void *data, size_t n, size_t *ret_n)
{
    ZSTD_outBuffer out = { .dst = data, .size = n };
    while (!out.pos) {
        if (s->input.pos == s->input.size) {
            s->input.pos = s->input.size = 0;
            int err = read_plain(s, (void *)s->input.src, PIECE_BYTES, &s->input.size);
            if (err) return err;
        }
        bool is_at_end = !s->input.size;
        if (is_at_end && !s->is_inside_frame) break;

        size_t missing = ZSTD_decompressStream(s->context, &out, &s->input);
        if (ZSTD_isError(missing) || (is_at_end && missing && !out.pos)) return ERR_CORRUPT;
        s->is_inside_frame = missing > 0;
    }
    *ret_n = out.pos;
    return 0;
}

int backup_source_read(void *data, size_t n, size_t *ret_n, void *source)
{
    struct backup_source *s = source;
    char first[sizeof(magic)];
    assert(n > 0);
    if (!s->offset && !s->context && pread(s->fd, first, sizeof(first), 0) == sizeof(first) &&
        memcmp(first, magic, sizeof(magic)) == 0) {
        s->context = ZSTD_createDCtx();
        if (!s->context) abort();
        s->input.src = xmalloc(PIECE_BYTES);
    }
    return s->context ? read_compressed(s, data, n, ret_n) : read_plain(s, data, n, ret_n);
}

void backup_source_release(struct backup_source *s)
{
    ZSTD_freeDCtx(s->context);
    free((void *)s->input.src);
}

int backup_compress(struct backup_source *s, backup_put put, void *arg)
{
    ZSTD_CCtx *context = ZSTD_createCCtx();
    if (!context) abort();
    ZSTD_CCtx_setParameter(context, ZSTD_c_enableLongDistanceMatching, 1);
    ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, WINDOW_LOG);
    ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1);

    char *plain = xmalloc(PIECE_BYTES), *packed = xmalloc(PIECE_BYTES);
    ZSTD_inBuffer in = { .src = plain };
    int err = 0;
    for (bool is_done = false; !is_done && !err;) {
        if (in.pos == in.size) {
            in.pos = 0;
            err = backup_source_read(plain, PIECE_BYTES, &in.size, s);
            if (err) break;
        }

        /* It fails only for lack of memory. */
        ZSTD_outBuffer out = { .dst = packed, .size = PIECE_BYTES };
        size_t left = ZSTD_compressStream2(context, &out, &in, in.size ? ZSTD_e_continue : ZSTD_e_end);
        if (ZSTD_isError(left)) abort();
        is_done = !in.size && !left;
        err = put(packed, out.pos, arg);
    }
    free(plain);
    free(packed);
    ZSTD_freeCCtx(context);
    return err;
}
