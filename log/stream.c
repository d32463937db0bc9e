#include "log/stream_internal.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/store/config_references.h"
#include "core/thrift/command_task.h"
#include "log/entry/large.h"
#include "log/entry/snapshot.h"

#include <assert.h>
#include <stdlib.h>

/* An upper bound for the bytes of a transaction besides its ops. */
#define TRANSACTION_OVERHEAD 32

/* Which kind of entry is the first to miss a quorum is chance, so all kinds fail with the same words. */
#define WRITE_FAILED "writing to the log failed"

/* A snapshot's last round comes after a round that encoded at most SNAPSHOT_FEW_TASKS tasks, or when only one of
 * SNAPSHOT_ROUNDS is left. */
#define SNAPSHOT_FEW_TASKS 5000
#define SNAPSHOT_ROUNDS 6

/* A large transaction that is being prepared. If the stream is closed while a pool thread uses it, after_packing()
 * frees it. */
struct large {
    uv_work_t work;
    struct stream *stream; /* NULL: closed */
    struct large_transaction t;
    size_t max_entry_bytes;
    bool in_pool, last, has_references;
    struct buf entry; /* the complete entry */
    struct entry_frames frames;
    int err;
};

/* A snapshot in progress. It is encoded in libuv's thread pool in rounds: the first one takes long, and each later one
 * encodes what has changed meanwhile. The snapshot contains the state of the last image, so only ops that are appended
 * after that image must wait. If the stream is closed during a round, after_encode() frees the snapshot. */
struct snapshot {
    uv_work_t work;
    struct stream *stream; /* NULL: closed */
    const struct store *store;
    struct image *images[SNAPSHOT_ROUNDS];
    unsigned rounds;
    struct snapshot_writer *writer; /* NULL after the last round */
    uint32_t tasks;                 /* encoded by the latest round */
    size_t max_entry_bytes, max_bytes;
    bool in_pool, last;
    struct buf entry;
    struct entry_frames frames;
    int err;
    uint64_t started_ns, hold_started_ns, encoding_ns;
    void (*cb)(int err, void *arg);
    void *arg;
};

static void kick(struct stream *s);
static void on_deflated(struct buf *deflated, void *arg);

static void add_stat(struct stat *st, int64_t n)
{
    if (st) stat_add(st, n);
}

static void add_elapsed(struct stat_timer *t, uint64_t since_ns)
{
    if (t) stat_timer_add(t, (int64_t)(uv_hrtime() - since_ns));
}

static void stats_init(struct stream *s)
{
    struct stats *st = s->c.stats;
    if (!st) return;
    s->st.bytes_written = stats_int(st, "scheduler_log_bytes_written");
    s->st.entries_written = stats_int(st, "scheduler_log_entries_written");
    s->st.snapshots = stats_int(st, "scheduler_log_snapshots");
    s->st.unsnapshotted = stats_int(st, "scheduler_log_un_snapshotted_transactions");
    s->st.queued = stats_int(st, "log_stream_queued_bytes");
    s->st.lag = stats_int(st, "log_follower_lag_positions");
    s->st.append = stats_timer(st, "log_manager_append", "nanos");
    s->st.deflate = stats_timer(st, "log_manager_deflate", "nanos");
    s->st.snapshot = stats_timer(st, "scheduler_log_snapshot", "nanos");
    s->st.persist = stats_timer(st, "scheduler_log_snapshot_persist", "nanos");
    s->st.hold = stats_timer(st, "log_snapshot_hold", "nanos");
    s->st.truncate = stats_timer(st, "scheduler_log_native_truncate_before", "nanos");
}

static void on_check(uv_check_t *h)
{
    struct stream *s = h->data;
    uv_check_stop(&s->check);
    uv_idle_stop(&s->idle);
    kick(s);
}

static void on_idle(uv_idle_t *h)
{
    (void)h;
}

void stream_kick_later(struct stream *s)
{
    if (s->closing || uv_is_active((uv_handle_t *)&s->check)) return;
    uv_check_start(&s->check, on_check);
    uv_idle_start(&s->idle, on_idle);
}

int stream_new(const struct stream_config *c, struct stream **ret)
{
    assert(c->max_entry_bytes > TRANSACTION_OVERHEAD);
    if (c->max_entry_bytes > LIMIT_LOG_RECORD_BYTES) return ERR_INVALID;
    struct stream *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    if (!s->c.max_queued_bytes) s->c.max_queued_bytes = LIMIT_LOG_QUEUE_BYTES;
    if (!s->c.max_snapshot_bytes) s->c.max_snapshot_bytes = LIMIT_LOG_ENTRY_BYTES;
    uv_check_init(c->loop, &s->check);
    uv_idle_init(c->loop, &s->idle);
    uv_timer_init(c->loop, &s->follow);
    s->check.data = s->idle.data = s->follow.data = s;
    s->deflation = deflation_new(c->loop, on_deflated, s);
    stats_init(s);
    stream_replay_init(s);
    *ret = s;
    return 0;
}

/* ---- requests to the log ---- */

struct call *stream_call_in(struct stream *s, struct call **slot, void (*cb)(struct log_req *r, int err))
{
    assert(!*slot);
    struct call *c = xcalloc(1, sizeof(*c));
    c->req.data = c;
    c->req.cb = cb;
    c->stream = s;
    *slot = c;
    return c;
}

static struct call *call_new(struct stream *s, void (*cb)(struct log_req *r, int err))
{
    return stream_call_in(s, &s->call, cb);
}

struct stream *stream_call_end(struct log_req *r, uint64_t *ret_position)
{
    struct call *c = r->data;
    struct stream *s = c->stream;
    if (s && s->call == c) s->call = NULL;
    if (s && s->read == c) s->read = NULL;
    if (ret_position) *ret_position = r->position;
    buf_release(&c->record);
    free(c);
    return s;
}

/* Makes the callbacks of pending requests do nothing. After a failure and during closing, the entry that they would
 * continue with has been dropped. */
static void abandon_calls(struct stream *s)
{
    if (s->call) s->call->stream = NULL;
    if (s->read) s->read->stream = NULL;
    s->call = s->read = NULL;
}

/* ---- the queue ---- */

static void count_queued(struct stream *s, size_t before, size_t after)
{
    s->queued += after - before;
    if (s->st.queued) stat_set(s->st.queued, (int64_t)s->queued);
}

static struct pending *push(struct stream *s, enum kind kind)
{
    struct pending *p = xcalloc(1, sizeof(*p));
    p->kind = kind;
    p->last = s->index;
    if (s->tail)
        s->tail->next = p;
    else
        s->head = p;
    s->tail = p;
    return p;
}

static void pop(struct stream *s)
{
    struct pending *p = s->head;
    s->head = p->next;
    if (!s->head) s->tail = NULL;
    count_queued(s, p->t.bytes.len, 0);
    deflation_release_entry(s->deflation, &p->t.bytes);
    free(p);
}

static void snapshot_free(struct snapshot *n)
{
    snapshot_writer_free(n->writer);
    for (unsigned i = 0; i < n->rounds; i++) image_unref(n->images[i]);
    buf_release(&n->entry);
    free(n);
}

/* Cancels the snapshot. If a pool thread uses it, after_encode() frees it. */
static void snapshot_drop(struct stream *s, int err)
{
    struct snapshot *n = s->snapshot;
    s->snapshot = NULL;
    n->cb(err, n->arg);
    if (n->in_pool)
        n->stream = NULL;
    else
        snapshot_free(n);
}

static void large_free(struct large *l)
{
    large_transaction_release(&l->t);
    buf_release(&l->entry);
    free(l);
}

static void large_drop(struct stream *s)
{
    struct large *l = s->large;
    s->large = NULL;
    if (l->in_pool)
        l->stream = NULL;
    else
        large_free(l);
}

static void drop_queue(struct stream *s, int err)
{
    while (s->head) pop(s);
    entry_checksum_release(&s->checksum);
    if (s->large) large_drop(s);
    if (s->snapshot) snapshot_drop(s, err);
}

void stream_fail(struct stream *s, int err, const char *what)
{
    if (s->failed || s->closing) return;
    s->failed = true;
    struct buf why = { 0 };
    const char *detail = log_error(s->c.log);
    buf_addf(&why, "%s: %s%s%s", what, err_str(err), *detail ? ": " : "", detail);
    if (s->why.len) buf_addf(&why, ": %s", buf_cstr(&s->why));
    logline(LOG_ERROR, "log-failed", "why=\"%s\"", buf_cstr(&why));
    abandon_calls(s);
    drop_queue(s, err);
    s->c.on_failed(buf_cstr(&why), s->c.arg);
    buf_release(&why);
}

/* ---- writing ---- */

static void on_appended(struct log_req *r, int err);

static void append_record(struct stream *s)
{
    struct call *c = call_new(s, on_appended);
    entry_frames_record(&s->frames, s->record, &c->record);
    add_stat(s->st.bytes_written, (int64_t)c->record.len);
    s->unsnapshotted.bytes += c->record.len + LOG_TAIL_RECORD_BYTES;
    log_append(s->c.log, &c->req, c->record.data, c->record.len);
}

/* Completes the entry. */
static void seal(struct stream *s, struct pending *p)
{
    size_t before = p->t.bytes.len;
    entry_transaction_end(&p->t);
    p->sealed = true;
    s->expected_bytes = before < s->c.max_entry_bytes ? before : s->c.max_entry_bytes;
    p->may_deflate = p->t.bytes.len + p->omitted_bytes >= p->n_tasks * DEFLATION_MIN_TASK_BYTES;
    count_queued(s, before, p->t.bytes.len);
}

static void on_deflated(struct buf *deflated, void *arg)
{
    struct stream *s = arg;
    struct pending *p = s->head;
    stream_kick_later(s);
    if (!deflated) return;

    p->saved_bytes = log_tail_saved_bytes(p->t.bytes.len, deflated->len);
    count_queued(s, p->t.bytes.len, deflated->len);
    deflation_release_entry(s->deflation, &p->t.bytes);
    p->t.bytes = *deflated;
}

static bool waits_for_deflation(struct stream *s, struct pending *p)
{
    if (!p->may_deflate) return deflation_is_awaited(s->deflation);
    p->may_deflate = false;
    return deflation_start(s->deflation, &p->t.bytes);
}

static void on_reconfigured(struct log_req *r, int err)
{
    uint64_t position;
    struct stream *s = stream_call_end(r, &position);
    if (!s) return;
    s->written = position;
    if (err) {
        stream_fail(s, err, WRITE_FAILED);
        return;
    }
    void (*cb)(void *arg) = s->change.cb;
    s->change.cb = NULL;
    pop(s);
    stream_kick_later(s);
    cb(s->change.arg);
}

void stream_reconfigure(struct stream *s, const struct membership *next, void (*cb)(void *arg), void *arg)
{
    assert(s->ready);
    assert(!s->change.cb);
    if (s->failed || s->closing) return;
    s->change.next = *next;
    s->change.cb = cb;
    s->change.arg = arg;
    push(s, KIND_MEMBERSHIP);
    stream_kick_later(s);
}

static void kick(struct stream *s)
{
    if (!s->ready || s->failed || s->closing || s->call) return;
    if (s->outbid >= s->ballot) {
        stream_elect_again(s);
        return;
    }
    while (s->head && s->head->kind == KIND_DROPPED) pop(s);
    struct pending *p = s->head;
    if (!p) return;
    if (p->kind == KIND_MEMBERSHIP) {
        log_reconfigure(s->c.log, &call_new(s, on_reconfigured)->req, &s->change.next);
        return;
    }
    if (p->kind == KIND_SNAPSHOT && s->snapshot->in_pool) return; /* later entries must not overtake it */
    bool is_open = p->kind == KIND_TRANSACTION && !p->sealed;
    if (is_open && s->delayed && !p->next) return;
    if (is_open) seal(s, p);
    if (waits_for_deflation(s, p)) return;
    s->record = 0;
    s->entry_started_ns = uv_hrtime();
    if (p->kind == KIND_SNAPSHOT)
        s->frames = s->snapshot->frames;
    else if (p->frames.records)
        s->frames = p->frames;
    else if (!entry_frames_step(&s->frames, &s->checksum, p->t.bytes.data, p->t.bytes.len, s->c.max_entry_bytes)) {
        stream_kick_later(s);
        return;
    }
    append_record(s);
}

static void on_truncated(struct log_req *r, int err)
{
    uint64_t position;
    struct stream *s = stream_call_end(r, &position);
    if (!s) return;
    s->written = position;
    struct snapshot *n = s->snapshot;
    s->snapshot = NULL;
    pop(s);
    add_elapsed(s->st.truncate, s->entry_started_ns);
    add_elapsed(s->st.snapshot, n->started_ns);
    add_elapsed(s->st.hold, n->hold_started_ns);
    n->cb(err, n->arg);
    snapshot_free(n);
    if (s->closing) return;
    if (err)
        stream_fail(s, err, WRITE_FAILED);
    else
        stream_kick_later(s);
}

static void snapshot_written(struct stream *s)
{
    struct call *c = call_new(s, on_truncated);
    add_elapsed(s->st.persist, s->entry_started_ns);
    s->unsnapshotted = (struct log_tail){ .snapshot_ms = s->snapshot->images[0]->rest.timestamp };
    add_stat(s->st.snapshots, 1);
    if (s->st.unsnapshotted) stat_set(s->st.unsnapshotted, 0);
    s->entry_started_ns = uv_hrtime();
    log_truncate(s->c.log, &c->req, s->first_position);
}

static void transaction_written(struct stream *s)
{
    add_stat(s->st.unsnapshotted, 1);
    s->unsnapshotted.saved_bytes += s->head->saved_bytes;
    if (s->head->has_references) s->references_end = s->last_position + 1;
    if (s->on_growth) s->on_growth(s->growth_arg);
    pop(s);
    stream_kick_later(s);
}

static void entry_written(struct stream *s)
{
    struct pending *p = s->head;
    add_elapsed(s->st.append, s->entry_started_ns);
    add_stat(s->st.entries_written, 1);
    s->durable = p->last;
    if (p->kind == KIND_SNAPSHOT)
        snapshot_written(s);
    else
        transaction_written(s);
    s->c.on_durable(s->durable, s->c.arg);
}

static void on_appended(struct log_req *r, int err)
{
    uint64_t position;
    struct stream *s = stream_call_end(r, &position);
    if (!s) return;
    if (err) {
        stream_fail(s, err, WRITE_FAILED);
        return;
    }
    if (s->record == 0) s->first_position = position;
    s->last_position = s->written = position;
    if (++s->record < s->frames.records)
        append_record(s);
    else
        entry_written(s);
}

static bool exceeds_record(const struct stream *s, const struct pending *p)
{
    return p->t.bytes.len + TRANSACTION_OVERHEAD > s->c.max_entry_bytes;
}

/* Returns the entry that takes the next ops: the last one in the queue if it is neither sealed nor full, else a new
 * one. */
static struct pending *open_transaction(struct stream *s)
{
    struct pending *p = s->tail;
    if (p && p->kind == KIND_TRANSACTION && !p->sealed) {
        if (!exceeds_record(s, p)) return p;
        seal(s, p);
    }
    p = push(s, KIND_TRANSACTION);
    entry_transaction_begin(&p->t);
    (void)buf_reserve(&p->t.bytes, s->expected_bytes);
    count_queued(s, 0, p->t.bytes.len);
    return p;
}

/* A config that is referred to counts as if it were written, so that references never turn compression off. */
static void count_tasks(struct pending *p, const struct api_save_tasks *op)
{
    p->n_tasks += op->n_tasks;
    for (uint32_t i = 0; i < op->n_tasks; i++) {
        const struct api_assigned_task *t = op->tasks[i].assigned_task;
        if (t && t->config_of.p) p->omitted_bytes += executor_data_bytes(t->task->executor_config);
    }
}

/* Appends the group to p. If p would then exceed one record, the group gets an entry of its own. */
static int add_group(struct stream *s, struct pending *p, const struct api_op *ops, uint32_t n)
{
    size_t before = p->t.bytes.len;
    uint32_t n_before = p->t.n_ops;
    int err = 0;
    for (uint32_t i = 0; i < n && !err; i++) err = entry_transaction_op(&p->t, &ops[i]);
    bool too_much = err == ERR_TOO_BIG || exceeds_record(s, p);
    if (err || (too_much && n_before)) entry_transaction_rewind(&p->t, before, n_before);
    if (too_much && n_before) {
        seal(s, p);
        return add_group(s, open_transaction(s), ops, n);
    }
    count_queued(s, before, p->t.bytes.len);
    if (err) return err;

    p->last = s->index + 1;
    for (uint32_t i = 0; i < n; i++) {
        if (ops[i].save_tasks) count_tasks(p, ops[i].save_tasks);
        p->has_references |= op_has_references(&ops[i]);
    }
    return 0;
}

uint64_t stream_append(struct stream *s, const struct api_op *ops, uint32_t n)
{
    if (s->failed || s->closing) return STREAM_NEVER;
    if (!n) return s->index;
    int err = add_group(s, open_transaction(s), ops, n);
    if (!err && s->queued > s->c.max_queued_bytes) err = ERR_FULL;
    if (err) {
        stream_fail(s, err, "an operation cannot be logged");
        return STREAM_NEVER;
    }
    s->index++;
    stream_kick_later(s);
    return s->index;
}

void stream_delay(struct stream *s, bool delayed)
{
    s->delayed = delayed;
    if (!delayed) stream_kick_later(s);
}

/* ---- large transactions ---- */

static void pack_in_pool(uv_work_t *w)
{
    struct large *l = w->data;
    if (!l->err) l->err = large_transaction_pack(&l->t);
    if (l->err || !l->last) return;
    l->err = large_transaction_finish(&l->t, &l->entry);
    if (!l->err) entry_frames_init(&l->frames, l->entry.data, l->entry.len, l->max_entry_bytes);
}

static void after_packing(uv_work_t *w, int status)
{
    struct large *l = w->data;
    struct stream *s = l->stream;
    assert(status == 0);
    l->in_pool = false;
    if (!s) {
        large_free(l);
        return;
    }
    int err = l->err;
    if (err) large_drop(s);
    s->c.on_prepared(err, s->c.arg);
}

static struct large *large_new(struct stream *s)
{
    struct large *l = s->large = xcalloc(1, sizeof(*l));
    l->work.data = l;
    l->stream = s;
    l->max_entry_bytes = s->c.max_entry_bytes;
    large_transaction_init(&l->t);
    return l;
}

void stream_prepare(struct stream *s, const struct api_op *ops, uint32_t n, bool last)
{
    if (s->failed || s->closing) return;
    struct large *l = s->large ? s->large : large_new(s);
    assert(!l->in_pool);
    assert(!l->last);
    for (uint32_t i = 0; i < n && !l->err; i++) {
        l->err = large_transaction_add(&l->t, &ops[i]);
        l->has_references |= op_has_references(&ops[i]);
    }
    l->last = last;
    l->in_pool = true;
    int rc = uv_queue_work(s->c.loop, &l->work, pack_in_pool, after_packing);
    assert(rc == 0);
}

uint64_t stream_commit(struct stream *s)
{
    if (s->failed || s->closing) return STREAM_NEVER;
    struct large *l = s->large;
    assert(l);
    assert(l->last);
    assert(!l->in_pool);
    struct pending *p = push(s, KIND_TRANSACTION);
    p->sealed = true;
    p->has_references = l->has_references;
    p->t.bytes = l->entry;
    p->saved_bytes = log_tail_saved_bytes(l->t.ops.plain_n + ENTRY_TRANSACTION_FRAME, l->entry.len);
    p->frames = l->frames;
    p->last = ++s->index;
    l->entry = (struct buf){ 0 };
    large_drop(s);
    count_queued(s, 0, p->t.bytes.len);
    stream_kick_later(s);
    return s->index;
}

uint64_t stream_durable(const struct stream *s)
{
    return s->durable;
}

uint64_t stream_position(const struct stream *s)
{
    return s->ready ? s->last_position : replay_position(s->replay);
}

bool stream_has_references(const struct stream *s)
{
    return s->references_end > log_begin(s->c.log);
}

size_t stream_queued_bytes(const struct stream *s)
{
    return s->queued;
}

/* ---- snapshots ---- */

struct stream_growth stream_growth(const struct stream *s)
{
    return (struct stream_growth){ .bytes = s->unsnapshotted.bytes,
                                   .plain_bytes = s->unsnapshotted.bytes + s->unsnapshotted.saved_bytes,
                                   .snapshot_ms = s->unsnapshotted.snapshot_ms,
                                   .created_ms = log_created_ms(s->c.log),
                                   .capacity = log_capacity(s->c.log),
                                   .needs_snapshot = log_is_alone(s->c.log) && log_corrupt_records(s->c.log) };
}

void stream_watch_growth(struct stream *s, void (*cb)(void *arg), void *arg)
{
    s->on_growth = cb;
    s->growth_arg = arg;
}

static void encode_in_pool(uv_work_t *w)
{
    struct snapshot *n = w->data;
    uint64_t start = uv_hrtime();
    image_list(n->images[n->rounds - 1]);
    n->err = snapshot_encode(n->writer, n->images[n->rounds - 1], &n->tasks);
    if (!n->err && n->last) n->err = snapshot_finish(n->writer, &n->entry);
    if (!n->err && n->entry.len > n->max_bytes) n->err = ERR_TOO_BIG;
    if (!n->err && n->last) entry_frames_init(&n->frames, n->entry.data, n->entry.len, n->max_entry_bytes);
    if (n->last) {
        snapshot_writer_free(n->writer);
        n->writer = NULL;
    }
    n->encoding_ns += uv_hrtime() - start;
}

static void encode_round(struct stream *s);

/* The state is too large for a snapshot. The log has not failed: without a snapshot it is longer, but complete. */
static void give_up_snapshot(struct stream *s, int err)
{
    for (struct pending *p = s->head; p; p = p->next)
        if (p->kind == KIND_SNAPSHOT) p->kind = KIND_DROPPED;
    snapshot_drop(s, err);
    stream_kick_later(s);
}

static void after_encode(uv_work_t *w, int status)
{
    struct snapshot *n = w->data;
    struct stream *s = n->stream;
    assert(status == 0);
    n->in_pool = false;
    if (!s) {
        snapshot_free(n);
    } else if (n->err == ERR_TOO_BIG && n->store) {
        give_up_snapshot(s, n->err);
    } else if (n->err) {
        stream_fail(s, n->err, "the snapshot cannot be encoded");
    } else if (n->last) {
        if (s->st.deflate) stat_timer_add(s->st.deflate, (int64_t)n->encoding_ns);
        stream_kick_later(s);
    } else {
        encode_round(s);
    }
}

/* Gives the snapshot its place among the queued entries. The image taken now is the last one. */
static void enter_queue(struct stream *s)
{
    s->snapshot->last = true;
    s->snapshot->hold_started_ns = uv_hrtime();
    push(s, KIND_SNAPSHOT);
}

static void encode_image(struct stream *s, struct image *image)
{
    struct snapshot *n = s->snapshot;
    assert(n->rounds < SNAPSHOT_ROUNDS);
    n->images[n->rounds++] = image;
    n->in_pool = true;
    int rc = uv_queue_work(s->c.loop, &n->work, encode_in_pool, after_encode);
    assert(rc == 0);
}

static void encode_round(struct stream *s)
{
    struct snapshot *n = s->snapshot;
    if (n->tasks <= SNAPSHOT_FEW_TASKS || n->rounds == SNAPSHOT_ROUNDS - 1) enter_queue(s);
    /* A snapshot's timestamp is the time at which it was begun, so all images have that of the first one. */
    encode_image(s, image_open_all(n->store, n->rounds ? n->images[0]->rest.timestamp : s->c.now_ms(s->c.arg)));
}

static int begin_snapshot(struct stream *s, void (*cb)(int err, void *arg), void *arg)
{
    if (s->failed || s->closing) return ERR_CLOSED;
    if (s->snapshot || !s->ready) return ERR_BUSY;
    struct snapshot *n = s->snapshot = xcalloc(1, sizeof(*n));
    n->stream = s;
    n->writer = snapshot_writer_new();
    n->max_entry_bytes = s->c.max_entry_bytes;
    n->max_bytes = s->c.max_snapshot_bytes;
    n->cb = cb;
    n->arg = arg;
    n->started_ns = uv_hrtime();
    n->work.data = n;
    return 0;
}

int stream_snapshot_image(struct stream *s, struct image *image, void (*cb)(int err, void *arg), void *arg)
{
    int err = begin_snapshot(s, cb, arg);
    if (err) return err;
    enter_queue(s);
    encode_image(s, image_ref(image));
    return 0;
}

int stream_snapshot(struct stream *s, const struct store *store, void (*cb)(int err, void *arg), void *arg)
{
    int err = begin_snapshot(s, cb, arg);
    if (err) return err;
    s->snapshot->store = store;
    s->snapshot->tasks = (uint32_t)store_task_count(store); /* a large store takes more than one round */
    encode_round(s);
    return 0;
}

/* ---- closing ---- */

static void on_closed(uv_handle_t *h)
{
    struct stream *s = h->data;
    if (--s->handles) return;
    void (*cb)(void *arg) = s->close_cb;
    void *arg = s->close_arg;
    buf_release(&s->why);
    free(s);
    cb(arg);
}

void stream_close(struct stream *s, void (*cb)(void *arg), void *arg)
{
    assert(!s->closing);
    s->closing = true;
    s->close_cb = cb;
    s->close_arg = arg;
    abandon_calls(s);
    if (s->listens) log_unfollow(s->c.log);
    log_keep_from(s->c.log, UINT64_MAX);
    drop_queue(s, ERR_CLOSED);
    deflation_close(s->deflation);
    replay_close(s->replay);
    s->handles = 3;
    uv_close((uv_handle_t *)&s->follow, on_closed);
    uv_close((uv_handle_t *)&s->check, on_closed);
    uv_close((uv_handle_t *)&s->idle, on_closed);
}
