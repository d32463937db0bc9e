/* `log compact`: shrinks the directory of a stopped scheduler. The log of a single scheduler becomes one snapshot. A
 * member of a group cannot add an entry without a quorum, so it only loses truncated records and free pages. */
#include "admin/tools/logtool_impl.h"
#include "core/base/err.h"
#include "core/json/write.h"
#include "log/entry/snapshot.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { FRAME_BYTES = 512 << 10 };

static int encode_snapshot(const struct store *state, struct buf *entry)
{
    struct image *image = image_take(state, (int64_t)time(NULL) * 1000);
    struct snapshot_writer *writer = snapshot_writer_new();
    int err = snapshot_encode(writer, image, NULL);
    if (!err) err = snapshot_finish(writer, entry);
    snapshot_writer_free(writer);
    image_unref(image);
    return err;
}

/* Fills the batch with what a leader would append: the snapshot's frames, then a truncation. */
static void add_snapshot(const struct logtool *t, const struct buf *entry, struct arena *arena, struct storage_batch *b)
{
    struct entry_frames frames;
    struct buf record = { 0 };
    entry_frames_init(&frames, entry->data, entry->len, FRAME_BYTES);
    struct action *actions = ARENA_ARRAY(arena, struct action, frames.records + 1);
    struct action next = { .position = t->replica.end + 1,
                           .promised = t->metadata.promised,
                           .performed = t->metadata.promised,
                           .has_performed = true,
                           .has_learned = true,
                           .learned = true,
                           .type = ACTION_APPEND };
    b->actions = actions;
    b->purge_below = next.position;

    for (; b->n < frames.records; b->n++, next.position++) {
        entry_frames_record(&frames, b->n, &record);
        actions[b->n] = next;
        actions[b->n].bytes = memcpy(arena_alloc(arena, record.len), record.data, record.len);
        actions[b->n].n = record.len;
    }
    buf_release(&record);

    next.type = ACTION_TRUNCATE;
    next.to = b->purge_below;
    actions[b->n++] = next;
}

/* Rewrites data.mdb, by way of another volume if its own has no space for a second file. Prints why that failed. */
static int rewrite(struct logtool *t, const struct storage_batch *b)
{
    int err = storage_rewrite(t->storage, b);
    if (err == ERR_NOSPACE) {
        char scratch[PATH_MAX];
        const char *parent = getenv("TMPDIR");
        snprintf(scratch, sizeof(scratch), "%s/aurora-compact.XXXXXX", parent && *parent ? parent : "/var/tmp");
        if (!mkdtemp(scratch)) {
            logtool_complain(t, "the volume is full, and %s cannot be created: %s; set TMPDIR", scratch,
                             strerror(errno));
            return err;
        }
        logtool_complain(t, "the volume is full; if an interruption leaves the log corrupt, copy %s/data.mdb to %s",
                         scratch, t->path);
        err = storage_rewrite_via(t->storage, b, scratch);
        (void)rmdir(scratch);
    }
    if (err) logtool_complain(t, "log directory %s: %s", t->path, storage_error(t->storage));
    return err;
}

/* A group of one may have replicas without a vote, and one that is growing may have stored only the file membership. */
static bool is_only_voter(const struct logtool *t)
{
    const struct membership *m = &t->membership;
    if (t->metadata.quorum != 1 || t->metadata.status != REPLICA_VOTING) return false;
    bool superseded = !m->log || t->metadata.changes > m->changes; /* by `log set-quorum` */
    return superseded || (m->size == 1 && membership_find(m, t->metadata.id));
}

enum logtool_status logtool_compact(struct logtool *t)
{
    struct store *state = NULL;
    if (logtool_verify_state(t, &state) != LOGTOOL_OK) {
        logtool_complain(t, "log directory %s was not changed", t->path);
        return t->status;
    }

    /* The record before the first position may be a tombstone, which says where the log begins. */
    struct storage_batch b = { .metadata = t->has_metadata ? &t->metadata : NULL,
                               .purge_below = t->replica.begin ? t->replica.begin - 1 : 0 };
    struct arena arena = { 0 };
    struct buf entry = { 0 };
    bool snapshot = state && is_only_voter(t);
    int err = snapshot ? encode_snapshot(state, &entry) : 0;
    if (err) logtool_complain(t, "the snapshot cannot be encoded: %s", err_str(err));
    if (!err && snapshot) add_snapshot(t, &entry, &arena, &b);
    buf_release(&entry);
    store_free(state);

    uint64_t before = storage_data_bytes(t->storage);
    if (!err) err = rewrite(t, &b);
    arena_release(&arena);
    if (err) return LOGTOOL_FAILED;

    json_begin_object(&t->line);
    json_add_string_field(&t->line, "summary", STR("compacted"));
    json_add_bool_field(&t->line, "snapshot", snapshot);
    json_add_int_field(&t->line, "bytes_before", (int64_t)before);
    json_add_int_field(&t->line, "bytes_after", (int64_t)storage_data_bytes(t->storage));
    json_end_object(&t->line);
    logtool_print(t);
    return t->status;
}
