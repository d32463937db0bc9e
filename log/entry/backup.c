#include "log/entry/backup.h"

#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/thrift/thrift.h"
#include "log/entry/state.h"
#include "log/entry/values.h"

#include <assert.h>

enum { PORTION = 64 << 10 };

enum { TASKS = 4 }; /* the field number in Snapshot */

/* ---------------- encoding ---------------- */

struct writer {
    struct buf bytes; /* not passed to put() yet */
    struct backup_seal seal;
    backup_put put;
    void *arg;
    int err;
};

static void flush(struct writer *w)
{
    backup_seal_feed(&w->seal, w->bytes.data, w->bytes.len);
    if (!w->err) w->err = w->put(w->bytes.data, w->bytes.len, w->arg);
    buf_reset(&w->bytes);
}

static void put_struct(struct writer *w, const struct tdesc *d, const void *obj)
{
    if (!w->err) w->err = tbinary_write(&w->bytes, d, obj);
    if (w->bytes.len >= PORTION) flush(w);
}

/* Writes fields without the stop byte at the end, so that more fields can follow. */
static void put_fields(struct writer *w, const struct api_snapshot *part)
{
    if (!w->err) w->err = tbinary_write(&w->bytes, &api_snapshot_desc, part);
    if (w->err) return;
    assert(w->bytes.len > 0);
    w->bytes.len--;
}

static void put_tasks(struct writer *w, const struct image *image)
{
    uint32_t n = image->n;
    uint8_t head[8] = { TT_SET, 0, TASKS, TT_STRUCT };
    put_be32(head + 4, n);
    buf_add(&w->bytes, head, sizeof(head));
    struct arena a = { 0 };
    for (uint32_t i = 0; i < n && !w->err; i++) {
        struct api_scheduled_task t = { 0 };
        task_to_stored(image->tasks[i], &t, &a);
        put_struct(w, &api_scheduled_task_desc, &t);
        arena_release(&a);
    }
}

int backup_encode(const struct image *image, int64_t rank, backup_put put, void *arg)
{
    struct writer w = { .put = put, .arg = arg };
    /* Fields are written in ascending order, so the tasks come in the middle of the others. */
    struct api_snapshot before = { 0 }, after = image->rest;
    THRIFT_SET(&before, timestamp, after.timestamp);
    before.has_host_attributes = true;
    before.n_host_attributes = after.n_host_attributes;
    before.host_attributes = after.host_attributes;
    after.has_timestamp = after.has_host_attributes = after.has_tasks = false;
    backup_head_add_rank(&w.bytes, rank);
    put_fields(&w, &before);
    put_tasks(&w, image);
    put_fields(&w, &after);
    flush(&w);
    backup_seal_add_tail(&w.seal, &w.bytes);
    flush(&w);
    buf_release(&w.bytes);
    return w.err;
}

/* ---------------- decoding ---------------- */

struct reader {
    struct backup_seal seal;
    backup_get get;
    void *arg;
};

static int get_and_feed(void *data, size_t n, size_t *ret_n, void *arg)
{
    struct reader *r = arg;
    int err = r->get(data, n, ret_n, r->arg);
    if (!err) backup_seal_feed(&r->seal, data, *ret_n);
    return err;
}

int backup_decode(backup_get get, void *arg, struct store *store, struct backup_head *ret)
{
    struct reader r = { .get = get, .arg = arg };
    struct values v;
    int64_t timestamp_ms = INT64_MIN;
    values_from(&v, get_and_feed, &r);
    int err = state_read(&v, store, &timestamp_ms);
    if (!err) err = values_end(&v);
    values_release(&v);
    if (err) return err;
    if (backup_seal_check(&r.seal) == BACKUP_SEAL_BROKEN) return ERR_CORRUPT;
    if (timestamp_ms == INT64_MIN) return ERR_MALFORMED;

    *ret = backup_head_parse(r.seal.head);
    ret->timestamp_ms = timestamp_ms; /* another writer may have put it anywhere */
    return 0;
}
