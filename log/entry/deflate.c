#include "log/entry/deflate.h"

#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/thrift/thrift.h"

#include <assert.h>
#include <isa-l/igzip_lib.h>
#include <libdeflate.h>
#include <stdlib.h>

enum { ENTRY_DEFLATED = 5, HEAD_BYTES = 7 };
/* Tasks are so alike that higher levels do not make them smaller. */
enum { LEVEL = 1 };
/* A piece that does not compress is stored, with 5 more bytes for each 64 KiB. */
enum { PIECE_BYTES = 256 << 10, PIECE_GROWTH_BYTES = 1024 };
/* The header of a zlib stream of this level. */
static const uint8_t zlib_head[2] = { 0x78, 0x01 };

/* ---- parts ---- */

void part_release(struct part *p)
{
    buf_release(&p->deflated);
    *p = (struct part){ 0 };
}

void part_append(struct part *p, const struct part *next)
{
    if (!p->plain_n) p->adler = adler32(0, NULL, 0);
    p->adler = adler32_combine(p->adler, next->adler, (z_off_t)next->plain_n);
    p->plain_n += next->plain_n;
    buf_add(&p->deflated, next->deflated.data, next->deflated.len);
}

void deflater_init(struct deflater *d)
{
    /* ISA-L 2.30 does not initialize hist_bits, the size of the window. */
    *d = (struct deflater){ .z = xcalloc(1, sizeof(*d->z)), .piece = xmalloc(PIECE_BYTES + PIECE_GROWTH_BYTES) };
}

void deflater_release(struct deflater *d)
{
    free(d->z);
    free(d->piece);
    *d = (struct deflater){ 0 };
}

/* A piece refers to no other one, and the full flush ends it at a byte boundary. */
static void deflate_piece(struct deflater *d, struct buf *out, uint8_t *data, size_t n, bool last)
{
    assert(n <= PIECE_BYTES);
    struct isal_zstream *z = d->z;
    isal_deflate_stateless_init(z);
    z->level = LEVEL;
    z->flush = last ? NO_FLUSH : FULL_FLUSH;
    z->end_of_stream = last;
    z->next_in = data;
    z->avail_in = (uint32_t)n;
    z->next_out = d->piece;
    z->avail_out = PIECE_BYTES + PIECE_GROWTH_BYTES;

    int rc = isal_deflate_stateless(z);
    assert(rc == COMP_OK);
    assert(z->avail_in == 0);
    buf_add(out, d->piece, z->total_out);
}

static void make_part(struct deflater *d, const struct buf *plain, struct part *p, bool last)
{
    size_t at = 0, n = plain->len;
    part_release(p);
    p->plain_n = n;
    p->adler = libdeflate_adler32(1, plain->data, n);
    for (; n - at > PIECE_BYTES; at += PIECE_BYTES)
        deflate_piece(d, &p->deflated, plain->data + at, PIECE_BYTES, false);
    deflate_piece(d, &p->deflated, plain->data + at, n - at, last);
}

void deflater_make(struct deflater *d, struct buf *plain, struct part *p, bool last)
{
    make_part(d, plain, p, last);
    buf_reset(plain);
}

/* ---- entries ---- */

void deflated_entry_begin(struct deflated_entry *e, struct buf *out)
{
    const uint8_t head[HEAD_BYTES] = { TT_STRING, 0, ENTRY_DEFLATED }; /* deflated_entry_end() sets the length */
    *e = (struct deflated_entry){ out, out->len, adler32(0, NULL, 0) };
    buf_add(out, head, sizeof(head));
    buf_add(out, zlib_head, sizeof(zlib_head));
}

void deflated_entry_add(struct deflated_entry *e, const struct part *p)
{
    buf_add(e->out, p->deflated.data, p->deflated.len);
    e->adler = adler32_combine(e->adler, p->adler, (z_off_t)p->plain_n);
}

int deflated_entry_end(struct deflated_entry *e)
{
    uint8_t sum[4];
    put_be32(sum, e->adler);
    buf_add(e->out, sum, sizeof(sum));
    size_t n = e->out->len - e->start - HEAD_BYTES;
    buf_addc(e->out, TT_STOP);
    if (e->out->len - e->start > LIMIT_LOG_ENTRY_BYTES) {
        e->out->len = e->start;
        return ERR_TOO_BIG;
    }
    put_be32(e->out->data + e->start + 3, n);
    return 0;
}

int deflated_entry_make(const struct buf *plain, struct buf *out)
{
    struct deflater d;
    struct part whole = { 0 };
    deflater_init(&d);
    make_part(&d, plain, &whole, true);
    deflater_release(&d);

    struct deflated_entry e;
    deflated_entry_begin(&e, out);
    deflated_entry_add(&e, &whole);
    part_release(&whole);
    return deflated_entry_end(&e);
}
