#include "log/entry/decode.h"

#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "log/entry/entry.h"
#include "log/entry/state.h"

#include <assert.h>
#include <libdeflate.h>

/* Field numbers, by struct. */
enum { ENTRY_PLAIN_SNAPSHOT = 1, ENTRY_OPS = 2, ENTRY_NO_OP = 3, ENTRY_DEFLATED = 5, ENTRY_DEDUPLICATED = 6 };
enum { TRANSACTION_OPS = 1 };
enum { OP_SAVE_TASKS = 6 };
enum { SAVE_TASKS_TASKS = 1 };

static int undecodable(struct buf *why, int err)
{
    if (why->len == 0) buf_addf(why, "an entry cannot be decoded: %s", err_str(err));
    return ERR_CORRUPT;
}

/* ---- inflating ---- */

static int inflate_some(void *data, size_t n, size_t *ret_n, void *arg)
{
    struct entry_decoder *d = arg;
    d->z.next_out = data;
    d->z.avail_out = (uInt)n;
    while (d->z_status == Z_OK && d->z.avail_out) d->z_status = inflate(&d->z, Z_NO_FLUSH);
    *ret_n = n - d->z.avail_out;
    d->adler = libdeflate_adler32(d->adler, data, *ret_n);

    /* A stream ends with its checksum. */
    if (d->z_status == Z_STREAM_END && get_be32(d->z.next_in - sizeof(d->adler)) != d->adler)
        d->z_status = Z_DATA_ERROR;
    if (d->z_status == Z_OK || (d->z_status == Z_STREAM_END && d->z.avail_in == 0)) return 0;
    return ERR_CORRUPT;
}

static int start_inflating(struct entry_decoder *d, struct str deflated, struct buf *why)
{
    d->z.next_in = (Bytef *)(uintptr_t)deflated.p;
    d->z.avail_in = deflated.n;
    if (inflateInit(&d->z) != Z_OK) return entry_corrupt(why, "zlib cannot be initialized");
    /* zlib takes longer for the checksum of repeated configs than to inflate them, so inflate_some() checks it. */
    inflateValidate(&d->z, false);
    d->adler = libdeflate_adler32(0, NULL, 0);
    d->deflated = true;
    values_from(&d->values, inflate_some, d);
    return 0;
}

/* ---- the entry ---- */

static int set_kind(struct entry_decoder *d, unsigned type, uint16_t id, struct buf *why)
{
    d->deduplicated = id == ENTRY_DEDUPLICATED;
    if (type == TT_STRUCT && id == ENTRY_OPS)
        d->kind = ENTRY_TRANSACTION;
    else if (type == TT_STRUCT && (id == ENTRY_PLAIN_SNAPSHOT || id == ENTRY_DEDUPLICATED))
        d->kind = ENTRY_SNAPSHOT;
    else if (type == TT_BOOL && id == ENTRY_NO_OP)
        d->kind = ENTRY_NOOP;
    else
        return entry_corrupt(why, "an entry has an unknown type");
    return 0;
}

struct str entry_deflated_part(struct str entry)
{
    static const uint8_t head[] = { TT_STRING, 0, ENTRY_DEFLATED };
    const uint8_t *p = (const uint8_t *)entry.p;
    if (entry.n < 8 || memcmp(p, head, sizeof(head)) != 0) return (struct str){ 0 };
    uint32_t n = get_be32(p + 3);
    return n == entry.n - 8 && p[7 + n] == TT_STOP ? (struct str){ entry.p + 7, n } : (struct str){ 0 };
}

int entry_decoder_init(struct entry_decoder *d, struct str entry, struct buf *why)
{
    unsigned type;
    uint16_t id = 0;
    *d = (struct entry_decoder){ .z_status = Z_OK };
    values_from_memory(&d->values, entry.p, entry.n);
    struct str deflated = entry_deflated_part(entry);
    int err = deflated.p ? start_inflating(d, deflated, why) : 0;
    if (err) return err;
    err = values_field(&d->values, &type, &id);
    if (err) return d->z_status < 0 ? entry_corrupt(why, "a deflated entry is corrupt") : undecodable(why, err);
    return set_kind(d, type, id, why);
}

void entry_decoder_release(struct entry_decoder *d)
{
    if (d->deflated) inflateEnd(&d->z);
    values_release(&d->values);
}

static int failed(struct entry_decoder *d, int err, struct buf *why)
{
    if (err == ERR_CORRUPT && d->deflated) return entry_corrupt(why, "a deflated entry is corrupt");
    return undecodable(why, err);
}

/* Checks that nothing follows the entry's only field. */
static int end_entry(struct entry_decoder *d)
{
    unsigned type;
    uint16_t id;
    int err = values_field(&d->values, &type, &id);
    if (err) return err;
    return type == TT_STOP ? values_end(&d->values) : ERR_MALFORMED;
}

/* ---- transactions ---- */

/* Skips the rest of the operation. */
static int end_op(struct entry_decoder *d)
{
    unsigned type;
    uint16_t id;
    int err = values_field(&d->values, &type, &id);
    while (!err && type != TT_STOP) {
        err = values_skip(&d->values, type, NULL);
        if (!err) err = values_field(&d->values, &type, &id);
    }
    return err;
}

/* Finds the set of tasks in the struct. If there is none left, the operation ends. */
static int find_tasks(struct entry_decoder *d)
{
    unsigned type;
    uint16_t id;
    int err = values_field(&d->values, &type, &id);
    while (!err && type != TT_STOP) {
        if (type == TT_SET && id == SAVE_TASKS_TASKS) return values_list(&d->values, &d->tasks);
        err = values_skip(&d->values, type, NULL);
        if (!err) err = values_field(&d->values, &type, &id);
    }
    d->in_save_tasks = false;
    return err ? err : end_op(d);
}

static int read_tasks(struct entry_decoder *d, struct arena *a, const struct api_op **ret)
{
    uint32_t max = d->tasks < ENTRY_PART_TASKS ? d->tasks : ENTRY_PART_TASKS;
    struct api_op *op = ARENA_NEW(a, struct api_op);
    struct api_save_tasks *save = ARENA_NEW(a, struct api_save_tasks);
    struct api_scheduled_task *tasks = ARENA_ARRAY(a, struct api_scheduled_task, max);
    if (!op || !save || !tasks) return ERR_TOO_BIG;
    size_t used = a->used;
    uint32_t n = 0;
    struct known_configs known = { 0 };
    while (n < max && a->used - used < ENTRY_PART_BYTES) {
        void *task;
        int err = values_struct_sharing(&d->values, &api_scheduled_task_desc, &task, a, &known);
        if (err) return err;
        tasks[n++] = *(struct api_scheduled_task *)task;
    }
    d->tasks -= n;
    *save = (struct api_save_tasks){ .has_tasks = true, .n_tasks = n, .tasks = tasks };
    op->save_tasks = save;
    *ret = op;
    return 0;
}

/* Finds the list of operations, or the end of the entry. */
static int find_ops(struct entry_decoder *d, bool *ret_ended)
{
    unsigned type;
    uint16_t id;
    int err = values_field(&d->values, &type, &id);
    if (err) return err;
    *ret_ended = type == TT_STOP;
    if (type == TT_STOP) return end_entry(d);
    if (type == TT_LIST && id == TRANSACTION_OPS) return values_list(&d->values, &d->ops);
    return values_skip(&d->values, type, NULL);
}

static int begin_op(struct entry_decoder *d, struct arena *a, const struct api_op **ret)
{
    unsigned type;
    uint16_t id;
    void *op;
    d->ops--;
    if (values_next_is(&d->values, TT_STRUCT, OP_SAVE_TASKS)) {
        d->in_save_tasks = true;
        return values_field(&d->values, &type, &id);
    }
    int err = values_struct(&d->values, &api_op_desc, &op, a);
    if (!err) *ret = op;
    return err;
}

int entry_decoder_op(struct entry_decoder *d, struct arena *a, const struct api_op **ret, struct buf *why)
{
    int err = 0;
    bool ended = false;
    assert(d->kind == ENTRY_TRANSACTION);
    if (!a->max_bytes) a->max_bytes = LIMIT_STORED_VALUE_MEMORY;
    *ret = NULL;
    while (!*ret && !ended && !err) {
        if (d->tasks)
            err = read_tasks(d, a, ret);
        else if (d->in_save_tasks)
            err = find_tasks(d);
        else if (d->ops)
            err = begin_op(d, a, ret);
        else
            err = find_ops(d, &ended);
    }
    return err ? failed(d, err, why) : 0;
}

/* ---- snapshots ---- */

int entry_decoder_state(struct entry_decoder *d, struct store *s, struct buf *why)
{
    assert(d->kind == ENTRY_SNAPSHOT);
    int err = d->deduplicated ? state_read_deduplicated(&d->values, s, &d->timestamp_ms)
                              : state_read(&d->values, s, &d->timestamp_ms);
    if (!err) err = end_entry(d);
    if (err == ERR_INVALID) return entry_corrupt(why, "a snapshot is inconsistent");
    return err ? failed(d, err, why) : 0;
}
