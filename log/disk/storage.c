#include "core/base/err.h"
#include "log/disk/mapping.h"
#include "log/disk/membership_file.h"
#include "log/disk/record.h"
#include "log/disk/storage_internal.h"
#include "log/disk/witness.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { MOVE_BYTES = 1 << 20 }; /* of one commit */
enum { FREE_ENOUGH = 1 << 20 };

/* ---- errors ---- */

static int code_of(const struct storage *s, int rc)
{
    struct statvfs v;
    switch (rc) {
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
        return ERR_NOSPACE;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    case UNREADABLE:
        return ERR_CORRUPT;
    case EIO: /* what LMDB returns for a partial write */
        if (statvfs(s->path, &v) == 0 && (uint64_t)v.f_bavail * v.f_frsize < FREE_ENOUGH) return ERR_NOSPACE;
        return ERR_IO;
    default:
        return ERR_IO;
    }
}

int storage_failed(struct storage *s, const char *what, int rc)
{
    int err = code_of(s, rc);
    if (rc == MDB_MAP_FULL)
        snprintf(s->error, sizeof(s->error), "the log has reached its limit of %llu bytes",
                 (unsigned long long)s->map_bytes);
    else if (err == ERR_NOSPACE)
        snprintf(s->error, sizeof(s->error), "no space left on the log's file system");
    else if (rc == UNREADABLE)
        snprintf(s->error, sizeof(s->error), "%s: data.mdb has an unreadable sector or a corrupt page", what);
    else
        snprintf(s->error, sizeof(s->error), "%s: %s", what, mdb_strerror(rc));
    return err;
}

const char *storage_error(const struct storage *s)
{
    return s->error;
}

static int key_decode(const MDB_val *k, uint64_t *ret)
{
    if (k->mv_size != sizeof(*ret)) return ERR_CORRUPT;
    memcpy(ret, k->mv_data, sizeof(*ret));
    return 0;
}

static MDB_val val(const void *p, size_t n)
{
    return (MDB_val){ .mv_size = n, .mv_data = (void *)p };
}

/* ---- the mapping ---- */

static void note_mapped(struct mapped_range *r, const MDB_val *v)
{
    uintptr_t data = (uintptr_t)v->mv_data;
    if (!r->to || data < r->from) r->from = data;
    if (data + v->mv_size > r->to) r->to = data + v->mv_size;
}

/* What has been read counts as memory of this process as long as it is mapped, and can be more than the state itself.
 * The system's cache keeps it. */
static void unmap(struct mapped_range r)
{
    uintptr_t from = r.from - r.from % (uintptr_t)sysconf(_SC_PAGESIZE);
    if (r.to) (void)madvise((void *)from, r.to - from, MADV_DONTNEED);
}

/* The kernel also maps the neighbors of a page that is read, up to a huge page. */
static struct mapped_range with_neighbors(const struct storage *s, struct mapped_range r)
{
    enum { HUGE_PAGE_BYTES = 2 << 20 };
    if (!r.to) return r;
    return (struct mapped_range){ r.from - MIN(r.from - s->seen.from, HUGE_PAGE_BYTES),
                                  r.to + MIN(s->seen.to - r.to, HUGE_PAGE_BYTES) };
}

bool storage_note_found(uint64_t position, const struct action *a, void *found)
{
    (void)position, (void)a;
    *(bool *)found = true;
    return false;
}

/* Frees a generation that LMDB now has. Its commits have read pages all over the file, up to its newest record. */
static void release_moved(struct storage *s, struct recent *r)
{
    uint64_t newest = r->n ? r->v[r->n - 1]->position : 0;
    recent_release(r);
    (void)storage_scan(s, newest, newest, storage_note_found, &(bool){ false });
    unmap(s->seen);
}

/* ---- commits ---- */

int storage_put_record(MDB_txn *txn, MDB_dbi records, const struct action *a)
{
    assert(a->position < UINT64_MAX);
    MDB_val k = val(&a->position, sizeof(a->position)), v = val(NULL, record_size(a));
    int rc = mdb_put(txn, records, &k, &v, MDB_RESERVE);
    if (!rc) record_encode(a, v.mv_data);
    return rc;
}

/* Deletes records below purge_below, the oldest first, at most `most`. */
static int purge(struct storage *s, MDB_txn *txn, size_t most)
{
    MDB_cursor *c;
    MDB_val k, v;
    uint64_t position;
    int rc = mdb_cursor_open(txn, s->records, &c);
    if (rc) return rc;
    for (size_t n = 0; n < most && s->purge_below && !rc; n++) {
        rc = mdb_cursor_get(c, &k, &v, n ? MDB_NEXT : MDB_FIRST);
        if (rc) break;
        if (key_decode(&k, &position))
            rc = MDB_CORRUPTED;
        else if (position < s->purge_below)
            rc = mdb_cursor_del(c, 0);
        else
            s->purge_below = 0;
    }
    mdb_cursor_close(c);
    if (rc == MDB_NOTFOUND) s->purge_below = 0;
    return rc == MDB_NOTFOUND ? 0 : rc;
}

/* Stores about MOVE_BYTES of the records from *at on, and with the last ones that the generation is done. */
static int put_part(struct storage *s, MDB_txn *txn, const struct recent *r, uint64_t generation, size_t *at)
{
    size_t bytes = 0, from = *at;
    int rc = 0;
    for (; *at < r->n && bytes < MOVE_BYTES && !rc; ++*at) {
        rc = storage_put_record(txn, s->records, r->v[*at]);
        bytes += record_size(r->v[*at]);
    }
    /* Twice as many as were added, so that a busy log does not grow between two truncations. */
    if (!rc && s->purge_below) rc = purge(s, txn, STORAGE_PURGE_PER_COMMIT + 2 * (*at - from));
    if (rc || *at < r->n) return rc;
    return meta_store(txn, s->meta, generation, r->has_metadata ? &r->metadata : NULL);
}

/* Commits put_part(). After a failure the same part can be tried again. */
static int commit_part(struct storage *s, const struct recent *r, uint64_t generation, size_t *at)
{
    MDB_txn *txn;
    size_t next = *at;
    uint64_t purge_below = s->purge_below;
    int rc = mdb_txn_begin(s->env, NULL, 0, &txn);
    if (!rc) rc = meta_commit(txn, s->meta, put_part(s, txn, r, generation, &next));
    if (rc)
        s->purge_below = purge_below;
    else
        *at = next;
    return rc;
}

struct move {
    struct storage *s;
    const struct recent *r;
    uint64_t generation;
    size_t at;
    int rc;
};

static void move_part(void *arg)
{
    struct move *m = arg;
    m->rc = commit_part(m->s, m->r, m->generation, &m->at);
    if (m->rc && code_of(m->s, m->rc) == ERR_NOSPACE && storage_release_reserve(m->s))
        m->rc = commit_part(m->s, m->r, m->generation, &m->at);
}

/* Stores a generation of the journal in LMDB, without the records that have been truncated meanwhile. Returns LMDB's
 * code. If this is interrupted, the journal still has all of it. Small commits let the journal's own writes pass. */
static int move_generation(struct storage *s, const struct recent *r, uint64_t generation)
{
    struct move m = { s, r, generation, recent_index(r, r->purge_below), 0 };
    if (r->purge_below > s->purge_below) s->purge_below = r->purge_below;
    do {
        /* A transaction that a fault cut short cannot even be aborted. It stays open, and no other one follows. */
        if (!mapping_try(move_part, &m)) return UNREADABLE;
        if (m.rc) return m.rc;
    } while (m.at < r->n);
    storage_keep_reserve(s);
    return 0;
}

static void *move_old(void *arg)
{
    struct storage *s = arg;
    (void)pthread_setname_np(pthread_self(), "log-move");
    s->move_rc = move_generation(s, &s->old, s->done + 1);
    atomic_store(&s->moved, true);
    return NULL;
}

/* Ends a move that is complete, or waits for one that is not. */
static int end_move(struct storage *s, bool wait)
{
    if (s->moving && (wait || atomic_load(&s->moved))) {
        pthread_join(s->mover, NULL);
        s->moving = false;
        if (!s->move_rc) {
            release_moved(s, &s->old);
            s->done++;
        }
    }
    return !s->moving && s->move_rc ? storage_failed(s, "cannot write", s->move_rc) : 0;
}

int storage_await_move(struct storage *s)
{
    return end_move(s, true);
}

/* Lets a thread move the journal's current generation into LMDB, and begins the next one. */
static int start_move(struct storage *s)
{
    int err = end_move(s, true);
    if (err) return err;
    s->old = s->young;
    s->young = (struct recent){ 0 };
    s->has_young = false;
    atomic_store(&s->moved, false);
    journal_next(s->journal, s->done + 2);
    s->moving = pthread_create(&s->mover, NULL, move_old, s) == 0;
    if (s->moving) return 0;
    s->move_rc = EAGAIN;
    return end_move(s, false);
}

/* ---- batches ---- */

/* If there is no such record, it has been truncated. A corrupt one is repaired when it is read next. Without the mark a
 * position is learned again. */
static int mark_learned(struct storage *s, uint64_t position)
{
    struct action *a = recent_find(&s->young, position), stored;
    if (!a) {
        struct arena copy = { 0 };
        int err = storage_read(s, position, &copy, &stored);
        if (!err) recent_put(&s->young, &stored);
        arena_release(&copy);
        if (err) return err == ERR_NOT_FOUND || s->corrupt_position == position ? 0 : err;
        a = recent_find(&s->young, position);
    }
    a->has_learned = a->learned = true;
    return 0;
}

int storage_keep(struct storage *s, const struct storage_batch *b)
{
    int err = 0;
    s->has_young = true;
    recent_add(&s->young, b);
    for (size_t i = 0; i < b->n_learned && !err; i++) err = mark_learned(s, b->learned[i]);
    if (!b->metadata) return err;
    s->metadata = *b->metadata;
    s->has_metadata = true;
    return err;
}

int storage_checkpoint(struct storage *s, const struct storage_batch *more)
{
    int err = end_move(s, true);
    if (!err && more) err = storage_keep(s, more);
    if (err || !s->has_young) return err;
    uint64_t done = journal_generation(s->journal) + (more != NULL);
    s->move_rc = move_generation(s, &s->young, done);
    if (s->move_rc) return end_move(s, false);
    release_moved(s, &s->young);
    s->has_young = false;
    s->done = done;
    journal_next(s->journal, done + 1);
    return 0;
}

/* ---- reading ---- */

/* A walk over the records in LMDB and in memory. */
struct walk {
    struct storage *s;
    MDB_txn *txn;
    MDB_cursor *cursor;
    uint64_t from, to;
    int err;
    size_t young, old; /* the next ones in memory */
    bool (*fn)(uint64_t position, const struct action *a, void *arg);
    void *arg;
    bool stopped;
    struct mapped_range seen;
};

static void give(struct walk *w, uint64_t position, const struct action *a)
{
    w->stopped = w->stopped || position > w->to || !w->fn(position, a, w->arg);
}

/* The next record in memory; NULL: there is none. */
static const struct action *next_recent(const struct walk *w)
{
    const struct recent *young = &w->s->young, *old = &w->s->old;
    const struct action *a = w->young < young->n ? young->v[w->young] : NULL;
    const struct action *b = w->old < old->n ? old->v[w->old] : NULL;
    return a && (!b || a->position <= b->position) ? a : b;
}

static void pass(struct walk *w, uint64_t position)
{
    const struct recent *young = &w->s->young, *old = &w->s->old;
    if (w->young < young->n && young->v[w->young]->position == position) w->young++;
    if (w->old < old->n && old->v[w->old]->position == position) w->old++;
}

static void give_recent(struct walk *w, uint64_t below)
{
    for (const struct action *a; !w->stopped && (a = next_recent(w)) && a->position < below;) {
        give(w, a->position, a);
        pass(w, a->position);
    }
}

static bool is_recent(const struct walk *w, uint64_t position)
{
    const struct action *a = next_recent(w);
    return a && a->position == position;
}

static int walk(struct walk *w, MDB_cursor *c, uint64_t from)
{
    MDB_val k = val(&from, sizeof(from)), v;
    int rc = mdb_cursor_get(c, &k, &v, MDB_SET_RANGE);
    for (uint64_t position, floor = from; !rc && !w->stopped; rc = mdb_cursor_get(c, &k, &v, MDB_NEXT)) {
        struct action a;
        bool ordered = !key_decode(&k, &position) && position >= floor;
        if (!ordered) position = floor;
        give_recent(w, position);
        if (ordered && is_recent(w, position)) continue; /* LMDB's is older */
        give(w, position, ordered && !record_decode(position, v.mv_data, v.mv_size, &a) ? &a : NULL);
        note_mapped(&w->seen, &v);
        note_mapped(&w->s->seen, &v);
        if (ordered) floor = position + 1;
    }
    give_recent(w, UINT64_MAX);
    return !rc || rc == MDB_NOTFOUND ? 0 : storage_failed(w->s, "cannot read", rc);
}

/* Even beginning a transaction and opening a cursor read the mapping. */
static void begin_and_walk(void *arg)
{
    struct walk *w = arg;
    int rc = mdb_txn_begin(w->s->env, NULL, MDB_RDONLY, &w->txn);
    if (!rc) rc = mdb_cursor_open(w->txn, w->s->records, &w->cursor);
    w->err = rc ? storage_failed(w->s, "cannot read", rc) : walk(w, w->cursor, w->from);
}

int storage_scan(struct storage *s, uint64_t from, uint64_t to,
                 bool (*fn)(uint64_t position, const struct action *a, void *arg), void *arg)
{
    struct walk w = { .s = s,
                      .from = from,
                      .to = to,
                      .young = recent_index(&s->young, from),
                      .old = recent_index(&s->old, from),
                      .fn = fn,
                      .arg = arg };
    s->corrupt_position = UINT64_MAX;
    if (s->replaces) return 0;
    int err = mapping_try(begin_and_walk, &w) ? w.err : storage_failed(s, "cannot read", UNREADABLE);
    if (w.cursor) mdb_cursor_close(w.cursor);
    if (w.txn) mdb_txn_abort(w.txn);
    unmap(with_neighbors(s, w.seen));
    return err;
}

struct each {
    struct storage *s;
    bool (*fn)(const struct action *a, void *arg);
    void *arg;
    int err;
};

static bool each_one(uint64_t position, const struct action *a, void *arg)
{
    struct each *e = arg;
    if (a) return e->fn(a, e->arg);
    snprintf(e->s->error, sizeof(e->s->error), "the record of position %llu is corrupt", (unsigned long long)position);
    e->s->corrupt_position = position;
    e->err = ERR_CORRUPT;
    return false;
}

int storage_each(struct storage *s, uint64_t from, uint64_t to, bool (*fn)(const struct action *a, void *arg),
                 void *arg)
{
    struct each e = { s, fn, arg, 0 };
    int err = storage_scan(s, from, to, each_one, &e);
    return err ? err : e.err;
}

struct restoring {
    void (*fn)(const struct action *a, void *arg);
    void *arg;
};

static bool restore_one(const struct action *a, void *arg)
{
    struct restoring *r = arg;
    r->fn(a, r->arg);
    return true;
}

int storage_restore(struct storage *s, void (*fn)(const struct action *a, void *arg), void *arg, struct buf *err_text)
{
    struct restoring r = { fn, arg };
    int err = storage_each(s, 0, UINT64_MAX, restore_one, &r);
    if (err == ERR_CORRUPT) return storage_corrupt(err_text, s->path, s->error);
    if (err && err_text) buf_addf(err_text, "log directory %s: %s", s->path, s->error);
    return err;
}

struct reading {
    uint64_t position;
    struct arena *a;
    struct action *ret;
    int err;
};

static bool read_one(const struct action *a, void *arg)
{
    struct reading *r = arg;
    if (a->position != r->position) return false;
    uint8_t *copy = arena_alloc(r->a, a->n + 1);
    r->err = copy ? 0 : ERR_TOO_BIG;
    if (r->err) return false;
    if (a->n) memcpy(copy, a->bytes, a->n);
    *r->ret = *a;
    r->ret->bytes = copy;
    return false;
}

int storage_read(struct storage *s, uint64_t position, struct arena *a, struct action *ret)
{
    struct reading r = { position, a, ret, ERR_NOT_FOUND };
    int err = storage_each(s, position, position, read_one, &r);
    return err ? err : r.err;
}

/* ---- writing ---- */

static int journal_failed(struct storage *s, int err)
{
    if (err == ERR_NOSPACE)
        snprintf(s->error, sizeof(s->error), "no space left on the log's file system");
    else
        snprintf(s->error, sizeof(s->error), "cannot write the journal: %s", strerror(errno));
    return err;
}

static int append(struct storage *s, const struct storage_batch *b)
{
    buf_reset(&s->encoded);
    batch_encode(b, &s->encoded);
    int err = journal_append(s->journal, s->encoded.data, s->encoded.len);
    if (err != ERR_FULL) return err ? journal_failed(s, err) : 0;
    err = start_move(s);
    if (err) return err;
    err = journal_append(s->journal, s->encoded.data, s->encoded.len);
    return err ? journal_failed(s, err) : 0;
}

int storage_write(struct storage *s, const struct storage_batch *b)
{
    assert(!s->read_only);
    int err = s->writing ? end_move(s, false) : storage_begin_writing(s);
    if (!err) err = membership_file_write(s, b);
    if (err) return err;
    if (batch_size(b) > JOURNAL_RECORD_MAX) return storage_checkpoint(s, b);
    err = append(s, b);
    if (err) return err;
    witness_update(s);
    return storage_keep(s, b);
}
