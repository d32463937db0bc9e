/* How backups share the lock (core/operation/lock.h). A backup that dumps or stops its instance does not begin during
 * a release, and a dump is aborted for one. So that frequent releases do not end the backups, one that has been put off
 * for long *insists*: it takes a place in the queue, and then gives way only to a repair. */
#include "core/offsite/offsite_impl.h"

#include "core/operation/lock.h"
#include "core/record/record.h"
#include "core/store/update_status.h"
#include "core/update/engine.h"

#define PATIENCE_MS HOUR_MS
#define REQUEST_PATIENCE_MS (5 * MINUTE_MS) /* half of the time after which a request fails */
#define PLACE_MS (MINUTE_MS / 2)            /* for which the place outlasts the wait, while the repository is opened */
#define DEPLOYMENT_REVIEW_MS (MINUTE_MS / 6)

enum { MOST_ABORTS = 3, PLACE_REVIEW_MS = 1000 };

/* ---------------- a backup that is due ---------------- */

int64_t offsite_insists_since_ms(const struct sched *s, const struct item *it, bool is_requested)
{
    const struct api_stored_offsite_item *r = &it->stored;
    if (!r->put_off_ms) return 0;
    int64_t patience_ms = is_requested ? REQUEST_PATIENCE_MS : PATIENCE_MS;
    return r->aborts >= MOST_ABORTS || s->wall_ms - r->put_off_ms >= patience_ms ? r->put_off_ms : 0;
}

static enum lock_state review_place(struct sched *s, const struct job_claim *c)
{
    return s->mono_ms - c->wanted_ms < PLACE_MS && !c->claim.must_give_way ? LOCK_QUEUED : LOCK_ABSENT;
}

static const struct job_claim_kind place_kind = { LOCK_DUMP, PLACE_REVIEW_MS, review_place };

static void keep_place(struct sched *s, const struct api_job_key *job, int64_t since_ms)
{
    struct lock_claim *place = &job_claim_of(s, &place_kind, job)->claim;
    place->noun = "the overdue backup";
    place->since_ms = since_ms;
    place->insists = true;
    (void)lock_queue(s, place);
}

struct str offsite_await_lock(struct sched *s, struct item *it, enum transfer_access access, bool is_requested)
{
    if (access != ACCESS_STOP && access != ACCESS_DUMP) return (struct str){ 0 };

    int64_t insists_since_ms = offsite_insists_since_ms(s, it, is_requested);
    struct lock_claim claim = {
        .side = LOCK_DUMP, .key = it->api->job, .since_ms = insists_since_ms, .insists = insists_since_ms != 0
    };

    /* A user's request goes ahead of a batch job that was there first, which may itself have made the request. */
    claim.awaits_deployments = access == ACCESS_DUMP && (!is_requested || it->stored.aborts);

    const struct lock_claim *obstacle = lock_obstacle(s, &claim);
    if (!obstacle) return (struct str){ 0 };

    if (!it->stored.put_off_ms) THRIFT_SET(&it->stored, put_off_ms, s->wall_ms);
    if (claim.insists) keep_place(s, it->api->job, insists_since_ms);
    return arena_strf(&s->step.scratch, "%s is in progress", lock_explain(s, obstacle).p);
}

void offsite_leave_queue(struct sched *s, const struct item *it)
{
    job_claim_end(s, &place_kind, it->api->job);
}

void offsite_note_abort(struct sched *s, struct item *it)
{
    if (!it->stored.put_off_ms) THRIFT_SET(&it->stored, put_off_ms, s->wall_ms);
    if (it->stored.aborts < MOST_ABORTS) THRIFT_SET(&it->stored, aborts, it->stored.aborts + 1);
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

static enum lock_state review_deployment(struct sched *s, const struct job_claim *c)
{
    return find_deployment(s, store_job(s->store, c->claim.key)) ? c->claim.state : LOCK_ABSENT;
}

void offsite_note_deployment(struct sched *s, const struct api_job_key *key)
{
    static const struct job_claim_kind kind = { LOCK_DEPLOYMENT, DEPLOYMENT_REVIEW_MS, review_deployment };
    const char *noun = find_deployment(s, store_job(s->store, key));
    if (!noun) {
        job_claim_end(s, &kind, key);
        return;
    }

    struct job_claim *own = job_claim_of(s, &kind, key);
    own->claim.noun = noun;
    own->claim.is_run = store_job(s->store, key)->record->kind == API_JOB_KIND_BATCH;
    job_claim_set_remedy(own, own->claim.is_run ? "job stop" : "update abort", job_key_text(key, &s->step.scratch));

    /* A run that has to wait asks again before each launch: lock_delay_of_run(). */
    if (own->claim.state != LOCK_HELD) (void)lock_take(s, &own->claim);
}
