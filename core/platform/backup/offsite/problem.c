/* The problems of off-site backups. If several items share a problem, the first one that a sweep visits supplies its
 * reason. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/status/problems.h"
#include "core/volumes/restore.h"

#define RUN_PATIENCE_MS (6 * HOUR_MS)
#define FIRST_LOAD_PATIENCE_MS DAY_MS
#define LOAD_PATIENCE_MS (14 * DAY_MS)
#define RIVAL_SILENCE_MS (2 * HOUR_MS)    /* a cluster that runs copies its state each hour */
#define CLEANUP_PATIENCE_MS (2 * HOUR_MS) /* by then a killed leader's lock has expired */

/* A problem that has been reported. Those of the present sweep are at the end of the map. */
struct trouble {
    struct map_link by_key; /* first member; the kind as one byte, and the subject */
    uint64_t sweep;
};

static void report(struct sched *s, enum problem_kind kind, struct str subject, int64_t since_ms, struct str reason)
{
    struct offsite *all = s->offsite;
    struct str key = arena_strf(&s->step.scratch, "%c%s", kind, subject.p);
    struct trouble *t = (struct trouble *)map_find(&all->troubles, key);
    if (t && t->sweep == all->sweeps) return;

    if (t) map_delete(&all->troubles, t);
    t = map_add_new(&all->troubles, key, sizeof(*t));
    t->sweep = all->sweeps;
    problem_set(s, kind, subject, since_ms, reason);
}

bool offsite_end_next_problem(struct sched *s)
{
    const struct trouble *t = (const struct trouble *)s->offsite->troubles.first;
    if (!t || t->sweep == s->offsite->sweeps) return false;
    const char *key = t->by_key.key.p;
    problem_end(s, (enum problem_kind)key[0], str_c(key + 1));
    map_delete(&s->offsite->troubles, s->offsite->troubles.first);
    return true;
}

/* When the item's backup becomes overdue. That depends only on the last success, so a backup that is never attempted is
 * reported too. */
static int64_t overdue_ms(const struct item *it)
{
    if (it->runs && it->stored.uncopied_run_ms) return it->stored.uncopied_run_ms + RUN_PATIENCE_MS;

    /* The copies of a cron job grow old too if it is stopped, or its runs fail. */
    int64_t from_ms = it->stored.scheduled_since_ms;
    if (it->api->copied_ms > from_ms) from_ms = it->api->copied_ms;
    int64_t second_ms = offsite_next_time(it, offsite_next_time(it, from_ms));
    return second_ms == NEVER ? NEVER : second_ms + (it->runs ? RUN_PATIENCE_MS : HOUR_MS);
}

static const char *name_of(const struct item *it, struct arena *a)
{
    if (!it->api->job) return "the scheduler's state";
    if (it->instance != SHARED_DIRECTORY) return arena_textf(a, "instance %d", it->instance);
    return arena_textf(a, "the shared directory %s", job_key_text(it->api->job, a).p);
}

static struct str why_overdue(const struct sched *s, const struct item *it, struct arena *a)
{
    if (!it->api->copy_id.p) return arena_strf(a, "There is no off-site copy of %s.", name_of(it, a));
    long long hours = (s->wall_ms - it->api->copied_ms) / HOUR_MS;
    return arena_strf(a, "The newest off-site copy of %s is %lld h old.", name_of(it, a), hours);
}

/* Keeps the errors of a job's data out of its problems: they may name a file or quote a row, and all users and the
 * receivers of notifications can read problems. */
static const char *public_error(const struct item *it, struct str error)
{
    return it->api->job ? "'aurora volume list' shows why" : error.p;
}

/* Reports dumps that no rehearsal has loaded for too long, whatever has prevented that. */
static void note_unloaded(struct sched *s, const struct item *it, struct str subject)
{
    if (!it->stored.dumped_since_ms || it->api->load_error.p) return;
    int64_t since_ms = it->stored.dumped_since_ms + FIRST_LOAD_PATIENCE_MS;
    if (it->api->loaded_copy_id.p && since_ms < it->api->loaded_ms + LOAD_PATIENCE_MS)
        since_ms = it->api->loaded_ms + LOAD_PATIENCE_MS;
    if (since_ms > s->wall_ms) return;

    const char *advice = "Set data.backup.rehearse to true, or to false to do without.";
    if (it->api->rehearsed) advice = "See 'aurora volume list', and try 'aurora volume restore --rehearse'.";
    const char *when = it->api->loaded_copy_id.p ? "for two weeks" : "so far";
    struct arena *a = &s->step.scratch;
    report(s, PROBLEM_VOLUME_BACKUP_OVERDUE, subject, since_ms,
           arena_strf(a, "No rehearsal has loaded a dump of %s %s. %s", name_of(it, a), when, advice));
}

/* The words by which `aurora volume backup` names the item. */
static const char *argument_for(const struct item *it, struct arena *a)
{
    const char *job = job_key_text(it->api->job, a).p;
    if (it->instance == SHARED_DIRECTORY) return arena_textf(a, "--shared %s", job);
    return arena_textf(a, "%s/%d", job, it->instance);
}

/* Reports a volume that is in use, has lost its schedule, and has had no copy since. */
static void note_end(struct sched *s, const struct item *it, struct str subject)
{
    bool had_copies = it->stored.repository_id.p != NULL;
    if (it->api->scheduled || !it->is_in_use || !had_copies) return;
    if (it->api->copied_ms >= it->stored.scheduled_since_ms) return;

    struct arena *a = &s->step.scratch;
    report(s, PROBLEM_VOLUME_BACKUP_ENDED, subject, it->stored.scheduled_since_ms,
           arena_strf(a,
                      "The backups of %s have ended, because the job has no data.backup. Add it again, or confirm the "
                      "end with a last copy: 'aurora volume backup %s', with --stop or --live.",
                      name_of(it, a), argument_for(it, a)));
}

static void note_shrinkage(struct sched *s, const struct item *it, enum problem_kind kind, struct str subject)
{
    struct arena *a = &s->step.scratch;
    const struct api_offsite_item *large = offsite_before_shrinkage(s, it, a);
    if (!large) return;
    report(s, kind, subject, it->api->copied_ms,
           arena_strf(a,
                      "The copy of %s has shrunk from %lld MB to %lld MB. If data is lost, restore the copy %.*s. "
                      "Otherwise confirm it: 'aurora volume backup %s'.",
                      name_of(it, a), (long long)large->bytes >> 20, (long long)it->api->bytes >> 20,
                      STR_ARG(large->copy_id), argument_for(it, a)));
}

/* Reports that a cluster which has made copies has no repository any more. */
static void note_missing_file(struct sched *s, const struct item *state)
{
    if (!state->api->copy_id.p || s->offsite->traits.is_given_up) return;

    /* A rehearsal has the records of the original cluster, and must make no copies. */
    if (restore_is_rehearsal(s->store)) return;

    report(s, PROBLEM_OFFSITE_ENDED, STR(""), state->api->copied_ms,
           STR("The off-site backups have ended, because the leading scheduler has no -offsite_file. Give it again, "
               "or confirm the end with the flag -offsite_read_only=true."));
}

void offsite_note_problems(struct sched *s, const struct item *it)
{
    struct arena *a = &s->step.scratch;
    bool is_volume = it->api->kind == API_OFFSITE_KIND_VOLUME;
    struct str subject = is_volume ? job_key_text(it->api->job, a) : STR("");
    enum problem_kind failing = is_volume ? PROBLEM_VOLUME_BACKUP_FAILING : PROBLEM_OFFSITE_FAILING;
    enum problem_kind overdue = is_volume ? PROBLEM_VOLUME_BACKUP_OVERDUE : PROBLEM_OFFSITE_OVERDUE;
    int64_t since_ms = overdue_ms(it);

    if (offsite_mode(s) == OFFSITE_OFF) {
        if (!it->api->job) note_missing_file(s, it);
        if (is_volume && since_ms <= s->wall_ms)
            report(s, overdue, subject, since_ms,
                   STR("The job has data.backup, but the leading scheduler has no -offsite_file."));
        return;
    }

    /* Report a failed backup only if the item has a schedule. Otherwise no later backup would end the problem. */
    if (it->api->error.p && it->api->scheduled)
        report(s, failing, subject, it->stored.failing_since_ms,
               arena_strf(a, "The backup of %s has failed: %s.", name_of(it, a), public_error(it, it->api->error)));
    if (it->api->verify_error.p)
        report(s, failing, subject, it->stored.verify_attempt_ms,
               arena_strf(a, "The copy of %s cannot be read back: %s.", name_of(it, a),
                          public_error(it, it->api->verify_error)));
    if (it->api->load_error.p)
        report(
            s, failing, subject, it->api->copied_ms,
            arena_strf(a, "The dump of %s does not load: %s.", name_of(it, a), public_error(it, it->api->load_error)));
    if (since_ms <= s->wall_ms) report(s, overdue, subject, since_ms, why_overdue(s, it, a));
    if (is_volume) note_unloaded(s, it, subject);
    if (is_volume) note_end(s, it, subject);
    note_shrinkage(s, it, is_volume ? PROBLEM_VOLUME_BACKUP_SHRUNK : PROBLEM_OFFSITE_SHRUNK, subject);
}

static void note_rival(struct sched *s)
{
    const struct offsite_rival *rival = &s->offsite->rival;
    struct arena *a = &s->step.scratch;
    long long generation = rival->generation;
    if (!rival->copied_ms) return;

    /* Report a newer generation for as long as its copies exist, even if its cluster is gone: restores choose it. */
    if (rival->is_newer) {
        report(s, PROBLEM_OFFSITE_RIVAL, STR(""), rival->generation,
               arena_strf(a,
                          "This cluster has been restored elsewhere, as generation %lld, so restores pass over the "
                          "copies that it makes now. Turn it off. If it is the one to keep, turn off the other, and "
                          "let restic forget the snapshots with the tag generation=%lld.",
                          generation, generation));
        return;
    }

    if (rival->copied_ms < s->offsite->listed_state_ms - RIVAL_SILENCE_MS) return;
    report(s, PROBLEM_OFFSITE_RIVAL, STR(""), rival->copied_ms,
           arena_strf(a,
                      "A server that this cluster has replaced is making off-site copies again (generation %lld), so "
                      "its jobs run twice. Turn it off. Restores pass over its copies.",
                      generation));
}

void offsite_note_repository_problems(struct sched *s)
{
    note_rival(s);
    if (s->offsite->traits.has_doubtful_password)
        report(s, PROBLEM_OFFSITE_PASSWORD, STR(""), s->wall_ms,
               STR("A shell may read RESTIC_PASSWORD of -offsite_file differently. If it is a command, that text is "
                   "the password: change it with 'aurora-scheduler restic FILE key passwd'. Then write the password "
                   "in single quotes, also in your copy of the file."));

    if (s->offsite->traits.is_append_only) return;
    const struct api_stored_repository *r = offsite_repository(s);
    if (!r->cleanup_error.p || r->cleanup_failed_ms - r->cleanup_failing_since_ms < CLEANUP_PATIENCE_MS) return;
    report(s, PROBLEM_OFFSITE_CLEANUP_FAILING, STR(""), r->cleanup_failing_since_ms,
           arena_strf(&s->step.scratch, "Old copies cannot be removed: %s.", r->cleanup_error.p));
}
