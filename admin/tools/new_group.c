#include "admin/tools/new_group.h"

#include "admin/tools/group_session.h"
#include "admin/tools/salvage.h"
#include "core/base/err.h"
#include "core/base/group_features.h"
#include "log/disk/membership_file.h"
#include "log/membership_wire.h"

#include <assert.h>
#include <inttypes.h>
#include <time.h>
#include <uv.h>

struct founding {
    const struct new_group_config *c;
    const char *path;
    struct storage_metadata metadata;
    struct salvage salvage;
    struct group_session *session;
    struct quorum_record record; /* the group's, as it was found */
};

/* ---- whether it may be done ---- */

static int check_flags(const struct flags *f, struct buf *why)
{
    int64_t quorum = flag_int(f, FLAG_native_log_quorum_size);
    if (quorum != 1)
        buf_addf(why, "the new group has one voter, so -native_log_quorum_size must be 1 (got %" PRId64 ")", quorum);
    else if (!group_session_is_configured(f))
        buf_adds(why, "the group has to be changed, too: -zk_endpoints and -native_log_zk_group_path are needed");
    else
        return 0;
    return ERR_INVALID;
}

/* A replica that the record does not list may be a second survivor, whose group would replace that of the first. */
static int check_group(const struct founding *f, unsigned members, struct buf *why)
{
    if (members)
        buf_addf(why,
                 "%u schedulers are registered: stop all of them first (one that was killed disappears when its "
                 "session expires)",
                 members);
    else if (storage_is_superseded(f->c->storage) && !f->c->force)
        buf_adds(why, "a restore has replaced this log, or another replica has begun a new group already, whose "
                      "changes would be lost; use a directory of that group, or add --force");
    else if (storage_is_rejected(f->c->storage) && !f->c->force)
        buf_adds(why, "another log has kept this directory out; if a restore has replaced this log, the changes since "
                      "would be lost; use a directory of that group, or add --force");
    else if (f->record.size && !quorum_has_seen(&f->record, f->metadata.id) && !f->c->force)
        buf_adds(why, "the group's record does not list this replica: it had no vote, or another replica has begun a "
                      "new group already, whose changes would be lost; use a voter's directory, or add --force");
    else
        return 0;
    return ERR_INVALID;
}

/* ---- what may be lost ---- */

static void print_time(FILE *out, int64_t ms)
{
    char text[32];
    struct tm tm;
    time_t seconds = (time_t)(ms / 1000);
    if (ms && gmtime_r(&seconds, &tm) && strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm))
        (void)fprintf(out, "; last timestamp %s", text);
    (void)fputc('\n', out);
}

static void report_positions(const struct founding *f)
{
    const struct salvage *s = &f->salvage;
    FILE *out = f->c->out;
    (void)fprintf(out, "kept: positions %" PRIu64 " to %" PRIu64 ", of which %" PRIu64 " are not known to be chosen",
                  s->begin, s->keep_below - 1, s->keep_below - s->learned_below);
    print_time(out, s->kept_ms);

    if (s->keep_below > s->end) {
        (void)fprintf(out, "dropped: nothing that this replica has\n");
        return;
    }
    (void)fprintf(out,
                  "dropped: positions %" PRIu64 " to %" PRIu64 ", with %" PRIu64
                  " records, since the first is missing or in doubt",
                  s->keep_below, s->end, s->dropped_records);
    print_time(out, s->dropped_ms);
}

/* The own mark counts too: it is ahead of a directory that was restored from an old image. */
static void report_marks(const struct founding *f)
{
    uint64_t last_kept = f->salvage.keep_below - 1;
    FILE *out = f->c->out;
    for (unsigned i = 0; i < f->record.n_seen; i++) {
        uint64_t replica = f->record.seen[i], end = 0;
        bool has_mark = group_session_mark(f->session, replica, &end);
        if (replica == f->metadata.id && end <= f->salvage.end) continue;

        (void)fprintf(out, "replica %016" PRIx64 "%s: ", replica, replica == f->record.replica ? " (led last)" : "");
        if (!has_mark)
            (void)fprintf(out, "ZooKeeper does not say how far it got\n");
        else if (end > last_kept)
            (void)fprintf(out, "reached position %" PRIu64 ", so at least %" PRIu64 " positions are lost\n", end,
                          end - last_kept);
        else
            (void)fprintf(out, "reached position %" PRIu64 " or later\n", end);
    }
    (void)fprintf(out,
                  "any write after position %" PRIu64 " is lost, even if it was acknowledged; the scheduler kills "
                  "tasks that it does not know\n",
                  last_kept);
}

static int keep_copy(const struct founding *f, struct buf *why)
{
    struct buf copy = { 0 };
    int err = salvage_keep_copy(f->path, &f->salvage, &copy, why);
    if (copy.len) (void)fprintf(f->c->out, "copy with the dropped records: %s\n", buf_cstr(&copy));
    buf_release(&copy);
    if (!err) return 0;

    /* The last replica may be on a full or failing disk. */
    if (f->c->force) {
        (void)fprintf(f->c->out, "%s\n", buf_cstr(why));
        buf_reset(why);
        return 0;
    }
    buf_adds(why, "; nothing was changed; correct that, or add --force to go on without a copy");
    return err;
}

/* ---- the new identity ---- */

/* All zero if the directory has none. */
static struct membership stored_membership(const struct founding *f)
{
    struct buf bytes = { 0 };
    struct membership stored = { 0 };
    struct replica_role role;
    enum membership_fit fit;
    if (membership_file_read(f->path, &f->metadata, &bytes, &fit) == 0 && bytes.len)
        (void)membership_stored_decode(bytes.data, bytes.len, &stored, &role);
    buf_release(&bytes);
    return stored;
}

static struct membership first_membership(const struct founding *f, int64_t now_ms)
{
    /* Whatever the clock says, the count of a former member must be behind the record's. */
    struct membership parent = stored_membership(f);
    uint32_t changes = f->metadata.changes;
    if (parent.changes > changes) changes = parent.changes;
    if (f->record.changes > changes) changes = f->record.changes;

    struct membership m;
    membership_init(&m, 1, generation_after(changes, generation_at(now_ms)));
    m.origin.parent = parent.log;
    int rv = uv_random(NULL, NULL, &m.log, sizeof(m.log), 0, NULL);
    assert(rv == 0);
    m.log |= 1;
    membership_begin_epoch(&m);
    membership_fill_place(&m, &(struct voter){ .id = f->metadata.id, .features = GROUP_FEATURES_OWN });
    assert(membership_is_valid(&m));
    return m;
}

static int store_identity(const struct founding *f, const struct membership *m)
{
    struct buf stored = { 0 };
    struct storage_metadata metadata = { .status = REPLICA_VOTING,
                                         .promised = f->metadata.promised,
                                         .quorum = 1,
                                         .id = f->metadata.id,
                                         .seen = { f->metadata.id },
                                         .n_seen = 1,
                                         .changes = m->changes };
    membership_stored_encode(m, (struct replica_role){ .voter = metadata.id }, &stored);
    struct storage_batch batch = { .metadata = &metadata,
                                   .membership = { (const char *)stored.data, (uint32_t)stored.len } };
    int err = storage_write(f->c->storage, &batch);
    buf_release(&stored);
    return err;
}

static int found_group(const struct founding *f, struct buf *why)
{
    int64_t now_ms = 0;
    int err = group_session_time(f->session, &f->record, &now_ms);
    if (err) return err;

    struct membership m = first_membership(f, now_ms);
    struct quorum_record record = { 0 }; /* no replica has led yet */
    quorum_list_voters(&record, &m);
    err = group_session_write(f->session, &record);
    if (err) return err;

    err = salvage_apply(f->c->storage, &f->salvage, f->metadata.promised);
    if (!err) err = store_identity(f, &m);
    if (!err) err = storage_unmark_superseded(f->c->storage);
    if (err) {
        buf_addf(why, "log directory %s: %s; correct that, and run this command again", f->path,
                 storage_error(f->c->storage));
        return err;
    }
    if (storage_unmark_rejected(f->c->storage) != 0) {
        buf_addf(why, "log directory %s: cannot remove the file REJECTED; correct that, and run this command again",
                 f->path);
        return ERR_IO;
    }
    (void)fprintf(f->c->out,
                  "log directory %s: is the only voter of the new log %016" PRIx64 "\n"
                  "start this scheduler with -native_log_quorum_size=1; start the others with that flag and empty "
                  "directories, and run `aurora_admin replica add` for each\n",
                  f->path, m.log);
    return 0;
}

/* ---- the command ---- */

static int survey_directory(struct founding *f, struct buf *why)
{
    struct buf problem = { 0 };
    bool has_metadata = storage_metadata(f->c->storage, &f->metadata);
    assert(has_metadata);
    int err = salvage_survey(f->c->storage, &f->salvage, &problem);
    if (err) buf_addf(why, "log directory %s: %s", f->path, buf_cstr(&problem));
    buf_release(&problem);
    return err;
}

int new_group(const struct new_group_config *c, struct buf *why)
{
    struct founding f = { .c = c, .path = flag_text(c->flags, FLAG_native_log_file_path) };
    unsigned members = 0;
    int err = check_flags(c->flags, why);
    if (!err) err = survey_directory(&f, why);
    if (!err) err = group_session_open(c->flags, why, &f.session);
    if (!err) err = group_session_read(f.session, &members, &f.record);
    if (!err) err = check_group(&f, members, why);

    /* The report comes before the change, since a retry no longer sees what an interrupted run has dropped. */
    if (!err) {
        report_positions(&f);
        report_marks(&f);
        if (c->dry_run) (void)fprintf(c->out, "dry run: nothing changed\n");
        (void)fflush(c->out);
    }
    if (!err && !c->dry_run) err = keep_copy(&f, why);
    if (!err && !c->dry_run) err = found_group(&f, why);
    group_session_close(f.session);
    salvage_release(&f.salvage);
    return err;
}
