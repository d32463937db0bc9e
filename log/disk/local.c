#include "log/disk/local.h"

#include "core/base/buf.h"
#include "core/base/err.h"
#include "log/disk/worker.h"

#include <assert.h>
#include <stdlib.h>

struct item {
    struct item *next;
    struct message *m;
    struct local_origin origin;
};

/* What one commit stores. Actions and answers point into the items and the arena. */
struct batch {
    struct item *items;
    struct arena records; /* stored records that steps have read */
    struct action *actions;
    size_t n, cap, bytes;
    uint64_t *learned; /* positions whose records become learned */
    size_t n_learned, cap_learned;
    struct {
        struct message m;
        struct local_origin *origin;
    } * answers;
    size_t n_answers, cap_answers;
    bool store_metadata;
    struct storage_metadata metadata;
    struct buf membership;
    uint64_t purge_below;
    uint64_t promised, end, known; /* of the replica when the commit started */
};

enum job { JOB_NONE, JOB_COMMIT, JOB_RECORDS, JOB_RANGE, JOB_SCRUB };

/* Stored records that the first requests in the queue need, in the same order. Because they are read together, the
 * requests are stepped together and share a commit. */
struct needed {
    uint64_t positions[LOCAL_NEEDED_MAX];
    struct action records[LOCAL_NEEDED_MAX];
    unsigned n, next; /* next: the first that has not been used yet */
};

struct local {
    struct local_config c;
    struct item *head, **tail;
    size_t queued;
    struct batch batch, running;
    bool urgent;  /* commit without waiting for more */
    enum job job; /* that the worker runs */
    struct worker *worker;
    uv_timer_t lazy;
    int err;
    uint64_t corrupt; /* the job failed only because the record at this position is corrupt; UINT64_MAX: no */
    uint64_t started_ns, took_ns;
    struct needed needed; /* JOB_RECORDS */
    struct {
        bool wanted;
        bool covered; /* a commit that began after the request stores all that it needs */
        uint64_t from, to;
        void (*cb)(int err, const struct local_records *r, void *arg);
        void *arg;
        struct arena arena;
        struct action *v;
        size_t n, bytes;
        uint64_t next;
    } range;
    struct {
        void (*cb)(int err, size_t bytes, bool pass_is_over, void *arg); /* NULL: no step is wanted */
        void *arg;
        uint64_t uncached;  /* of this pass: the offset of storage_uncache() */
        uint64_t next, end; /* of this pass: the positions [next, end) are left */
        uint64_t step_end;  /* of this step: all positions in [next, step_end) have a stored record */
        size_t bytes;       /* of this step */
    } scrub;
    bool failed, closing, complete;
    bool has_written; /* a commit has been started */
    bool metadata_outdated;
    void (*close_cb)(void *arg);
    void *close_arg;
    struct stat_timer *commit_time;
    struct stat_histogram *commit_times;
    struct stat *commit_records, *dropped, *depth;
};

static void on_lazy(uv_timer_t *t)
{
    struct local *l = t->data;
    l->urgent = true;
    l->c.on_ready(l->c.arg);
}

struct local *local_new(const struct local_config *c)
{
    struct local *l = xcalloc(1, sizeof(*l));
    l->c = *c;
    l->tail = &l->head;
    l->worker = worker_new(c->loop);
    l->lazy.data = l;
    uv_timer_init(c->loop, &l->lazy);
    if (!c->stats) return l;
    l->commit_time = stats_timer(c->stats, "log_commit", "nanos");
    l->commit_times = stats_histogram(c->stats, "log_commit", HISTOGRAM_SHORT);
    l->commit_records = stats_int(c->stats, "log_commit_records");
    l->dropped = stats_int(c->stats, "log_requests_dropped");
    l->depth = stats_int(c->stats, "log_queue_depth");
    return l;
}

static void count_queue(struct local *l, int change)
{
    l->queued += (size_t)change;
    if (l->depth) stat_set(l->depth, (int64_t)l->queued);
}

static void item_free(struct item *i)
{
    free(i->origin.peer);
    free(i->m);
    free(i);
}

static void batch_release(struct batch *b)
{
    for (struct item *i = b->items, *next; i; i = next) {
        next = i->next;
        item_free(i);
    }
    arena_release(&b->records);
    buf_release(&b->membership);
    free(b->actions);
    free(b->learned);
    free(b->answers);
    *b = (struct batch){ 0 };
}

int local_deliver(struct local *l, const struct message *m, struct local_origin o)
{
    bool full = l->queued >= LOCAL_QUEUE_MAX && o.peer;
    if (full || l->failed || l->closing) {
        if (full && l->dropped) stat_add(l->dropped, 1);
        free(o.peer);
        return full ? ERR_FULL : ERR_CLOSED;
    }
    struct item *i = xcalloc(1, sizeof(*i));
    i->m = message_copy(m);
    i->origin = o;
    *l->tail = i;
    l->tail = &i->next;
    count_queue(l, 1);
    return 0;
}

/* ---- steps ---- */

static bool dirty(const struct batch *b)
{
    return b->n || b->n_learned || b->store_metadata;
}

static void add_metadata(struct local *l)
{
    const struct quorum_record *r = l->c.record;
    struct storage_metadata *m = &l->batch.metadata;
    l->batch.store_metadata = true;
    *m = (struct storage_metadata){ .status = l->c.replica->status,
                                    .promised = l->c.replica->promised,
                                    .quorum = r->size,
                                    .id = (uint32_t)r->replica,
                                    .complete = l->closing && l->complete,
                                    .n_seen = r->n_seen,
                                    .changes = r->changes };
    memcpy(m->seen, r->seen, r->n_seen * sizeof(*m->seen));
    buf_reset(&l->batch.membership);
    buf_add(&l->batch.membership, l->c.membership->data, l->c.membership->len);
}

static void add_action(struct batch *b, const struct action *a)
{
    ARRAY_GROW(b->actions, b->n + 1, b->cap);
    b->actions[b->n++] = *a;
    b->bytes += a->n;
}

static void add_learned(struct batch *b, uint64_t position)
{
    ARRAY_GROW(b->learned, b->n_learned + 1, b->cap_learned);
    b->learned[b->n_learned++] = position;
}

static void add_answer(struct batch *b, const struct message *m, struct local_origin *o)
{
    ARRAY_GROW(b->answers, b->n_answers + 1, b->cap_answers);
    b->answers[b->n_answers].m = *m;
    b->answers[b->n_answers++].origin = o;
}

static uint64_t purge_limit(const struct action *a)
{
    /* A tombstone's own record stays, since it holds the new `begin`. */
    return a->type == ACTION_TRUNCATE ? a->to : a->position;
}

static struct item *pop(struct local *l)
{
    struct item *i = l->head;
    l->head = i->next;
    if (!l->head) l->tail = &l->head;
    count_queue(l, -1);
    return i;
}

static void step(struct local *l, const struct action *record)
{
    struct replica_output out;
    struct batch *b = &l->batch;
    struct item *i = pop(l);
    i->next = b->items;
    b->items = i;
    replica_step(l->c.replica, i->m, record, &out);
    if (out.store_metadata) add_metadata(l);
    if (out.store_action) add_action(b, &out.action);
    if (out.store_action) l->c.on_record(&out.action, l->c.arg);
    if (out.store_learned) add_learned(b, out.action.position);
    if (out.purge && purge_limit(&out.action) > b->purge_below) b->purge_below = purge_limit(&out.action);
    if (out.has_reply) add_answer(b, &out.reply, &i->origin);
    l->c.on_changed(l->c.arg);
}

void local_store_metadata(struct local *l)
{
    add_metadata(l);
    l->urgent = true;
}

void local_store_metadata_with_next_change(struct local *l)
{
    l->metadata_outdated = true;
}

/* ---- jobs ---- */

void local_fail(struct local *l, int err)
{
    if (l->failed) return;
    l->failed = true;
    l->c.on_failed(err, storage_error(l->c.storage), l->c.arg);
}

static void release_answers(struct local *l, struct batch *b)
{
    for (size_t i = 0; i < b->n_answers; i++) l->c.on_answer(b->answers[i].origin, &b->answers[i].m, l->c.arg);
}

static void commit_batch(struct local *l)
{
    struct batch *b = &l->running;
    struct storage_batch s = { .metadata = b->store_metadata ? &b->metadata : NULL,
                               .actions = b->actions,
                               .n = b->n,
                               .learned = b->learned,
                               .n_learned = b->n_learned,
                               .membership = { (char *)b->membership.data, (uint32_t)b->membership.len },
                               .purge_below = b->purge_below };
    l->err = storage_write(l->c.storage, &s);
}

static bool keep_record(const struct action *a, void *arg)
{
    struct local *l = arg;
    if (l->range.n && (l->range.bytes + a->n > LOCAL_READ_BYTES || l->range.n == LOCAL_READ_RECORDS)) return false;
    uint8_t *bytes = arena_alloc_unset(&l->range.arena, a->n + 1);
    bytes[a->n] = 0;
    if (a->n) memcpy(bytes, a->bytes, a->n);
    struct action *copy = &l->range.v[l->range.n++];
    *copy = *a;
    copy->bytes = bytes;
    l->range.bytes += a->n;
    l->range.next = a->position + 1;
    return true;
}

static void read_range(struct local *l)
{
    l->range.v = ARENA_ARRAY(&l->range.arena, struct action, LOCAL_READ_RECORDS);
    l->range.n = l->range.bytes = 0;
    l->range.next = l->range.from;
    l->err = storage_each(l->c.storage, l->range.from, l->range.to, keep_record, l);
    if (!l->range.n) l->range.next = l->range.to + 1;
}

static void read_needed(struct local *l)
{
    struct needed *d = &l->needed;
    l->err = 0;
    for (unsigned i = 0; i < d->n; i++) {
        l->err = storage_read(l->c.storage, d->positions[i], &l->batch.records, &d->records[i]);
        if (l->err) d->n = i;
    }
}

static bool count_scrubbed(const struct action *a, void *arg)
{
    struct local *l = arg;
    if (a->position != l->scrub.next) return false;
    l->scrub.next++;
    l->scrub.bytes += a->n;
    return l->scrub.bytes < LOCAL_SCRUB_BYTES;
}

/* A pass first drops the file from the system's cache, which would hide the state of the disk. */
static void scrub_records(struct local *l)
{
    l->err = 0;
    l->scrub.bytes = 0;
    if (storage_uncache(l->c.storage, &l->scrub.uncached)) return;
    l->scrub.uncached = UINT64_MAX;
    if (l->scrub.next >= l->scrub.step_end) return;

    l->err = storage_each(l->c.storage, l->scrub.next, l->scrub.step_end - 1, count_scrubbed, l);
    if (!l->err && l->scrub.next < l->scrub.step_end && l->scrub.bytes < LOCAL_SCRUB_BYTES)
        l->err = storage_lacks_record(l->c.storage, l->scrub.next);
}

/* Runs in the worker's thread, with the functions that it calls. */
static void run_job(void *arg)
{
    struct local *l = arg;
    uint64_t start = uv_hrtime();
    if (l->job == JOB_COMMIT)
        commit_batch(l);
    else if (l->job == JOB_RECORDS)
        read_needed(l);
    else if (l->job == JOB_RANGE)
        read_range(l);
    else
        scrub_records(l);
    if (l->job == JOB_COMMIT || l->err != ERR_CORRUPT || !storage_only_record_is_corrupt(l->c.storage, &l->corrupt))
        l->corrupt = UINT64_MAX;
    l->took_ns = uv_hrtime() - start;
}

/* What is told here may start the next commit before this returns. */
static void committed(struct local *l)
{
    struct batch done = l->running;
    l->running = (struct batch){ 0 };
    if (l->commit_time) stat_timer_add(l->commit_time, (int64_t)l->took_ns);
    if (l->commit_times) stat_histogram_add(l->commit_times, (int64_t)l->took_ns);
    if (l->commit_records) stat_add(l->commit_records, (int64_t)done.n);
    if (l->err) {
        local_fail(l, l->err);
    } else {
        l->c.on_committed(done.promised, done.end, done.known, l->c.arg);
        /* Newer metadata may be waiting in the next batch. */
        bool stored = done.store_metadata && !l->batch.store_metadata;
        if (stored && l->c.on_stored) l->c.on_stored(l->c.arg);
        release_answers(l, &done);
    }
    batch_release(&done);
}

static void give_range(struct local *l, bool is_repairable)
{
    struct local_records r = { l->range.v, l->range.n, l->range.next, is_repairable };
    struct arena arena = l->range.arena;
    l->range.arena = (struct arena){ 0 };
    l->range.wanted = false;
    l->range.cb(l->err, &r, l->range.arg);
    arena_release(&arena);
}

static void scrubbed(struct local *l, int err)
{
    void (*cb)(int err, size_t bytes, bool pass_is_over, void *arg) = l->scrub.cb;
    bool over = l->scrub.uncached == UINT64_MAX && l->scrub.next >= l->scrub.end;
    l->scrub.cb = NULL;
    if (over) l->scrub.uncached = l->scrub.next = 0;
    if (!l->closing) cb(err, l->scrub.bytes, over, l->scrub.arg);
}

/* A read may have been queued before another one found the record, or before it was truncated. Returns false if the
 * replica never had a record there, so that the key must be corrupt. */
static bool note_corrupt_record(struct local *l)
{
    struct replica *r = l->c.replica;
    if (replica_damage(r, l->corrupt)) l->c.on_damaged(l->corrupt, l->c.arg);
    return l->corrupt < r->begin || iset_has(&r->damaged, l->corrupt);
}

static void on_job_done(void *arg)
{
    struct local *l = arg;
    enum job job = l->job;
    l->job = JOB_NONE;
    bool repairable = l->corrupt != UINT64_MAX && note_corrupt_record(l);
    if (job == JOB_COMMIT)
        committed(l);
    else if (job == JOB_RANGE)
        give_range(l, repairable);
    else if (job == JOB_SCRUB)
        scrubbed(l, repairable ? 0 : l->err);
    else if (l->err && !repairable)
        local_fail(l, l->err); /* the record must exist */
    l->c.on_ready(l->c.arg);
}

static void start(struct local *l, enum job job)
{
    assert(l->job == JOB_NONE);
    l->job = job;
    worker_run(l->worker, run_job, on_job_done, l);
}

static void start_commit(struct local *l)
{
    assert(!l->running.items && !dirty(&l->running));
    if (!l->has_written) add_metadata(l); /* the stored ones may say that the log is complete */
    if (l->metadata_outdated) add_metadata(l);
    l->has_written = true;
    l->metadata_outdated = false;
    l->running = l->batch;
    l->running.promised = l->c.replica->promised;
    l->running.end = l->c.replica->end;
    l->running.known = replica_next_missing(l->c.replica, 0, LOG_NUMBER_MAX);
    l->batch = (struct batch){ 0 };
    l->urgent = false;
    l->range.covered = true;
    uv_timer_stop(&l->lazy);
    start(l, JOB_COMMIT);
}

/* ---- what to do next ---- */

static void commit_or_wait(struct local *l)
{
    struct batch *b = &l->batch;
    if (!dirty(b)) {
        struct batch done = *b; /* answers may cause new changes, for the next batch */
        *b = (struct batch){ 0 };
        release_answers(l, &done);
        batch_release(&done);
    } else if (l->urgent || b->n_answers || b->bytes > LOCAL_READ_BYTES || l->range.wanted || l->closing) {
        start_commit(l);
    } else if (!uv_is_active((uv_handle_t *)&l->lazy)) {
        uv_timer_start(&l->lazy, on_lazy, LOCAL_LAZY_MS, 0);
    }
}

static bool in_batch(const struct batch *b, uint64_t position)
{
    for (size_t i = 0; i < b->n; i++)
        if (b->actions[i].position == position) return true;
    for (size_t i = 0; i < b->n_learned; i++)
        if (b->learned[i] == position) return true;
    return false;
}

static bool is_needed(const struct needed *d, uint64_t position)
{
    for (unsigned i = 0; i < d->n; i++)
        if (d->positions[i] == position) return true;
    return false;
}

/* Lists the records for the head of the queue and the requests after it. The list ends before a record that is not
 * stored yet, or that an earlier request in the list may change. */
static void list_needed(struct local *l)
{
    struct needed *d = &l->needed;
    uint64_t position;
    for (const struct item *i = l->head; i && d->n < LOCAL_NEEDED_MAX; i = i->next) {
        if (!replica_reads(l->c.replica, i->m, &position)) return;
        if (in_batch(&l->batch, position) || is_needed(d, position)) return;
        d->positions[d->n++] = position;
    }
}

/* NULL: the record has not been read. Records before it are skipped: their positions have been truncated meanwhile. */
static const struct action *take_needed(struct local *l, uint64_t position)
{
    struct needed *d = &l->needed;
    while (d->next < d->n)
        if (d->positions[d->next++] == position) return &d->records[d->next - 1];
    return NULL;
}

/* Steps the queue until records must be read. True: the worker is reading them. */
static bool step_queue(struct local *l)
{
    uint64_t position;
    while (l->head && !l->closing) {
        const struct action *record = NULL;
        if (replica_reads(l->c.replica, l->head->m, &position)) {
            record = take_needed(l, position);
            if (!record) break;
        }
        step(l, record);
    }
    l->needed.n = l->needed.next = 0;
    if (!l->head || l->closing) return false;
    list_needed(l);
    if (l->needed.n) {
        start(l, JOB_RECORDS);
        return true;
    }
    l->urgent = true; /* the record must be stored before it can be read */
    return false;
}

/* While the worker writes, requests that need no stored record are stepped for the next commit. A writer whose peers
 * are faster than its own disk does not wait for that, until a megabyte is waiting. */
static void step_ahead(struct local *l)
{
    uint64_t unused;
    if (l->job != JOB_COMMIT || l->failed) return;
    while (l->head && !l->closing && l->batch.bytes <= LOCAL_READ_BYTES &&
           !replica_reads(l->c.replica, l->head->m, &unused))
        step(l, NULL);
}

static bool can_scrub(const struct local *l, uint64_t position)
{
    return replica_has_record(l->c.replica, position) && !in_batch(&l->batch, position);
}

/* Chooses consecutive positions that the storage must have. A pass ends where the log ended when it began. */
static void start_scrub(struct local *l)
{
    const struct replica *r = l->c.replica;
    if (l->scrub.uncached != UINT64_MAX) l->scrub.end = r->end + 1;
    uint64_t next = l->scrub.next > r->begin ? l->scrub.next : r->begin;
    for (size_t i = 0; i < r->holes.n; i++)
        if (r->holes.v[i].lo <= next && next < r->holes.v[i].hi) next = r->holes.v[i].hi;

    uint64_t limit = next + LOCAL_READ_RECORDS < l->scrub.end ? next + LOCAL_READ_RECORDS : l->scrub.end;
    while (next < limit && !can_scrub(l, next)) next++;
    l->scrub.next = l->scrub.step_end = next;
    while (l->scrub.step_end < limit && can_scrub(l, l->scrub.step_end)) l->scrub.step_end++;
    start(l, JOB_SCRUB);
}

static void on_worker_closed(void *arg)
{
    struct local *l = arg;
    void (*cb)(void *arg) = l->close_cb;
    void *cb_arg = l->close_arg;
    while (l->head) item_free(pop(l));
    batch_release(&l->batch);
    free(l);
    cb(cb_arg);
}

static void on_lazy_closed(uv_handle_t *h)
{
    struct local *l = h->data;
    worker_close(l->worker, on_worker_closed, l);
}

static void drop_range(struct local *l, int err)
{
    if (!l->range.wanted) return;
    l->range.wanted = false;
    l->range.cb(err, NULL, l->range.arg);
}

static void finish_close(struct local *l)
{
    drop_range(l, ERR_CLOSED);
    uv_close((uv_handle_t *)&l->lazy, on_lazy_closed);
}

void local_pump(struct local *l)
{
    step_ahead(l);
    if (l->job != JOB_NONE || uv_is_closing((uv_handle_t *)&l->lazy)) return;
    if (l->failed) {
        drop_range(l, ERR_IO);
    } else if (l->range.wanted && l->range.covered && !l->closing) {
        start(l, JOB_RANGE); /* before the next commit: on a slow disk there is always one */
    } else if (l->scrub.cb && !l->needed.n && !l->closing) {
        start_scrub(l);
    } else {
        if (step_queue(l)) return;
        commit_or_wait(l);
        if (l->job != JOB_NONE) return;
        if (l->range.wanted && l->range.covered && !l->closing) start(l, JOB_RANGE);
    }
    if (l->closing && (l->failed || !dirty(&l->batch))) finish_close(l);
}

void local_read(struct local *l, uint64_t from, uint64_t to,
                void (*cb)(int err, const struct local_records *r, void *arg), void *arg)
{
    assert(!l->range.wanted);
    assert(from <= to);
    l->range.wanted = true;
    l->range.covered = !dirty(&l->batch);
    l->range.from = from;
    l->range.to = to;
    l->range.cb = cb;
    l->range.arg = arg;
}

void local_scrub(struct local *l, void (*cb)(int err, size_t bytes, bool pass_is_over, void *arg), void *arg)
{
    assert(!l->scrub.cb);
    l->scrub.cb = cb;
    l->scrub.arg = arg;
}

bool local_read_is_queued(const struct local *l)
{
    return l->range.wanted && l->job == JOB_COMMIT;
}

bool local_is_reading(const struct local *l)
{
    return l->range.wanted;
}

void local_close(struct local *l, bool complete, void (*cb)(void *arg), void *arg)
{
    assert(!l->closing);
    l->closing = true;
    l->complete = complete;
    l->close_cb = cb;
    l->close_arg = arg;
    if (!l->failed && l->has_written) add_metadata(l);
}
