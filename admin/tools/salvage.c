#include "admin/tools/salvage.h"

#include "core/base/err.h"
#include "core/base/order.h"
#include "log/entry/decode.h"
#include "log/entry/entry.h"
#include "log/paxos/replica.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

enum { BATCH_POSITIONS = 256 };

struct surveyor {
    struct salvage *plan;
    struct replica replica; /* as it would be after a start */
    uint64_t first_corrupt; /* UINT64_MAX: no record is */
    struct entry_reader reader;
    uint64_t ballot; /* of the accepted run */
    bool is_cut;     /* keep_below is final */
    bool has_snapshot;
};

/* ---- entries ---- */

/* A transaction has no time of its own, but the events of tasks and updates do. */
static void note_op_time(const struct api_op *op, int64_t *latest_ms)
{
    for (uint32_t i = 0; op->save_tasks && i < op->save_tasks->n_tasks; i++) {
        const struct api_scheduled_task *task = &op->save_tasks->tasks[i];
        if (task->n_task_events) *latest_ms = max_i64(*latest_ms, task->task_events[task->n_task_events - 1].timestamp);
    }
    if (op->save_job_update_event && op->save_job_update_event->event)
        *latest_ms = max_i64(*latest_ms, op->save_job_update_event->event->timestamp_ms);
}

/* Decodes a whole entry, and raises *latest_ms to its timestamps. */
static int decode_entry(struct str entry, enum entry_kind *ret_kind, int64_t *latest_ms, struct buf *why)
{
    struct entry_decoder d;
    int err = entry_decoder_init(&d, entry, why);
    if (!err && d.kind == ENTRY_SNAPSHOT) {
        struct store *state = store_new();
        err = entry_decoder_state(&d, state, why);
        if (!err) *latest_ms = max_i64(*latest_ms, d.timestamp_ms);
        store_free(state);
    }
    for (bool more = !err && d.kind == ENTRY_TRANSACTION; more;) {
        struct arena arena = { 0 };
        const struct api_op *op = NULL;
        err = entry_decoder_op(&d, &arena, &op, why);
        more = !err && op;
        if (more) note_op_time(op, latest_ms);
        arena_release(&arena);
    }
    *ret_kind = d.kind;
    entry_decoder_release(&d);
    return err;
}

/* Feeds an append to the reader, and counts the entry that it completes. False: that entry cannot be decoded. */
static bool read_append(struct surveyor *v, const struct action *a)
{
    struct salvage *plan = v->plan;
    struct buf unread = { 0 };
    struct str entry = { 0 };
    enum entry_kind kind = ENTRY_NOOP;
    int err = entry_reader_record(&v->reader, a->bytes, a->n, &entry, &unread);
    if (!err && entry.p) err = decode_entry(entry, &kind, v->is_cut ? &plan->dropped_ms : &plan->kept_ms, &unread);
    buf_release(&unread);
    if (err) entry_reader_end(&v->reader);
    if (err || !entry.p || v->is_cut) return !err;

    plan->kept_entries++;
    v->has_snapshot |= kind == ENTRY_SNAPSHOT;
    return true;
}

/* ---- positions ---- */

static bool restore_record(uint64_t position, const struct action *a, void *arg)
{
    struct surveyor *v = arg;
    if (!a && position < v->first_corrupt) v->first_corrupt = position;
    replica_restore_action(&v->replica, a ? a : &(struct action){ .position = position });
    return true;
}

/* Whether the record continues the learned prefix or the accepted run. a is NULL if it is corrupt. */
static bool continues_kept_part(const struct surveyor *v, uint64_t position, const struct action *a)
{
    const struct salvage *plan = v->plan;
    if (v->is_cut || !a || position != plan->keep_below || a->type == ACTION_NONE) return false;
    if (plan->learned_below == position) return a->learned || a->has_performed;
    return a->has_performed && a->performed == v->ballot;
}

static bool judge_record(uint64_t position, const struct action *a, void *arg)
{
    struct surveyor *v = arg;
    struct salvage *plan = v->plan;
    if (continues_kept_part(v, position, a) && (a->type != ACTION_APPEND || read_append(v, a))) {
        if (plan->learned_below == position && a->learned) plan->learned_below++;
        v->ballot = a->performed;
        plan->keep_below++;
        return true;
    }

    v->is_cut = true;
    plan->dropped_records += !a || a->type == ACTION_APPEND;
    if (a && a->type == ACTION_APPEND) (void)read_append(v, a);
    if (a && a->type == ACTION_TRUNCATE && a->learned) iset_add(&plan->truncations, position, position + 1);
    return true;
}

/* Whether a scheduler could build a state from the part that is kept. */
static int check_kept_part(const struct surveyor *v, struct buf *why)
{
    const struct salvage *plan = v->plan;
    if (v->first_corrupt < plan->begin)
        buf_addf(why, "the record of position %" PRIu64 " is corrupt", v->first_corrupt);
    else if (plan->begin > 0 && !v->has_snapshot)
        buf_addf(why,
                 "the snapshot with which the log begins, at position %" PRIu64 ", is incomplete from position %" PRIu64
                 " on",
                 plan->begin, plan->keep_below);
    else if (!plan->kept_entries)
        buf_adds(why, "it does not have the first entry of the log");
    else
        return 0;
    buf_adds(why, "; use another replica, or restore a backup (docs/log.md)");
    return ERR_INVALID;
}

int salvage_survey(struct storage *s, struct salvage *ret, struct buf *why)
{
    struct surveyor v = { .plan = ret, .first_corrupt = UINT64_MAX };
    replica_init(&v.replica);
    int err = storage_scan(s, 0, UINT64_MAX, restore_record, &v);
    uint64_t begin = v.replica.begin;
    *ret = (struct salvage){ .begin = begin, .learned_below = begin, .keep_below = begin, .end = v.replica.end };
    replica_release(&v.replica);

    if (!err) err = storage_scan(s, begin, UINT64_MAX, judge_record, &v);
    entry_reader_release(&v.reader);
    if (err) buf_adds(why, storage_error(s));
    assert(ret->learned_below <= ret->keep_below);
    return err ? err : check_kept_part(&v, why);
}

/* ---- writing ---- */

/* From the end backwards: if the hole were filled first, another survey would keep the entries after it. */
static int write_no_ops(struct storage *s, const struct salvage *plan, uint64_t ballot)
{
    struct action no_ops[BATCH_POSITIONS];
    int err = 0;
    for (uint64_t above = plan->end + 1; above > plan->keep_below && !err;) {
        struct storage_batch batch = { .actions = no_ops };
        while (above > plan->keep_below && batch.n < BATCH_POSITIONS) {
            if (iset_has(&plan->truncations, --above)) continue;
            no_ops[batch.n++] = (struct action){ .position = above,
                                                 .promised = ballot,
                                                 .performed = ballot,
                                                 .has_performed = true,
                                                 .has_learned = true,
                                                 .learned = true,
                                                 .type = ACTION_NOP };
        }
        if (batch.n) err = storage_write(s, &batch);
    }
    return err;
}

/* The no-ops come first: once the run is learned, another survey would take what follows it for a new run. */
static const char *const LOG_FILES[] = { "data.mdb", "journal", "witness", "membership" };
enum { N_LOG_FILES = sizeof(LOG_FILES) / sizeof(*LOG_FILES) };

/* This and the next function return an errno value. */
static int sync_path(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno;
    int rc = fsync(fd) == 0 ? 0 : errno;
    close(fd);
    return rc;
}

static int copy_files(const char *from, const char *to, struct arena *a)
{
    for (unsigned i = 0; i < N_LOG_FILES; i++) {
        uv_fs_t request;
        const char *target = arena_textf(a, "%s/%s", to, LOG_FILES[i]);
        int rc = -uv_fs_copyfile(NULL, &request, arena_textf(a, "%s/%s", from, LOG_FILES[i]), target, 0, NULL);
        uv_fs_req_cleanup(&request);
        if (rc == ENOENT) continue; /* older releases write fewer files */
        if (!rc) rc = sync_path(target);
        if (rc) return rc;
    }
    return sync_path(to);
}

int salvage_keep_copy(const char *path, const struct salvage *plan, struct buf *ret_copy, struct buf *why)
{
    if (!plan->dropped_records) return 0;

    struct arena a = { 0 };
    char *copy = (char *)arena_textf(&a, "%s/before-new-group.XXXXXX", path);
    if (!mkdtemp(copy)) {
        buf_addf(why, "log directory %s: cannot create a subdirectory for a copy: %s", path, strerror(errno));
        arena_release(&a);
        return ERR_IO;
    }

    int rc = copy_files(path, copy, &a);
    if (!rc) rc = sync_path(path);
    if (rc) {
        buf_addf(why, "log directory %s: cannot keep a copy: %s", path, strerror(rc));
        for (unsigned i = 0; i < N_LOG_FILES; i++) (void)unlink(arena_textf(&a, "%s/%s", copy, LOG_FILES[i]));
        (void)rmdir(copy);
    } else {
        buf_adds(ret_copy, copy);
    }
    arena_release(&a);
    return rc ? ERR_IO : 0;
}

int salvage_apply(struct storage *s, const struct salvage *plan, uint64_t ballot)
{
    uint64_t positions[BATCH_POSITIONS];
    assert(plan->kept_entries > 0);
    int err = write_no_ops(s, plan, ballot);
    for (uint64_t next = plan->learned_below; next < plan->keep_below && !err;) {
        struct storage_batch batch = { .learned = positions };
        while (next < plan->keep_below && batch.n_learned < BATCH_POSITIONS) positions[batch.n_learned++] = next++;
        err = storage_write(s, &batch);
    }
    return err;
}

void salvage_release(struct salvage *plan)
{
    iset_release(&plan->truncations);
}
