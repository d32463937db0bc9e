/* How backups share the lock (core/operation/lock.h). A scheduled backup that dumps or stops its instance gives way to
 * all other work. So that frequent releases do not end the backups, it does so only once, or for an hour. It then waits
 * in order, as a requested one does. */
#include "core/platform/backup/offsite/offsite_impl.h"

#include "core/operation/lock.h"
#include "core/record/record.h"
#include "core/store/update_status.h"
#include "core/update/engine.h"

#define PATIENCE_MS HOUR_MS
#define RUN_PATIENCE_MS (5 * MINUTE_MS) /* for which a batch job that was there first may be a migration */
#define PLACE_MS (MINUTE_MS / 2)        /* for which the place outlasts the wait, while the repository is opened */
#define DEPLOYMENT_REVIEW_MS (MINUTE_MS / 6)

enum { PLACE_REVIEW_MS = 1000 };

/* ---------------- a backup that is due ---------------- */

bool offsite_gives_way(const struct sched *s, const struct item *it, bool is_requested)
{
    const struct api_stored_offsite_item *r = &it->stored;
    return !is_requested && !r->aborts && (!r->put_off_ms || s->wall_ms - r->put_off_ms < PATIENCE_MS);
}

static bool review_place(struct sched *s, struct job_claim *c)
{
    return s->mono_ms - c->wanted_ms < PLACE_MS;
}

static const struct lock_claim *find_recent_run(struct sched *s, const struct api_job_key *job)
{
    for (const struct lock_claim *c = lock_claims(s, job); c; c = c->next) {
        const struct job *j = c->scope == LOCK_DEPLOYMENT ? store_job(s->store, c->key) : NULL;
        const struct api_stored_run *run = j && j->record ? run_in_progress(j->record) : NULL;
        if (run && s->wall_ms - run->started_ms < RUN_PATIENCE_MS) return c;
    }
    return NULL;
}

struct str offsite_await_lock(struct sched *s, struct item *it, enum transfer_access access, bool is_requested)
{
    static const struct job_claim_kind place_kind = { CLAIM_OF_BACKUP, PLACE_REVIEW_MS, review_place };
    if (access != ACCESS_STOP && access != ACCESS_DUMP) return (struct str){ 0 };

    struct lock_claim newcomer = { .rank = LOCK_BACKGROUND, .key = it->api->job, .since_ms = INT64_MAX };
    struct lock_claim *claim = &newcomer;
    if (!offsite_gives_way(s, it, is_requested)) {
        if (!it->stored.put_off_ms) THRIFT_SET(&it->stored, put_off_ms, s->wall_ms);
        claim = &job_claim_of(s, &place_kind, it->api->job)->claim;
        claim->noun = "the backup";
        claim->since_ms = it->stored.put_off_ms;
    }
    claim->scope = access == ACCESS_DUMP ? LOCK_DUMP : LOCK_DATA;
    const struct lock_claim *obstacle = claim == &newcomer ? lock_obstacle(s, claim) : lock_demand(s, claim);

    /* A user's request goes ahead of a batch job, which may itself have made the request. */
    if (!obstacle && access == ACCESS_DUMP && !is_requested) obstacle = find_recent_run(s, it->api->job);
    if (!obstacle) return (struct str){ 0 };

    if (!it->stored.put_off_ms) THRIFT_SET(&it->stored, put_off_ms, s->wall_ms);
    return arena_strf(&s->step.scratch, "%s is in progress", lock_explain(s, obstacle).p);
}

void offsite_leave_queue(struct sched *s, const struct item *it)
{
    job_claim_end(s, CLAIM_OF_BACKUP, it->api->job);
}

void offsite_note_abort(struct sched *s, struct item *it)
{
    THRIFT_SET(&it->stored, put_off_ms, s->wall_ms);
    THRIFT_SET(&it->stored, aborts, 1);
}

/* ---------------- batch jobs and updates ---------------- */

/* What the job is doing that may change a database's tables; NULL: nothing. */
static const char *find_deployment(struct sched *s, const struct job *j)
{
    if (!j || !j->record) return NULL;
    if (j->record->kind == API_JOB_KIND_BATCH) return run_in_progress(j->record) ? "the run" : NULL;

    const struct api_job_update_details *d = j->active_update;
    if (!d || !update_in(d->update->summary->state->status, UPDATES_ROLLING)) return NULL;
    return update_is_in_place(d) || update_is_stuck(s, j) ? NULL : "the update";
}

static bool review_deployment(struct sched *s, struct job_claim *c)
{
    return find_deployment(s, store_job(s->store, c->claim.key)) != NULL;
}

/* A deployment never holds the lock. From the last place in the queue, it keeps only background work away. */
void offsite_note_deployment(struct sched *s, const struct api_job_key *key)
{
    static const struct job_claim_kind kind = { CLAIM_OF_DEPLOYMENT, DEPLOYMENT_REVIEW_MS, review_deployment };
    const char *noun = find_deployment(s, store_job(s->store, key));
    if (!noun) {
        job_claim_end(s, CLAIM_OF_DEPLOYMENT, key);
        return;
    }

    struct job_claim *own = job_claim_of(s, &kind, key);
    bool is_run = store_job(s->store, key)->record->kind == API_JOB_KIND_BATCH;
    own->claim.scope = LOCK_DEPLOYMENT;
    own->claim.noun = noun;
    own->claim.since_ms = INT64_MAX;
    job_claim_set_remedy(own, is_run ? "job stop" : "update abort", job_key_text(key, &s->step.scratch));
    (void)lock_demand(s, &own->claim);
}
