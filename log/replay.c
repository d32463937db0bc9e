#include "log/replay.h"

#include "core/base/buf.h"
#include "core/base/err.h"
#include "core/base/logline.h"
#include "log/entry/decode.h"
#include "log/entry/entry.h"

#include <assert.h>
#include <stdlib.h>

struct record {
    uint64_t position;
    size_t at, n; /* in the batch's bytes */
};

/* An operation or a snapshot to be applied. */
struct item {
    uint64_t position;
    const struct api_op *op; /* in the batch's arena; NULL for a snapshot */
    struct store *state;     /* the state of a snapshot; else NULL */
};

struct batch {
    uv_work_t work;
    struct replay *replay; /* NULL if it was closed while a pool thread used the batch */
    struct buf bytes;
    struct record *records;
    uint32_t n_records, cap_records;

    /* Decoding. */
    struct entry_reader reader; /* the replay's own; returned after the batch has been applied */
    struct log_tail tail;       /* the replay's, brought up to date while decoding */
    uint32_t at;                /* the next record */
    bool decoding;              /* in the middle of an entry */
    size_t entry_bytes;         /* its size as stored */
    struct entry_decoder decoder;

    /* The part that has been decoded and is being applied. */
    struct item *items;
    uint32_t n_items, cap_items;
    struct arena arena;

    uint32_t n_entries; /* so far */
    int err;
    struct buf why;
};

struct replay {
    struct replay_config c;
    struct batch *gathered, *running; /* NULL: none */
    bool applying;
    uint32_t item;     /* the next one to apply */
    uint64_t position; /* of the last one */
    struct entry_reader reader;
    struct log_tail tail;
    uint64_t bad_frames, deflated; /* already added to the stats */
    uv_idle_t slice;
    struct stat *bytes, *entries, *deflated_stat, *bad_stat;
};

/* ---- batches ---- */

static struct batch *batch_new(struct replay *r)
{
    struct batch *b = xcalloc(1, sizeof(*b));
    b->work.data = b;
    b->replay = r;
    return b;
}

/* Frees the decoded part, applied or not. */
static void drop_part(struct batch *b)
{
    for (uint32_t i = 0; i < b->n_items; i++) store_free(b->items[i].state);
    b->n_items = 0;
    arena_release(&b->arena);
}

static void batch_free(struct batch *b)
{
    if (!b) return;
    drop_part(b);
    if (b->decoding) entry_decoder_release(&b->decoder);
    entry_reader_release(&b->reader);
    buf_release(&b->bytes);
    buf_release(&b->why);
    free(b->records);
    free(b->items);
    free(b);
}

void replay_add(struct replay *r, uint64_t position, const void *record, size_t n)
{
    if (!r->gathered) r->gathered = batch_new(r);
    struct batch *b = r->gathered;
    ARRAY_GROW(b->records, b->n_records + 1, b->cap_records);
    b->records[b->n_records++] = (struct record){ position, b->bytes.len, n };
    buf_add(&b->bytes, record, n);
    if (r->bytes) stat_add(r->bytes, (int64_t)n);
}

size_t replay_gathered(const struct replay *r)
{
    return r->gathered ? r->gathered->bytes.len + 1 : 0;
}

bool replay_busy(const struct replay *r)
{
    return r->running;
}

/* ---- in the pool ---- */

static void add_item(struct batch *b, const struct api_op *op, struct store *state)
{
    ARRAY_GROW(b->items, b->n_items + 1, b->cap_items);
    b->items[b->n_items++] = (struct item){ b->records[b->at - 1].position, op, state };
}

static int begin_entry(struct batch *b, struct str entry)
{
    b->decoding = true;
    b->entry_bytes = entry.n;
    int err = entry_decoder_init(&b->decoder, entry, &b->why);
    if (!err) b->reader.deflated += b->decoder.deflated;
    return err;
}

static void end_entry(struct batch *b)
{
    if (b->decoder.kind == ENTRY_TRANSACTION)
        b->tail.saved_bytes += log_tail_saved_bytes(b->decoder.z.total_out, b->entry_bytes);
    entry_decoder_release(&b->decoder);
    b->decoding = false;
    b->n_entries++;
}

static int next_record(struct batch *b)
{
    const struct record *r = &b->records[b->at++];
    b->tail.bytes += r->n + LOG_TAIL_RECORD_BYTES;
    struct str entry;
    int err = entry_reader_record(&b->reader, b->bytes.data + r->at, r->n, &entry, &b->why);
    return err || !entry.p ? err : begin_entry(b, entry);
}

static int build_state(struct batch *b)
{
    struct store *s = store_new();
    int err = entry_decoder_state(&b->decoder, s, &b->why);
    b->tail = (struct log_tail){ .snapshot_ms = b->decoder.timestamp_ms };
    if (err)
        store_free(s);
    else
        add_item(b, NULL, s);
    return err;
}

/* Decodes the next piece of the current entry. */
static int decode_more(struct batch *b)
{
    const struct api_op *op = NULL;
    int err = 0;
    if (b->decoder.kind == ENTRY_TRANSACTION) err = entry_decoder_op(&b->decoder, &b->arena, &op, &b->why);
    if (b->decoder.kind == ENTRY_SNAPSHOT) err = build_state(b);
    if (err) return err;
    if (op)
        add_item(b, op, NULL);
    else
        end_entry(b);
    return 0;
}

static bool decoded_all(const struct batch *b)
{
    return b->err || (b->at == b->n_records && !b->decoding);
}

/* Decodes the next part. After an error, the records before the damaged one are still applied. */
static void decode_part(uv_work_t *w)
{
    struct batch *b = w->data;
    drop_part(b);
    while (!decoded_all(b) && b->arena.used < REPLAY_PART_BYTES) b->err = b->decoding ? decode_more(b) : next_record(b);
    if (b->err) buf_addf(&b->why, ", at position %llu", (unsigned long long)b->records[b->at - 1].position);
}

struct disposal {
    uv_work_t work;
    struct store *store;
};

static void dispose_in_pool(uv_work_t *w)
{
    store_free(((struct disposal *)w->data)->store);
}

static void after_disposal(uv_work_t *w, int status)
{
    (void)status;
    free(w->data);
}

/* Frees the store in the thread pool, unless an image shows it: only the loop may release the references they share. */
static void dispose(struct replay *r, struct store *s)
{
    if (store_is_shown(s)) {
        store_free(s);
        return;
    }
    struct disposal *d = xcalloc(1, sizeof(*d));
    d->work.data = d;
    d->store = s;
    int rc = uv_queue_work(r->c.loop, &d->work, dispose_in_pool, after_disposal);
    assert(rc == 0);
}

/* ---- on the loop ---- */

static void count_frames(struct replay *r)
{
    if (r->bad_stat) stat_add(r->bad_stat, (int64_t)(r->reader.bad_frames - r->bad_frames));
    if (r->deflated_stat) stat_add(r->deflated_stat, (int64_t)(r->reader.deflated - r->deflated));
    r->bad_frames = r->reader.bad_frames;
    r->deflated = r->reader.deflated;
}

static void decode(struct batch *b);

static void finish(struct replay *r, int err)
{
    struct batch *b = r->running;
    r->running = NULL;
    r->tail = b->tail;
    r->reader = b->reader;
    b->reader = (struct entry_reader){ 0 };
    count_frames(r);
    if (r->entries) stat_add(r->entries, b->n_entries);
    r->c.on_applied(err, buf_cstr(&b->why), r->c.arg);
    batch_free(b);
}

static int apply_item(struct replay *r, struct item *i)
{
    r->position = i->position;
    if (i->state) {
        struct store *state = i->state;
        i->state = NULL;
        dispose(r, r->c.on_snapshot(state, r->c.arg));
        return 0;
    }
    int err = r->c.on_op(i->op, r->c.arg);
    if (err)
        buf_addf(&r->running->why, "an operation cannot be applied: %s, at position %llu", err_str(err),
                 (unsigned long long)i->position);
    return err;
}

static void apply_slice(struct replay *r)
{
    struct batch *b = r->running;
    uint64_t until = uv_hrtime() + REPLAY_SLICE_NS;
    int err = 0;
    while (!err && r->item < b->n_items && uv_hrtime() < until) err = apply_item(r, &b->items[r->item++]);
    if (!err && r->item < b->n_items) return;
    r->applying = false;
    uv_idle_stop(&r->slice);
    if (err || decoded_all(b))
        finish(r, err ? err : b->err);
    else
        decode(b);
}

static void on_slice(uv_idle_t *h)
{
    apply_slice(h->data);
}

static void after_decode(uv_work_t *w, int status)
{
    struct batch *b = w->data;
    struct replay *r = b->replay;
    assert(status == 0);
    if (!r) {
        batch_free(b);
        return;
    }
    r->applying = true;
    r->item = 0;
    uv_idle_start(&r->slice, on_slice);
    apply_slice(r);
}

static void decode(struct batch *b)
{
    int rc = uv_queue_work(b->replay->c.loop, &b->work, decode_part, after_decode);
    assert(rc == 0);
}

void replay_begin(struct replay *r)
{
    assert(!r->running);
    assert(r->gathered);
    struct batch *b = r->running = r->gathered;
    r->gathered = NULL;
    b->tail = r->tail;
    b->reader = r->reader;
    r->reader = (struct entry_reader){ 0 };
    decode(b);
}

uint64_t replay_position(const struct replay *r)
{
    return r->position;
}

struct log_tail replay_tail(const struct replay *r)
{
    return r->tail;
}

void replay_end(struct replay *r)
{
    assert(!r->running);
    entry_reader_end(&r->reader);
    count_frames(r);
    if (r->reader.bad_frames || r->reader.orphans)
        logline(LOG_WARN, "log-frames-dropped", "incomplete=%llu chunks_without_header=%llu",
                (unsigned long long)r->reader.bad_frames, (unsigned long long)r->reader.orphans);
}

struct replay *replay_new(const struct replay_config *c)
{
    struct replay *r = xcalloc(1, sizeof(*r));
    r->c = *c;
    uv_idle_init(c->loop, &r->slice);
    r->slice.data = r;
    if (!c->stats) return r;
    r->bytes = stats_int(c->stats, "scheduler_log_bytes_read");
    r->entries = stats_int(c->stats, "scheduler_log_entries_read");
    r->deflated_stat = stats_int(c->stats, "scheduler_log_deflated_entries_read");
    r->bad_stat = stats_int(c->stats, "scheduler_log_bad_frames_read");
    return r;
}

static void on_closed(uv_handle_t *h)
{
    free(h->data);
}

void replay_close(struct replay *r)
{
    batch_free(r->gathered);
    entry_reader_release(&r->reader);
    if (r->running && !r->applying)
        r->running->replay = NULL; /* a pool thread uses it; after_decode() frees it */
    else
        batch_free(r->running);
    uv_close((uv_handle_t *)&r->slice, on_closed);
}
