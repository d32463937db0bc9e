#include "log/entry/entry.h"

#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/store/config_references.h"
#include "core/thrift/thrift.h"

#include <assert.h>
#include <openssl/evp.h>

/* The field numbers of structs that are encoded by hand, so that they need not be built in memory. */
enum { ENTRY_TRANSACTION = 2, ENTRY_FRAME = 4 };
enum { TRANSACTION_OPS = 1, TRANSACTION_VERSION = 2, SCHEMA_VERSION = 1 };

static void md5(const void *data, size_t n, uint8_t out[16])
{
    unsigned len = 0;
    int ok = EVP_Digest(data, n, out, &len, EVP_md5(), NULL);
    assert(ok == 1);
    assert(len == 16);
}

void entry_put_field(struct buf *out, enum ttype type, uint16_t id)
{
    uint8_t head[3] = { (uint8_t)type, (uint8_t)(id >> 8), (uint8_t)id };
    buf_add(out, head, sizeof(head));
}

static void put_i32(struct buf *out, uint32_t v)
{
    put_be32(buf_reserve(out, 4), v);
    buf_commit(out, 4);
}

void entry_put_list(struct buf *out, uint16_t id, uint32_t n)
{
    entry_put_field(out, TT_LIST, id);
    buf_addc(out, TT_STRUCT);
    put_i32(out, n);
}

/* ---- frames ---- */

void entry_checksum_release(struct entry_checksum *sum)
{
    EVP_MD_CTX_free(sum->md5);
    *sum = (struct entry_checksum){ 0 };
}

bool entry_frames_step(struct entry_frames *f, struct entry_checksum *sum, const void *entry, size_t n, size_t max)
{
    assert(max > 0);
    if (n <= max) {
        *f = (struct entry_frames){ .entry = entry, .n = n, .max = max, .records = 1 };
        return true;
    }

    bool ok = sum->md5 || ((sum->md5 = EVP_MD_CTX_new()) && EVP_DigestInit_ex(sum->md5, EVP_md5(), NULL));
    size_t step = n - sum->at < ENTRY_CHECKSUM_STEP ? n - sum->at : ENTRY_CHECKSUM_STEP;
    ok = ok && EVP_DigestUpdate(sum->md5, (const uint8_t *)entry + sum->at, step);
    assert(ok);
    sum->at += step;
    if (sum->at < n) return false;

    *f = (struct entry_frames){ .entry = entry, .n = n, .max = max, .records = 1 + (n + max - 1) / max };
    ok = EVP_DigestFinal_ex(sum->md5, f->md5, NULL);
    assert(ok);
    entry_checksum_release(sum);
    return true;
}

void entry_frames_init(struct entry_frames *f, const void *entry, size_t n, size_t max)
{
    struct entry_checksum sum = { 0 };
    while (!entry_frames_step(f, &sum, entry, n, max)) continue;
}

void entry_frames_record(const struct entry_frames *f, size_t i, struct buf *out)
{
    assert(i < f->records);
    buf_reset(out);
    if (f->records == 1) {
        buf_add(out, f->entry, f->n);
        return;
    }
    struct api_frame_header header = { .has_chunk_count = true,
                                       .chunk_count = (int32_t)(f->records - 1),
                                       .checksum = { (const char *)f->md5, sizeof(f->md5) } };
    struct api_frame_chunk chunk = { 0 };
    struct api_frame frame = { .header = i ? NULL : &header, .chunk = i ? &chunk : NULL };
    if (i) {
        size_t at = (i - 1) * f->max, left = f->n - at;
        chunk.data = (struct str){ (const char *)f->entry + at, (uint32_t)(left < f->max ? left : f->max) };
    }
    int err = tbinary_write(out, &api_log_entry_desc, &(struct api_log_entry){ .frame = &frame });
    assert(!err);
}

/* ---- transactions ---- */

enum { COUNT_AT = 7 }; /* the offset of the number of ops: after two field headers and the element type */

void entry_transaction_begin(struct entry_transaction *t)
{
    buf_reset(&t->bytes);
    t->n_ops = 0;
    entry_put_field(&t->bytes, TT_STRUCT, ENTRY_TRANSACTION);
    entry_put_list(&t->bytes, TRANSACTION_OPS, 0);
    assert(t->bytes.len == COUNT_AT + sizeof(uint32_t));
}

void entry_transaction_rewind(struct entry_transaction *t, size_t n, uint32_t n_ops)
{
    assert(n <= t->bytes.len);
    assert(n_ops <= t->n_ops);
    t->bytes.len = n;
    t->n_ops = n_ops;
}

int entry_transaction_op(struct entry_transaction *t, const struct api_op *op)
{
    size_t n = t->bytes.len;
    int err = t->n_ops < LIMIT_CODEC_ELEMENTS ? op_write_for_log(&t->bytes, op) : ERR_TOO_BIG;
    if (err)
        t->bytes.len = n;
    else
        t->n_ops++;
    return err;
}

void entry_transaction_end(struct entry_transaction *t)
{
    put_be32(t->bytes.data + COUNT_AT, t->n_ops);
    entry_put_field(&t->bytes, TT_I32, TRANSACTION_VERSION);
    put_i32(&t->bytes, SCHEMA_VERSION);
    buf_addc(&t->bytes, TT_STOP);
    buf_addc(&t->bytes, TT_STOP);
}

/* ---- reading ---- */

int entry_corrupt(struct buf *why, const char *text)
{
    if (why) buf_adds(why, text);
    return ERR_CORRUPT;
}

static void drop_frame(struct entry_reader *r)
{
    if (r->wanted) r->bad_frames++;
    r->wanted = r->chunks = 0;
    buf_reset(&r->frame);
}

void entry_reader_end(struct entry_reader *r)
{
    drop_frame(r);
}

void entry_reader_release(struct entry_reader *r)
{
    buf_release(&r->frame);
}

/* ---- records ---- */

static int start_frame(struct entry_reader *r, const struct api_frame_header *h, struct buf *why)
{
    if (!h->has_chunk_count || h->chunk_count < 1 || h->checksum.n != sizeof(r->md5))
        return entry_corrupt(why, "a frame's header is corrupt");
    r->wanted = (uint32_t)h->chunk_count;
    r->chunks = 0;
    memcpy(r->md5, h->checksum.p, sizeof(r->md5));
    return 0;
}

static int finish_frame(struct entry_reader *r, struct str *ret, struct buf *why)
{
    uint8_t sum[16];
    md5(r->frame.data, r->frame.len, sum);
    if (memcmp(sum, r->md5, sizeof(sum)) != 0) return entry_corrupt(why, "a framed entry has a wrong checksum");
    r->wanted = r->chunks = 0;
    *ret = buf_view(&r->frame);
    return 0;
}

static int add_chunk(struct entry_reader *r, struct str data, struct str *ret, struct buf *why)
{
    size_t max = r->max_entry_bytes ? r->max_entry_bytes : LIMIT_LOG_ENTRY_BYTES;
    if (!r->wanted) { /* its header has been truncated or dropped */
        r->orphans++;
        return 0;
    }
    if (data.n > max || r->frame.len > max - data.n) return entry_corrupt(why, "a framed entry exceeds the size limit");
    buf_add(&r->frame, data.p, data.n);
    return ++r->chunks < r->wanted ? 0 : finish_frame(r, ret, why);
}

static int read_frame(struct entry_reader *r, struct str record, struct str *ret, struct buf *why)
{
    struct arena a = { 0 };
    struct api_log_entry e = { 0 };
    int err = tbinary_read(record.p, record.n, &api_log_entry_desc, &e, &a, NULL);
    if (err) {
        buf_addf(why, "a frame cannot be decoded: %s", err_str(err));
        err = ERR_CORRUPT;
    } else if (e.frame->chunk) {
        err = add_chunk(r, e.frame->chunk->data, ret, why);
    } else {
        drop_frame(r);
        err =
            e.frame->header ? start_frame(r, e.frame->header, why) : entry_corrupt(why, "a frame has an unknown type");
    }
    arena_release(&a);
    return err;
}

int entry_reader_record(struct entry_reader *r, const void *record, size_t n, struct str *ret, struct buf *why)
{
    static const uint8_t frame[] = { TT_STRUCT, 0, ENTRY_FRAME };
    struct str bytes = { record, (uint32_t)n };
    *ret = (struct str){ 0 };
    if (!r->wanted) buf_release(&r->frame); /* of the last entry */
    if (n >= sizeof(frame) && memcmp(record, frame, sizeof(frame)) == 0) return read_frame(r, bytes, ret, why);
    drop_frame(r);
    if (n == 0) return entry_corrupt(why, "an entry is empty");
    *ret = bytes;
    return 0;
}
