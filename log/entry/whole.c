/* Decodes whole entries, for tools (entry_reader_feed). */
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/thrift/thrift.h"
#include "log/entry/decode.h"
#include "log/entry/entry.h"

enum { MAX_ROOM = 1 << 30 }; /* zlib's counters have 32 bits */

static int inflate_all(struct str in, size_t max, struct buf *out, struct buf *why)
{
    z_stream z = { .next_in = (Bytef *)(uintptr_t)in.p, .avail_in = in.n };
    int rc = inflateInit(&z);
    if (rc != Z_OK) return entry_corrupt(why, "zlib cannot be initialized");
    while (rc == Z_OK) {
        size_t room = out->len < 65536 ? 65536 : out->len;
        if (room > MAX_ROOM) room = MAX_ROOM;
        if (room > max + 1 - out->len) room = max + 1 - out->len;
        z.next_out = buf_reserve(out, room);
        z.avail_out = (uInt)room;
        rc = inflate(&z, Z_NO_FLUSH);
        buf_commit(out, room - z.avail_out);
        if (out->len > max) break;
    }
    inflateEnd(&z);
    if (out->len > max) return entry_corrupt(why, "a deflated entry exceeds the size limit");
    return rc == Z_STREAM_END && z.avail_in == 0 ? 0 : entry_corrupt(why, "a deflated entry is corrupt");
}

/* Puts the configs of a deduplicated snapshot back into its tasks, which share them. */
static int reduplicate(struct api_deduplicated_snapshot *d, struct arena *a, struct buf *why)
{
    if (!d->partial_snapshot) return entry_corrupt(why, "a snapshot has no content");
    if (!d->n_partial_tasks) return 0;
    struct api_scheduled_task *tasks = ARENA_ARRAY(a, struct api_scheduled_task, d->n_partial_tasks);
    if (!tasks) return entry_corrupt(why, "a snapshot exceeds the memory limit");
    for (uint32_t i = 0; i < d->n_partial_tasks; i++) {
        const struct api_deduplicated_scheduled_task *p = &d->partial_tasks[i];
        if (!p->partial_scheduled_task || !p->partial_scheduled_task->assigned_task)
            return entry_corrupt(why, "a task of a snapshot is incomplete");
        if (!p->has_task_config_id || p->task_config_id < 0 || (uint32_t)p->task_config_id >= d->n_task_configs)
            return entry_corrupt(why, "a task of a snapshot has no config");
        tasks[i] = *p->partial_scheduled_task;
        tasks[i].assigned_task->task = &d->task_configs[p->task_config_id];
    }
    d->partial_snapshot->tasks = tasks;
    d->partial_snapshot->n_tasks = d->n_partial_tasks;
    d->partial_snapshot->has_tasks = true;
    return 0;
}

static struct api_log_entry *parse(const void *data, size_t n, struct arena *a, struct buf *why)
{
    struct api_log_entry *e = ARENA_NEW(a, struct api_log_entry);
    if (!a->max_bytes) a->max_bytes = LIMIT_LOG_WHOLE_BYTES;
    int err = e ? tbinary_read(data, n, &api_log_entry_desc, e, a, NULL) : ERR_TOO_BIG;
    if (!err) return e;
    if (why) buf_addf(why, "an entry cannot be decoded: %s", err_str(err));
    return NULL;
}

static int finish_entry(struct api_log_entry *e, struct arena *a, const struct api_log_entry **ret, struct buf *why)
{
    if (e->deduplicated_snapshot) {
        int err = reduplicate(e->deduplicated_snapshot, a, why);
        if (err) return err;
        e->snapshot = e->deduplicated_snapshot->partial_snapshot;
        e->deduplicated_snapshot = NULL;
    }
    if (!e->snapshot && !e->transaction && !e->has_noop) return entry_corrupt(why, "an entry has an unknown type");
    *ret = e;
    return 0;
}

static int inflate_entry(struct entry_reader *r, struct str deflated, struct arena *a, const struct api_log_entry **ret,
                         struct buf *why)
{
    struct buf plain = { 0 };
    size_t max = r->max_inflated_bytes ? r->max_inflated_bytes : LIMIT_LOG_WHOLE_BYTES;
    int err = inflate_all(deflated, max, &plain, why);
    struct api_log_entry *e = err ? NULL : parse(plain.data, plain.len, a, why);
    buf_release(&plain);
    if (!e) return ERR_CORRUPT;
    r->deflated++;
    if (e->frame || e->deflated_entry.p) return entry_corrupt(why, "an entry is deflated twice");
    return finish_entry(e, a, ret, why);
}

static int read_whole(struct entry_reader *r, struct str entry, struct arena *a, const struct api_log_entry **ret,
                      struct buf *why)
{
    struct str deflated = entry_deflated_part(entry);
    if (deflated.p) return inflate_entry(r, deflated, a, ret, why);
    struct api_log_entry *e = parse(entry.p, entry.n, a, why);
    if (!e) return ERR_CORRUPT;
    return e->frame ? entry_corrupt(why, "an entry is framed twice") : finish_entry(e, a, ret, why);
}

int entry_reader_feed(struct entry_reader *r, const void *record, size_t n, struct arena *a,
                      const struct api_log_entry **ret, struct buf *why)
{
    struct str entry;
    *ret = NULL;
    int err = entry_reader_record(r, record, n, &entry, why);
    return err || !entry.p ? err : read_whole(r, entry, a, ret, why);
}
