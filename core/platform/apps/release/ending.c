/* How a release fails and ends: by itself, for a revert or a restore, or because a later release passes it. */
#include "core/platform/apps/release/release_impl.h"

#include "core/base/logline.h"
#include "core/jobs/checks.h"
#include "core/jobspec/jobspec.h"
#include "core/platform/apps/release/passwords.h"
#include "core/update/engine.h"

#include <assert.h>

enum { DETAILS_BYTES = 2048 };

/* ---------------- failures ---------------- */

/* The first job that is not done, or else the last. */
static struct api_job_key *present_job(const struct api_release *r)
{
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (r->jobs[i].state != API_RELEASE_JOB_STATE_DONE || i + 1 == r->n_jobs) return r->jobs[i].key;
    return r->application;
}

void release_note_failure(struct api_release *r, struct api_release_failure failure, struct arena *a)
{
    if (r->failure) return;
    if (!failure.job) failure.job = present_job(r);
    if (failure.details.p) failure.details = utf8_cut(failure.details, DETAILS_BYTES);
    failure.has_is_abort = true;
    r->failure = thrift_clone(&api_release_failure_desc, &failure, a);
}

void execution_fail(struct execution *x, struct api_release_failure failure)
{
    /* Roll a release back, but let a revert continue with its other jobs: the version that it replaces is known to be
     * bad. */
    if (execution_direction(x) == DIRECTION_FORWARD) x->release->state = API_RELEASE_STATE_ROLLING_BACK;
    release_note_failure(x->release, failure, &x->op.arena);
    x->is_changed = true;
}

/* ---------------- the record ---------------- */

void release_log_state(struct sched *s, const struct api_release *r)
{
    logline(LOG_INFO, "release-transition", "application=%s release=%d to=%s",
            job_key_text(r->application, &s->step.scratch).p, r->number, tenum_name(&api_release_state_enum, r->state));
}

/* Whether a service or a cron job is left on a release that has not succeeded. */
static bool has_left_changes(struct sched *s, const struct api_release *r)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (!release_job_is_change(j)) continue;
        if (j->state == API_RELEASE_JOB_STATE_WAITING || j->state == API_RELEASE_JOB_STATE_ROLLED_BACK) continue;
        if (j->state != API_RELEASE_JOB_STATE_KEPT || !job_is_database(s, j->key)) return true;
    }
    return false;
}

static bool has_failed_rollback(const struct api_release *r)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        if (j->state == API_RELEASE_JOB_STATE_FAILED && j->action != API_RELEASE_ACTION_RUN) return true;
    return false;
}

/* Records the outcome with the versions that the release has made, so that `job revert` and `job start` avoid bad
 * ones. */
static void mark_versions(struct sched *s, const struct api_release *r)
{
    /* The versions of a revert are those of a release that has succeeded. */
    if (r->reverts_to) return;

    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (!j->version || (r->failure && j->version == j->previous_version)) continue;

        /* A job that stays for the sake of its data, or because it was down, may run with no other version. */
        bool must_stay = j->state == API_RELEASE_JOB_STATE_KEPT && (j->was_down || job_has_data(s, j->key));
        version_set_release_outcome(s, j->key, j->version, !release_is_deployed(r) && !must_stay);
    }
}

/* Whether a revert to the predecessor would give no service or cron job another config or image. */
static bool equals_predecessor(struct sched *s, const struct api_stored_release *stored)
{
    const struct api_release *r = stored->info;
    const struct api_stored_release *earlier = release_find(s, r->application, stored->predecessor);
    const struct api_release_request *before = request_find(s, r->application, stored->predecessor),
                                     *now = request_find(s, r->application, r->number);
    if (!earlier || !before) return false;

    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (j->action == API_RELEASE_ACTION_RUN) continue;
        const struct api_deploy_request *old = request_job(before, j->key), *new = request_job(now, j->key);
        if (!old || !new || !jobspec_job_equivalent(old->description, new->description)) return false;

        const struct api_release_job *was = release_job(earlier->info, j->key);
        if (was && was->image_id.n && j->image_id.n && !str_eq(was->image_id, j->image_id)) return false;
    }
    return true;
}

void execution_conclude(struct sched *s, struct execution *x)
{
    struct api_release *r = x->release;
    struct api_stored_application *app = application_load(s, r->application);
    assert(!release_has_ended(r));
    for (uint32_t i = 0; i < r->n_jobs; i++) assert(!release_job_is_changing(&r->jobs[i]));

    app->active = 0;
    r->finished_ms = s->wall_ms;
    if (!r->failure) {
        r->state = API_RELEASE_STATE_SUCCEEDED;
        app->current = r->number;
        app->failed = 0;
        app->is_mixed = false;
        if (equals_predecessor(s, x->stored)) THRIFT_SET(x->stored, equals_predecessor, true);
    } else if (r->failure->is_abort) {
        r->state = API_RELEASE_STATE_ABORTED;
        if (has_failed_rollback(r)) app->failed = r->number;
    } else {
        r->state = API_RELEASE_STATE_FAILED;
        app->failed = r->number;
    }

    if (r->failure && has_left_changes(s, r)) app->is_mixed = !release_is_deployed(r);
    if (release_is_deployed(r)) sizes_forget_replaced(s, r);

    mark_versions(s, r);
    release_follow_passwords(s, r);
    x->is_changed = false;
    release_save(s, x->stored);
    application_save(s, app);
    release_log_state(s, r);
}

/* ---------------- ends before the time ---------------- */

static void kill_run(struct sched *s, struct execution *x, struct api_release_job *j)
{
    assert(j->action == API_RELEASE_ACTION_RUN);
    job_kill(s, j->key, STR("Its release has ended"), "release", 0);
    job_move(s, x, j, API_RELEASE_JOB_STATE_FAILED, job_remark_on_stopped_run(s, j));
}

static void leave_and_conclude(struct sched *s, struct execution *x, struct api_release_failure failure)
{
    execution_fail(x, failure);
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (!release_job_is_changing(j)) continue;
        if (j->action == API_RELEASE_ACTION_RUN)
            kill_run(s, x, j);
        else
            job_move(s, x, j, API_RELEASE_JOB_STATE_KEPT, "was being changed");
    }
    execution_conclude(s, x);
}

void execution_abandon(struct sched *s, struct execution *x, struct api_release_failure failure)
{
    leave_and_conclude(s, x, failure);
    (void)operation_fail(s, &x->op, "%s", failure.reason.p);
}

void execution_be_passed(struct sched *s, struct execution *x, int32_t follower)
{
    struct api_release *r = x->release;
    assert(execution_goes_back(x) && follower > 0);
    enum api_release_job_state state = r->reverts_to ? API_RELEASE_JOB_STATE_DONE : API_RELEASE_JOB_STATE_ROLLED_BACK;
    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (!release_job_is_changing(j)) continue;
        job_move(s, x, j, state, job_is_live(s, j->key) ? "is still returning to its earlier version" : "is stopping");
    }

    /* The revert's jobs are what the later release replaces, although no verdict has been given. */
    struct api_release_failure failure = { .is_abort = true };
    failure.reason = arena_strf(&s->step.scratch, "Release %d has begun before its watch had ended.", follower);
    THRIFT_SET(&failure, is_deployed, true);
    release_note_failure(r, failure, &x->op.arena);

    /* The user of an abort or a revert must learn of that. */
    if (r->failure->is_abort) r->replaced_by = follower;
}

/* The version that an unfinished revert has given a job with data may never start, so nothing should return to that. */
static void turn_data_jobs_back(struct sched *s, const struct api_release *r, struct str reason)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        const struct api_job_update_details *d = job_has_data(s, j->key) ? job_update_of(s, j) : NULL;
        if (d && !j->is_resuming) update_steer(s, d, API_JOB_UPDATE_STATUS_ROLLING_BACK, r->user, reason);
    }
}

const char *execution_end_for_revert(struct sched *s, struct execution *x)
{
    const struct api_release *revert = execution_queued(s, x);
    if (!revert || !revert->reverts_to || preflight_of_revert(s, x, revert) != STEP_DONE) return NULL;

    struct api_release *r = x->release;
    struct str reason = arena_strf(&s->step.scratch, "Release %d, a revert, has gone ahead of it.", revert->number);
    if (r->reverts_to) turn_data_jobs_back(s, r, reason);

    /* The user of an abort must learn that its rollback has not ended. */
    if (r->failure && r->failure->is_abort) r->replaced_by = revert->number;
    leave_and_conclude(s, x, (struct api_release_failure){ .reason = reason, .is_abort = true });
    return reason.p;
}

/* The revert or the restore of another application that is waiting for the lock; NULL: none. */
static const struct lock_claim *find_other_recovery(struct sched *s, const struct execution *x)
{
    for (const struct lock_claim *c = lock_claims(s, x->release->application); c; c = c->next)
        if (c->rank == LOCK_RECOVERY && lock_is_of_other_application(s, c, &x->op.claim)) return c;
    return NULL;
}

const char *execution_end_for_recovery(struct sched *s, struct execution *x)
{
    struct api_release *r = x->release;
    if (!x->op.claim.must_end) return NULL;
    assert(execution_direction(x) != DIRECTION_REVERT);

    /* The release of another application is rolled back afterwards. */
    const struct lock_claim *other = find_other_recovery(s, x);
    if (other && !r->failure) {
        struct str reason = arena_strf(&s->step.scratch, "It was ended by %s.", lock_describe(s, other).p);
        execution_fail(x, (struct api_release_failure){ .reason = reason });
        for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
            if (j->action == API_RELEASE_ACTION_RUN && release_job_is_changing(j)) kill_run(s, x, j);
    }

    /* A rollback only steps aside, since its end would leave jobs on the version that has failed. */
    if (execution_direction(x) == DIRECTION_ROLLBACK) {
        lock_drop(s, &x->op.claim);
        x->op.claim.must_end = false;
        return NULL;
    }

    /* After a restore of the application's own data, only the user knows which version suits them. */
    struct str reason = STR("A restore has ended it. Run the file again.");
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        if (job_has_data(s, j->key)) job_abort_update(s, x, j, reason);
    leave_and_conclude(s, x, (struct api_release_failure){ .reason = reason });
    return reason.p;
}
