/* Asks for the verdict (core/replace/success.h) on each service of a release, from its first change to its end. A
 * service that has passed early may fail while later jobs are deployed, and an unchanged one may not work with the
 * others. */
#include "core/platform/apps/release/release_impl.h"

#include "core/tasks/tasks.h"
#include "core/update/canary.h"
#include "core/update/in_place.h"

#include <assert.h>

enum {
    ROUND_MS = 1000,              /* between two rounds while jobs are being changed */
    DOWN_DEADLINE_MS = 30 * 1000, /* for an unchanged service that was broken before */
};

static bool is_unchanged(const struct api_release_job *j)
{
    return j->action == API_RELEASE_ACTION_NONE;
}

static bool is_judged(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    if (j->state == API_RELEASE_JOB_STATE_FAILED || release_job_is_changing(j)) return false;
    if (!job_is_live(s, j->key) || store_cron_job(s->store, j->key)) return false;

    /* The user who has aborted a release wants all services to work. */
    if (execution_direction(x) == DIRECTION_ROLLBACK)
        return j->state != API_RELEASE_JOB_STATE_WAITING || x->release->failure->is_abort;

    /* Skip a job that another command has deployed since. */
    if (job_was_redeployed(s, j) || member_of_other(s, x->release->application, j->key)) return false;
    if (j->action == API_RELEASE_ACTION_STOP) return false;
    return j->state != API_RELEASE_JOB_STATE_WAITING || is_unchanged(j);
}

/* ---------------- what a service may need ---------------- */

/* A job may need the jobs before it, and those with data. Nothing else is inferred about who calls whom. */
static bool may_need(struct sched *s, const struct api_release_job *j, const struct api_release_job *k)
{
    return k < j || (k > j && job_has_data(s, k->key));
}

/* Whether the service may be failing only because of another job. */
static bool is_excused(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    for (const struct api_release_job *k = x->release->jobs; k < x->release->jobs + x->release->n_jobs; k++) {
        /* A migration may lock what the service reads, and a rollback would do nothing for an unchanged one. */
        bool is_changing = release_job_is_changing(k) && k->action != API_RELEASE_ACTION_STOP;
        if (is_changing && k->action == API_RELEASE_ACTION_RUN && is_unchanged(j)) return true;

        const struct job *other = store_job(s->store, k->key);
        if (!other || !other->record || !job_is_down(other, other->record) || !may_need(s, j, k)) continue;
        if (is_changing) return true;

        /* A database that has gone down by itself gets a verdict of its own. */
        if (!k->was_down && is_judged(s, x, k) && job_has_data(s, k->key) && !job_has_data(s, j->key)) return true;
    }
    return false;
}

/* Whether the service has not been watched with what the release has done to the other job. */
static bool is_affected_by(struct sched *s, const struct api_release_job *j, const struct api_release_job *k)
{
    if (k == j || is_unchanged(k) || k->action == API_RELEASE_ACTION_SCHEDULE) return false;
    if (k->action == API_RELEASE_ACTION_STOP) return true;
    if (k < j) return is_unchanged(j);
    return k->action == API_RELEASE_ACTION_RUN || may_need(s, j, k);
}

/* 0: never. */
static int64_t last_change_ms(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    int64_t last_ms = 0;
    for (const struct api_release_job *k = x->release->jobs; k < x->release->jobs + x->release->n_jobs; k++)
        if (k->finished_ms > last_ms && is_affected_by(s, j, k)) last_ms = k->finished_ms;
    return last_ms;
}

/* ---------------- which tasks are watched ---------------- */

enum watch_scope service_scope_of_version(struct sched *s, const struct api_job_key *application,
                                          const struct api_job_key *job, int32_t version)
{
    const struct api_stored_application *app = application_find(s, application);
    const struct api_stored_release *current = app ? release_find(s, application, app->current) : NULL;
    const struct api_release_job *released = current ? release_job(current->info, job) : NULL;
    if (released && version && released->version == version) return WATCH_NO_TASK;

    /* Each instance with data has files of its own, which the version may reject. */
    return job_has_data(s, job) ? WATCH_EACH_TASK : WATCH_FIRST_TASK;
}

static enum watch_scope scope_of(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    const struct api_job_key *app = x->release->application;
    if (execution_request(s, x)->full_watch) return WATCH_EACH_TASK;
    if (is_unchanged(j) || !j->started_ms)
        return service_scope_of_version(s, app, j->key, record_load(s, j->key, &s->step.scratch)->release);

    /* On the way back, one watch follows the last task. */
    if (execution_goes_back(x) || j->state == API_RELEASE_JOB_STATE_KEPT) return WATCH_EACH_TASK;

    /* A new service is done when it has lasted its watch. */
    if (j->action == API_RELEASE_ACTION_CREATE)
        return j->state == API_RELEASE_JOB_STATE_DONE ? WATCH_NO_TASK : service_scope_of_version(s, app, j->key, 0);

    /* An update that has replaced no task has watched none. */
    const struct api_job_update_details *d = job_update_of(s, j);
    if (d && !update_is_in_place(d) && canary_has_passed(d)) return WATCH_NO_TASK;
    return service_scope_of_version(s, app, j->key, j->previous_version);
}

/* ---------------- the verdict on one service ---------------- */

void service_excuse(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    struct job_progress *progress = execution_progress(s, x, j);
    progress->since_ms = s->wall_ms;
    progress->undecided_ms = 0;
}

static struct service_question question_of(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    struct job_progress *progress = execution_progress(s, x, j);
    if (!progress->undecided_ms) progress->undecided_ms = s->mono_ms;
    struct service_question q = { .job = j->key,
                                  .scope = scope_of(s, x, j),
                                  .since_ms = progress->since_ms,
                                  .changed_ms = last_change_ms(s, x, j),
                                  .waited_ms = s->mono_ms - progress->undecided_ms };

    /* The release is not to blame for instances that were failing before, and does not wait long for them. */
    if (is_unchanged(j) && j->was_failing) q.tolerated = INT32_MAX;
    bool is_in_a_hurry = x->round.kind == ROUND_FINAL || execution_goes_back(x);
    if (is_unchanged(j) && j->was_down && is_in_a_hurry) q.deadline_ms = DOWN_DEADLINE_MS;
    return q;
}

struct service_verdict service_verdict_of(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    struct job_progress *progress = execution_progress(s, x, j);
    struct service_verdict v = service_judge(s, question_of(s, x, j));
    if (v.outcome == API_SERVICE_OUTCOME_WORKS) progress->undecided_ms = 0;

    /* The instance's next start decides, so it need not sit out its penalty. */
    if (v.throttled && progress->since_ms != s->wall_ms)
        task_restart(s, v.throttled, STR("Started again for the verdict of a release"));
    return v;
}

struct service_verdict service_verdict_of_new(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    assert(j->state == API_RELEASE_JOB_STATE_IN_PROGRESS);
    struct service_question q = question_of(s, x, j);
    q.is_start = true;
    q.since_ms = j->started_ms;

    /* On the way back, it needs only to start well. */
    if (execution_direction(x) == DIRECTION_REVERT && !execution_request(s, x)->full_watch) q.scope = WATCH_NO_TASK;
    struct service_verdict v = service_judge(s, q);

    q.scope = WATCH_NO_TASK;
    bool is_watched = v.outcome == API_SERVICE_OUTCOME_UNDECIDED && v.wait.kind == WAIT_FOR_WATCH;
    execution_progress(s, x, j)->has_started_well =
        is_watched && service_judge(s, q).outcome == API_SERVICE_OUTCOME_WORKS;
    return v;
}

/* ---------------- services that were broken before ---------------- */

static bool has_changed_anything(const struct api_release *r)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        if (j->started_ms && !is_unchanged(j)) return true;
    return false;
}

/* Only its earlier version counts: a service that the release has repaired must not return to that. */
static bool has_recovered(struct sched *s, const struct api_release_job *j)
{
    if (j->state == API_RELEASE_JOB_STATE_WAITING || is_unchanged(j)) return job_has_recovered(s, j->key, INT64_MAX);
    return j->state == API_RELEASE_JOB_STATE_IN_PROGRESS && job_has_recovered(s, j->key, j->started_ms);
}

static bool is_broken(struct sched *s, const struct api_release_job *j)
{
    /* A job that a rollback or a revert is still taking back is down on purpose. */
    return !job_has_released_update(s, j->key) && job_is_broken(s, j->key);
}

void services_note_state(struct sched *s, struct execution *x)
{
    if (x->release->failure) return;

    /* The release is not to blame for what happens before its first change. */
    bool is_before_changes = !has_changed_anything(x->release);
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        bool was_down = j->was_down ? !has_recovered(s, j) : is_before_changes && is_broken(s, j);
        bool was_failing = j->was_failing;
        const struct job *job = is_before_changes ? store_job(s->store, j->key) : NULL;
        if (is_before_changes) was_failing = job && job->record && job->record->state == API_JOB_STATE_FAILING;

        x->is_changed |= was_down != j->was_down || was_failing != j->was_failing;
        j->was_down = j->has_was_down = was_down;
        j->was_failing = j->has_was_failing = was_failing;
    }
}

/* The release fails at its end without a rollback, which would undo other fixes and repair nothing. */
static void note_still_down(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (x->down.job && !job_key_eq(x->down.job, j->key) && !j->remark.n) {
        j->remark = STR("is still down too");
        x->is_changed = true;
    }
    if (x->down.job) return;

    const char *reason = job_add_cause(s, j, "It was down before the release, and still is.");
    struct api_release_failure failure = { .job = j->key,
                                           .reason = str_c(reason),
                                           .task_exit = job_failure_since(s, j->key, j->started_ms) };
    x->down = *(struct api_release_failure *)thrift_clone(&api_release_failure_desc, &failure, &x->op.arena);
}

/* ---------------- rounds ---------------- */

static enum step_result note_failure(struct sched *s, struct execution *x, struct api_release_job *j, struct str why)
{
    enum direction direction = execution_direction(x);
    if (direction == DIRECTION_ROLLBACK) {
        if (j->state == API_RELEASE_JOB_STATE_WAITING) j->action = API_RELEASE_ACTION_NONE;
        struct str fate = j->state == API_RELEASE_JOB_STATE_ROLLED_BACK ? STR("has its earlier version") : j->remark;
        struct str remark = arena_strf(&s->step.scratch, "%.*s%sdoes not work", STR_ARG(fate), fate.n ? ", and " : "");
        return job_finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, remark.p);
    }

    if (j->was_down && (direction == DIRECTION_FORWARD || is_unchanged(j))) {
        note_still_down(s, x, j);
        return STEP_DONE;
    }

    const char *reason = arena_textf(&s->step.scratch, "It does not work. %s", why.p);
    return forward_fail(s, x, j, job_add_crash(s, j, reason), (struct str){ 0 });
}

static enum step_result judge_service(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!is_judged(s, x, j)) return STEP_DONE;

    /* A later job may yet repair a service that was down. */
    if (x->round.kind == ROUND_MEANWHILE && j->was_down) return STEP_DONE;

    /* Such a service may well work, but it cannot fail. */
    if (is_excused(s, x, j)) service_excuse(s, x, j);

    struct service_verdict v = service_verdict_of(s, x, j);
    if (v.outcome == API_SERVICE_OUTCOME_FAILS) return note_failure(s, x, j, v.why);
    if (v.outcome == API_SERVICE_OUTCOME_UNDECIDED) {
        bool is_first = x->round.kind == ROUND_FINAL && !x->round.is_undecided;
        return is_first ? execution_wait_as(s, x, j->key, v.wait, v.why) : STEP_WAITING;
    }

    /* The service was only interrupted, since it works without the version that has failed. */
    if (execution_direction(x) == DIRECTION_FORWARD && release_job_has_failed_update(j))
        return forward_fail(s, x, j, "Its update has failed, and its earlier version works.", (struct str){ 0 });
    return STEP_DONE;
}

enum step_result services_judge(struct sched *s, struct execution *x, enum round_kind kind)
{
    struct round *round = &x->round;
    if (round->kind != kind) *round = (struct round){ .kind = kind };
    if (kind == ROUND_MEANWHILE && s->mono_ms < round->next_ms) return STEP_WAITING;

    enum step_result last = STEP_DONE;
    for (; round->at < x->release->n_jobs && last != STEP_ENDED; round->at++) {
        if (!execution_has_capacity(s, x)) return STEP_WAITING;
        last = judge_service(s, x, &x->release->jobs[round->at]);
        round->is_undecided |= last == STEP_WAITING;
    }

    x->services_are_judged = !round->is_undecided;
    *round = (struct round){ .kind = kind, .next_ms = s->mono_ms + ROUND_MS };
    if (last == STEP_ENDED) return STEP_ENDED;
    return x->services_are_judged ? STEP_DONE : STEP_WAITING;
}
