#include "admin/server/offsite/tasks.h"

#include "admin/server/backup/backup_file.h"
#include "admin/server/backup/state_copy.h"
#include "admin/server/offsite/layout.h"
#include "admin/server/offsite/restic.h"
#include "core/base/limits.h"
#include "core/json/tree.h"
#include "net/archive_sum.h"

#include <assert.h>

/* The error of a run whose transfer has failed, or that is cancelled. The core knows why. */
#define INTERRUPTED ""

enum { STATE_POLL_MS = 20 };

/* NULL if the text is no object with this field. */
static const struct node *json_field(struct str text, const char *name, struct arena *a)
{
    return node_member(node_read(arena_str(a, text), a), name);
}

/* Each task returns its error, or NULL. */

/* ---------------- the repository ---------------- */

/* `cat` takes a lock, which proves that the repository can be written. */
static const char *open_repository(struct offsite_run *run, struct restic *r, struct buf *out)
{
    const char *const *read_config = RESTIC_ARGS("cat", "config");
    if (!restic_run(r, read_config, out)) {
        if (r->child.was_stopped || !strstr(r->messages.p, "Is there a repository")) return r->error.p;

        /* A new repository in the place of a lost one would hide the loss. */
        if (strs_contain(run->work->names, run->work->n_names, r->file.location))
            return arena_textf(r->arena, "the repository is unreachable or gone, and is not created again (%s)",
                               r->error.p);
        if (r->file.traits.has_doubtful_password) return "no repository is created: " OFFSITE_DOUBTFUL_PASSWORD;
        if (!restic_run(r, RESTIC_ARGS("init"), out) || !restic_run(r, read_config, out)) return r->error.p;
    }

    const struct node *id = json_field(buf_str(out), "id", r->arena);
    if (!id || !id->string.n) return "restic has not shown the repository's id";
    run->result.repository_id = id->string;
    run->result.location = r->file.location;
    return NULL;
}

static const char *list_copies(struct offsite_run *run, struct restic *r, struct buf *out)
{
    const char *tags = layout_tags(run->work, r->arena), *of_notes = layout_note_tags(run->work, r->arena);
    if (!restic_run(r, RESTIC_ARGS("snapshots", "--no-lock", "--json", "--tag", tags, "--tag", of_notes), out))
        return r->error.p;
    if (!layout_read_copies(buf_str(out), &run->lineage, &run->result.list, &run->result.rival, r->arena))
        return "restic's list is unreadable";

    /* The tag of a dump was written before its size was known. Keep that estimate if the sizes cannot be read. */
    if (!strstr(buf_cstr(out), "\"dump=1\"")) return NULL;
    tags = arena_textf(r->arena, "%s,dump=1", tags);
    if (restic_run(r, RESTIC_ARGS("find", "--no-lock", "--json", "--tag", tags, "*.tar"), out))
        layout_read_sizes(buf_str(out), &run->result.list);
    return NULL;
}

static const char *clean_up(struct restic *r, const char *const *args, struct buf *out)
{
    if (!restic_run(r, args, out)) return r->error.p;

    /* Some versions exit with status 0 after this. */
    return strstr(r->messages.p, "unable to remove") ? "the repository does not let restic remove files" : NULL;
}

static const char *forget_snapshots(const struct str *ids, uint32_t n, struct restic *r, struct buf *out)
{
    assert(n > 0);
    const char **args = ARENA_ARRAY(r->arena, const char *, n + 2);
    args[0] = "forget";
    for (uint32_t i = 0; i < n; i++) args[i + 1] = ids[i].p;
    return clean_up(r, args, out);
}

/* The notes go last, since a copy without its note would count as whole. */
static const char *forget_copies(const struct offsite_work *w, struct restic *r, struct buf *out)
{
    const char *error = forget_snapshots(w->names, w->n_names, r, out);
    return error || !w->n_notes ? error : forget_snapshots(w->notes, w->n_notes, r, out);
}

/* ---------------- writing a copy ---------------- */

/* --force: restic has no use for a parent, and would load all snapshots to find one. */
static bool start_snapshot(struct restic *r, const char *file, const char *tags, const char *more_tags)
{
    return restic_start(r, CHILD_READS_DATA,
                        RESTIC_ARGS("backup", "--json", "--force", "--host=aurora", "--stdin", "--stdin-filename", file,
                                    "--tag", tags, "--tag", more_tags));
}

static bool start_backup(const struct offsite_run *run, struct restic *r, const char *more_tags)
{
    const struct offsite_work *w = run->work;
    more_tags = arena_textf(r->arena, "%s%s%s", more_tags, layout_transfer_tag(w, r->arena),
                            layout_lineage_tags(&run->lineage, r->arena));
    return start_snapshot(r, layout_path(w->item, r->arena) + 1, layout_tags(w, r->arena), more_tags);
}

/* Only the end of its input lets restic save a snapshot. */
static const char *commit_backup(struct offsite_run *run, struct restic *r)
{
    child_end_input(&r->child);
    if (!restic_finish(r)) return r->error.p;

    for (struct str rest = r->messages; rest.n;) {
        const struct node *id = json_field(str_cut(&rest, '\n'), "snapshot_id", r->arena);
        const struct node *bytes = id ? node_member(id->parent, "total_bytes_processed") : NULL;
        if (!bytes || !id->string.n || !text_parse_i64(bytes->source, &run->result.bytes)) continue;
        run->result.copy_id = id->string;
        return NULL;
    }
    return "restic has not named the new snapshot";
}

/* What restic says comes first, because its failure also fails the writer. */
static const char *abandon(struct restic *r, const char *why)
{
    child_stop(&r->child);
    (void)restic_finish(r);
    return arena_str(r->arena, r->error.n ? r->error : str_c(why)).p;
}

struct state_writer {
    struct offsite_run *run;
    int fd, err;
    struct buf err_text;
    atomic_bool is_done;
};

static void write_state(void *writer)
{
    struct state_writer *w = writer;
    w->err = state_copy_write(w->run->flags, w->run->backup_name, w->fd, &w->run->is_cancelled, &w->err_text);
    w->is_done = true;
}

/* The writer has a thread of its own, so that this one can end a restic that has stopped reading. */
static const char *copy_state(struct offsite_run *run, struct restic *r)
{
    if (!start_backup(run, r, run->state_tags)) return r->error.p;

    uv_thread_t thread;
    struct state_writer w = { .run = run, .fd = r->child.data_fd };
    if (uv_thread_create(&thread, write_state, &w) != 0) return abandon(r, "the leader cannot start a thread");
    while (!w.is_done && child_goes_on(&r->child)) uv_sleep(STATE_POLL_MS);
    if (!w.is_done) child_stop(&r->child);
    (void)uv_thread_join(&thread);

    const char *error = w.err ? abandon(r, buf_cstr(&w.err_text)) : commit_backup(run, r);
    buf_release(&w.err_text);
    return error;
}

static bool feed(struct restic *r, const struct buf *bytes, struct archive_sum *sum)
{
    archive_sum_add(sum, bytes->data, bytes->len);
    return child_write(&r->child, bytes->data, bytes->len);
}

/* Records what the copy that `writer` is about to save lacks. */
static const char *save_note(struct offsite_run *run, const struct restic *writer, struct buf *lacks)
{
    struct restic r = *writer;
    run->result.lacks = arena_str(r.arena, buf_str(lacks));
    const char *more_tags = layout_lacks_tags(run->work, run->result.lacks, r.arena);
    if (!start_snapshot(&r, LAYOUT_NOTE_FILE, layout_note_tags(run->work, r.arena), more_tags)) return r.error.p;
    if (!restic_begin_input(&r, lacks)) return r.error.p;

    child_end_input(&r.child);
    return restic_finish(&r) ? NULL : r.error.p;
}

static const char *copy_data(struct offsite_run *run, struct restic *r, struct buf *head)
{
    /* The size is a tag, so restic starts only when the sender has told it. */
    struct handover *h = &run->handover;
    enum relay_status status = RELAY_OK;
    for (int i = 0; i < 2 && status == RELAY_OK; i++) {
        status = handover_ask(h, HANDOVER_GET, NULL);
        buf_add(head, h->piece.data, h->piece.len);
    }
    if (status == RELAY_FAILED) return INTERRUPTED;

    /* The sender has found no change, so restic is not needed. */
    if (run->work->may_be_empty && status == RELAY_EOF && !head->len)
        return handover_ask(h, HANDOVER_DONE, NULL) == RELAY_OK ? NULL : INTERRUPTED;

    struct archive_sum sum = { 0 };
    archive_sum_add(&sum, head->data, head->len);
    run->result.is_dump = sum.is_dump;

    long long bytes = (long long)head->len;
    if (status != RELAY_EOF && h->expected_bytes > bytes) bytes = h->expected_bytes;
    struct str tags = arena_strf(r->arena, "bytes=%lld", bytes);
    if (sum.is_dump) tags = arena_strf(r->arena, "%s,dump=1,volume=%lld", tags.p, (long long)h->expected_bytes);
    if (!start_backup(run, r, tags.p)) return r->error.p;
    if (!restic_begin_input(r, head)) return r->error.p;
    bool is_fed = true;
    while (is_fed && (status = handover_ask(h, HANDOVER_GET, &r->child)) == RELAY_OK) is_fed = feed(r, &h->piece, &sum);
    if (!is_fed || status != RELAY_EOF) return abandon(r, INTERRUPTED);

    const char *damage = archive_verdict_problem(archive_sum_verdict(&sum));
    if (damage) return abandon(r, damage);
    if (handover_ask(h, HANDOVER_DONE, &r->child) != RELAY_OK) return abandon(r, INTERRUPTED);

    const char *error = h->lacks.len ? save_note(run, r, &h->lacks) : NULL;
    return error ? abandon(r, error) : commit_backup(run, r);
}

/* ---------------- reading a copy ---------------- */

static bool read_piece(struct restic *r, struct buf *piece)
{
    buf_reset(piece);
    while (piece->len < LIMIT_TRANSFER_PIECE_BYTES)
        if (!child_read(&r->child, piece, LIMIT_TRANSFER_PIECE_BYTES - piece->len)) break;
    return piece->len > 0;
}

/* Tells the core the copy's size, and for a dump that of its volume. */
static const char *announce_size(struct offsite_run *run, struct restic *r, struct buf *out)
{
    if (!restic_run(r, RESTIC_ARGS("ls", "--no-lock", "--json", run->work->copy_id.p), out)) return r->error.p;

    /* The first line describes the snapshot. */
    struct str rest = buf_str(out);
    run->handover.volume_bytes = layout_read_volume_bytes(str_cut(&rest, '\n'), r->arena);
    while (rest.n) {
        const struct node *size = json_field(str_cut(&rest, '\n'), "size", r->arena);
        int64_t bytes;
        if (size && text_parse_i64(size->source, &bytes) && bytes > 0) run->handover.announced_bytes = bytes;
    }
    return NULL;
}

/* Delays a dump by the length of its tail, which is then in `held`. */
static void withhold_tail(struct buf *piece, struct buf *held)
{
    buf_add(held, piece->data, piece->len);
    size_t n = held->len > DUMP_TAIL_BYTES ? held->len - DUMP_TAIL_BYTES : 0;
    buf_reset(piece);
    buf_add(piece, held->data, n);
    buf_consume(held, n);
}

/* Without the cache, a verification reads all that a new machine would need. */
static const char *read_copy(struct offsite_run *run, struct restic *r, struct buf *scratch)
{
    const struct offsite_work *w = run->work;
    bool sends = w->task != OFFSITE_VERIFY;
    const char *error = sends ? announce_size(run, r, scratch) : NULL;
    if (error) return error;

    const char *path = layout_path(w->item, r->arena);
    if (!restic_start(r, CHILD_WRITES_DATA, RESTIC_ARGS("dump", "--no-lock", "--no-cache", w->copy_id.p, path)))
        return r->error.p;

    struct handover *h = &run->handover;
    struct archive_sum sum = { 0 };
    buf_reset(scratch);
    while (read_piece(r, &h->piece)) {
        archive_sum_add(&sum, h->piece.data, h->piece.len);
        run->result.bytes += (int64_t)h->piece.len;
        if (w->task == OFFSITE_DOWNLOAD && sum.is_dump) withhold_tail(&h->piece, scratch);
        if (sends && handover_ask(h, HANDOVER_PUT, NULL) != RELAY_OK) return abandon(r, INTERRUPTED);
    }
    if (!restic_finish(r)) return r->error.p;

    const char *damage = archive_verdict_problem(archive_sum_verdict(&sum));
    if (damage || !sends) return damage;

    /* Only a dump whose checksum is right gets the tail that has none. */
    if (scratch->len) {
        buf_adds(&h->piece, DUMP_EDITABLE_TAIL);
        if (handover_ask(h, HANDOVER_PUT, NULL) != RELAY_OK) return INTERRUPTED;
    }
    return handover_ask(h, HANDOVER_DONE, NULL) == RELAY_OK ? NULL : INTERRUPTED;
}

/* ---------------- any task ---------------- */

static const char *perform(struct offsite_run *run, struct restic *r, struct buf *scratch)
{
    /* The file is read each time, so new keys need no reload. */
    const char *problem = offsite_file_read(flag_text(run->flags, FLAG_offsite_file), &r->file, r->arena);
    if (problem) return arena_textf(r->arena, "-offsite_file: %s", problem);
    run->has_traits = true;
    run->traits = r->file.traits;

    enum offsite_task task = run->work->task;
    if (task == OFFSITE_OPEN) return open_repository(run, r, scratch);
    if (task == OFFSITE_COPY_STATE) return copy_state(run, r);
    if (task == OFFSITE_COPY_DATA) return copy_data(run, r, scratch);
    if (task == OFFSITE_LIST) return list_copies(run, r, scratch);
    if (task == OFFSITE_FORGET) return forget_copies(run->work, r, scratch);

    if (task == OFFSITE_REINDEX) return clean_up(r, RESTIC_ARGS("rebuild-index"), scratch);

    /* Backups wait meanwhile, so one run repacks only so much. */
    if (task == OFFSITE_PRUNE) return clean_up(r, RESTIC_ARGS("prune", "--max-repack-size=5G"), scratch);

    assert(task == OFFSITE_RESTORE || task == OFFSITE_DOWNLOAD || task == OFFSITE_VERIFY);
    return read_copy(run, r, scratch);
}

void offsite_perform(struct offsite_run *run)
{
    struct restic r = { .is_cancelled = &run->is_cancelled, .arena = &run->arena };
    r.children_path = arena_textf(r.arena, "%s/" LOCKS_CHILDREN_FILE, flag_text(run->flags, FLAG_backup_dir));
    struct buf scratch = { 0 };
    run->result.error = str_c(perform(run, &r, &scratch));
    buf_release(&scratch);
}
