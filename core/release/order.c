/* The one planner of releases, rollbacks and reverts: it decides whose turn it is, and forward.c or backward.c then
 * advances that job. README.md has the rules. The order follows from the stored release, so every leader agrees. */
#include "core/release/release_impl.h"

#include "core/gate/gate.h"
#include "core/record/record.h"
#include "core/tasks/availability.h"
#include "core/tasks/tasks.h"
#include "core/thrift/task_routes.h"
#include "core/update/engine.h"

enum {
    START_MS = 30 * 1000, /* for which a job with data waits for a task of a later job that is on its way */
};

/* Of a job, in the release's present direction. */
enum progress { NOT_BEGUN, UNDER_WAY, FINISHED };

/* Which of the jobs after it a job keeps from beginning. */
enum hold_back {
    HOLDS_NONE,
    HOLDS_RUNS, /* it is down, and a batch job has only one attempt */
    HOLDS_SOME, /* its version has passed, so only batch jobs wait, and those that need the room of its extras */
    HOLDS_ALL,
};

struct plan {
    struct sched *s;
    struct execution *x;
    bool is_rollback;
    const struct api_release_request *request;
    struct api_release_job **deployed; /* in their order */
    uint32_t n_deployed;
    struct leavers leavers; /* that have not begun to stop */
    struct leavers stopping;
};

/* ---------------- the jobs ---------------- */

static enum progress progress_of(const struct plan *p, const struct api_release_job *j)
{
    /* A job that the release is still stopping must wait for its turn to start again. */
    if (p->is_rollback && j->action == API_RELEASE_ACTION_STOP && j->state == API_RELEASE_JOB_STATE_IN_PROGRESS)
        return NOT_BEGUN;

    if (j->state == API_RELEASE_JOB_STATE_IN_PROGRESS || j->state == API_RELEASE_JOB_STATE_ROLLING_BACK)
        return UNDER_WAY;
    if (!p->is_rollback) return j->state == API_RELEASE_JOB_STATE_WAITING ? NOT_BEGUN : FINISHED;

    /* A rollback has work with each service and cron job that the release has changed. */
    bool was_changed = j->action != API_RELEASE_ACTION_NONE && j->action != API_RELEASE_ACTION_RUN;
    return j->state == API_RELEASE_JOB_STATE_DONE && was_changed ? NOT_BEGUN : FINISHED;
}

/* Whether the present direction ends with the job stopped. */
static bool is_leaver(const struct plan *p, const struct api_release_job *j)
{
    if (!p->is_rollback) return j->action == API_RELEASE_ACTION_STOP && !request_job(p->request, j->key);
    return !j->previous_instances &&
           (j->action == API_RELEASE_ACTION_CREATE || j->action == API_RELEASE_ACTION_SCHEDULE);
}

static bool is_postponed(const struct plan *p, const struct api_release_job *j)
{
    return p->x->is_postponed && p->x->is_postponed[j - p->x->release->jobs];
}

/* A rollback begins with the jobs that have data. The file does not say where the jobs belong that it starts again: one
 * with data may be needed by any job of the file, and any other may need those. */
enum rank { RANK_PRUNED_DATA, RANK_DATA, RANK_IN_FILE, RANK_LAST };

static enum rank rank_of(const struct plan *p, const struct api_release_job *j)
{
    bool is_pruned = j->action == API_RELEASE_ACTION_STOP && !request_job(p->request, j->key);
    if (p->is_rollback && job_is_data_service(p->s, j->key)) return is_pruned ? RANK_PRUNED_DATA : RANK_DATA;
    return is_pruned ? RANK_LAST : RANK_IN_FILE;
}

static void add_leaver(struct plan *p, struct api_release_job *j)
{
    if (progress_of(p, j) == FINISHED) return;

    /* In a rollback, IN_PROGRESS still refers to the job's creation. */
    bool is_stopping =
        j->state == (p->is_rollback ? API_RELEASE_JOB_STATE_ROLLING_BACK : API_RELEASE_JOB_STATE_IN_PROGRESS);
    struct leavers *list = is_stopping ? &p->stopping : &p->leavers;
    list->v[list->n++] = j;
}

static struct plan make_plan(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    struct arena *a = &s->step.scratch;
    struct plan p = { .s = s,
                      .x = x,
                      .is_rollback = execution_is_turned_back(x),
                      .request = request_find(s, r->application, r->number),
                      .deployed = ARENA_ARRAY(a, struct api_release_job *, r->n_jobs),
                      .leavers.v = ARENA_ARRAY(a, struct api_release_job *, r->n_jobs),
                      .stopping.v = ARENA_ARRAY(a, struct api_release_job *, r->n_jobs) };

    enum rank *ranks = ARENA_ARRAY(a, enum rank, r->n_jobs);
    for (uint32_t i = 0; i < r->n_jobs; i++) ranks[i] = rank_of(&p, &r->jobs[i]);
    for (enum rank rank = RANK_PRUNED_DATA; rank <= RANK_LAST; rank++)
        for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
            if (ranks[j - r->jobs] == rank && !is_leaver(&p, j) && !is_postponed(&p, j)) p.deployed[p.n_deployed++] = j;

    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        if (is_leaver(&p, j)) add_leaver(&p, j);
    return p;
}

/* Returns whether the job is finished. In a revert, a job with data may be on its way back by itself. */
static bool advance(const struct plan *p, struct api_release_job *j)
{
    if (progress_of(p, j) == FINISHED) return true;
    if (progress_of(p, j) == UNDER_WAY && job_is_overdue(p->s, p->x, j)) {
        const char *reason = job_add_cause(p->s, j, "It has made no progress within its deadline.");
        if (!p->is_rollback) return forward_fail(p->s, p->x, j, reason, (struct str){ 0 });
        if (j->state == API_RELEASE_JOB_STATE_ROLLING_BACK) {
            execution_mark(p->s, p->x, j, API_RELEASE_JOB_STATE_FAILED, "was still rolling back at its deadline");
            return true;
        }
    }
    if (p->is_rollback || j->state == API_RELEASE_JOB_STATE_ROLLING_BACK) return backward_advance(p->s, p->x, j);
    return forward_advance(p->s, p->x, j);
}

static bool has_turned(const struct plan *p)
{
    return execution_is_turned_back(p->x) != p->is_rollback;
}

/* ---------------- jobs with data ---------------- */

/* What the way back will deploy for a job with data that has not begun; NULL: it will replace and start no task. */
static const struct api_job_configuration *data_job_wanted(const struct plan *p, const struct api_release_job *j)
{
    struct sched *s = p->s;
    if (!execution_goes_back(p->x) || !job_is_data_service(s, j->key)) return NULL;

    /* A rollback keeps each database that it has not stopped. */
    if (p->is_rollback) {
        const struct api_stored_job_version *v = store_job_version(s->store, j->key, j->previous_version);
        return v && (j->action == API_RELEASE_ACTION_STOP || !job_is_database(s, j->key)) ? v->job : NULL;
    }

    const struct api_deploy_request *wanted = request_job(p->request, j->key);
    return wanted && (!job_is_unchanged(s, wanted) || job_gets_other_image(s, j)) ? wanted->description : NULL;
}

static bool any_later_job_is(const struct plan *p, uint32_t at, enum progress progress)
{
    while (++at < p->n_deployed)
        if (progress_of(p, p->deployed[at]) == progress) return true;
    return false;
}

/* Whether a later job is replacing a task, for this release or for the one that it has overtaken. */
static bool has_starting_clients(const struct plan *p, uint32_t at)
{
    if (any_later_job_is(p, at, UNDER_WAY)) return true;
    while (++at < p->n_deployed) {
        const struct job *j = store_job(p->s->store, p->deployed[at]->key);
        const struct task *t = j ? store_job_previous(j, NULL) : NULL;
        if (t && !status_in(t->status, ST(RUNNING) | ST(THROTTLED)) && task_age_ms(p->s, t) < START_MS) return true;
    }
    return false;
}

/* Whether a job with data may go back now. If it lacks room that later jobs may free, *ret_yields lets those go
 * first. */
static bool data_job_may_begin(const struct plan *p, uint32_t at, bool *ret_yields)
{
    const struct api_release_job *j = p->deployed[at];
    const struct api_job_configuration *wanted = data_job_wanted(p, j);
    if (!wanted) return true;

    enum fit_verdict room = room_for_data(p->s, wanted, p->leavers);
    if (room == FIT_UNKNOWN) return execution_wait(p->s, p->x, j->key, STR("It waits for Mesos to offer its agent."));

    *ret_yields = room != FIT_YES && (any_later_job_is(p, at, UNDER_WAY) || any_later_job_is(p, at, NOT_BEGUN));
    if (*ret_yields) return false;

    /* Do not stop it under clients that are starting, since many exit if they cannot connect. */
    return !job_is_live(p->s, j->key) || !has_starting_clients(p, at);
}

/* ---------------- whose turn it is ---------------- */

static enum hold_back hold_back_of(const struct plan *p, const struct api_release_job *j)
{
    bool has_data = job_is_data_service(p->s, j->key);
    if (progress_of(p, j) == FINISHED) {
        if ((!has_data && execution_goes_back(p->x)) || !service_is_awaited(p->s, p->x, j)) return HOLDS_NONE;
        return has_data ? HOLDS_ALL : HOLDS_RUNS;
    }
    if (has_data) return HOLDS_ALL;

    /* On the way back, the version that is being replaced is bad, so the other services go together. */
    if (execution_goes_back(p->x)) return HOLDS_NONE;

    const struct job *job = j->update_id.p ? store_job(p->s->store, j->key) : NULL;
    return job && update_is_finishing(p->s, job) ? HOLDS_SOME : HOLDS_ALL;
}

static bool may_pass(const struct plan *p, const struct api_release_job *j, enum hold_back held)
{
    if (held == HOLDS_RUNS) return j->action != API_RELEASE_ACTION_RUN;
    if (held != HOLDS_SOME) return held == HOLDS_NONE;
    const struct api_deploy_request *wanted = request_job(p->request, j->key);
    return wanted && !job_is_batch(wanted->description) && room_beside_extras(p->s, wanted);
}

/* Returns whether all jobs that are deployed have finished. */
static bool advance_deployments(const struct plan *p)
{
    bool is_complete = true;
    enum hold_back held = HOLDS_NONE;
    const struct api_release_job *holder = NULL;
    for (uint32_t at = 0; at < p->n_deployed && !has_turned(p); at++) {
        struct api_release_job *j = p->deployed[at];
        bool yields = false;
        if (progress_of(p, j) == NOT_BEGUN && !may_pass(p, j, held)) {
            is_complete = false;
            if (progress_of(p, holder) == FINISHED)
                (void)execution_wait(p->s, p->x, holder->key, STR("It is not available yet."));
            if (!p->is_rollback) forward_interrupt(p->s, p->x, j);
        } else if (progress_of(p, j) == NOT_BEGUN && !data_job_may_begin(p, at, &yields)) {
            is_complete = false;
        } else if (!advance(p, j)) {
            is_complete = false;
        }

        enum hold_back own = yields || held == HOLDS_ALL ? HOLDS_NONE : hold_back_of(p, j);
        if (own <= held) continue;
        held = own;
        holder = j;
    }
    return is_complete;
}

/* ---------------- jobs that are stopped ---------------- */

/* Returns whether all jobs of the list have finished. */
static bool advance_each(const struct plan *p, struct leavers jobs)
{
    bool is_complete = true;
    for (uint32_t i = 0; i < jobs.n; i++) is_complete &= advance(p, jobs.v[i]);
    return is_complete;
}

/* Stops one leaver ahead of its turn if a blocked job needs its room. */
static void make_room(const struct plan *p)
{
    for (uint32_t at = 0; at < p->n_deployed && p->leavers.n; at++) {
        const struct api_release_job *j = p->deployed[at];
        if (progress_of(p, j) != UNDER_WAY || !job_is_blocked(p->s, j->key)) continue;

        struct api_release_job *blocker = room_find_blocker(p->s, j->key, p->leavers);
        if (!blocker) continue;
        (void)advance(p, blocker);
        return;
    }
}

/* A service that has not gone back may still call the jobs that its release has added. Those with routes have visitors
 * instead, who must return to the earlier job. */
static void keep_needed_leavers(const struct plan *p)
{
    const struct api_release_job *stayer = NULL;
    for (uint32_t at = 0; at < p->n_deployed && execution_goes_back(p->x); at++) {
        const struct api_release_job *j = p->deployed[at];
        bool stays = j->state == API_RELEASE_JOB_STATE_KEPT || j->state == API_RELEASE_JOB_STATE_FAILED;
        if (stays && j->action != API_RELEASE_ACTION_NONE && job_is_live(p->s, j->key) &&
            !job_is_database(p->s, j->key))
            stayer = j;
    }

    for (uint32_t i = 0; stayer && i < p->leavers.n; i++) {
        struct api_release_job *j = p->leavers.v[i];
        if (progress_of(p, j) == FINISHED || !job_is_live(p->s, j->key)) continue;
        if (!job_has_ports(p->s, j->key) || task_has_routes(job_config(p->s, j->key))) continue;
        struct str remark =
            arena_strf(&p->s->step.scratch, "stays, because job %.*s has not gone back, and may need it",
                       STR_ARG(stayer->key->name));
        execution_mark(p->s, p->x, j, API_RELEASE_JOB_STATE_KEPT, remark.p);
    }
}

/* ---------------- a second chance ---------------- */

bool order_was_retried(const struct execution *x, const struct api_release_job *j)
{
    return x->was_retried && x->was_retried[j - x->release->jobs];
}

void order_note_retry(struct execution *x, const struct api_release_job *j)
{
    if (!x->was_retried) x->was_retried = ARENA_ARRAY(&x->op.arena, bool, x->release->n_jobs);
    x->was_retried[j - x->release->jobs] = true;
}

/* Whether the service is available, and has been deployed or has started since then. */
static bool has_returned_since(struct sched *s, const struct api_release_job *j, int64_t since_ms)
{
    const struct job *job = store_job(s->store, j->key);
    if (!job || !job_running_healthy(job)) return false;
    if (j->action != API_RELEASE_ACTION_NONE && j->finished_ms > since_ms) return true;
    return task_last_event_ms(store_job_previous(job, NULL)) > since_ms;
}

enum second_chance order_second_chance(struct sched *s, struct execution *x, const struct api_release_job *j,
                                       const struct api_job_update_details *d)
{
    if (!execution_goes_back(x) || order_was_retried(x, j)) return CHANCE_NONE;
    if (job_has_data(s, j->key) || !job_is_live(s, j->key)) return CHANCE_NONE;

    struct plan p = make_plan(s, x);
    enum second_chance chance = CHANCE_NONE;
    for (uint32_t at = 0; at < p.n_deployed && p.deployed[at] != j; at++) {
        const struct api_release_job *earlier = p.deployed[at];
        if (!job_is_live(s, earlier->key) || store_cron_job(s->store, earlier->key)) continue;

        /* One that is blocked may be waiting for this job's room. */
        bool is_coming = progress_of(&p, earlier) == UNDER_WAY || service_is_awaited(s, x, earlier);
        if (is_coming && !job_is_blocked(s, earlier->key)) {
            struct str why = arena_strf(&s->step.scratch, "It has failed, and is tried again after %.*s.",
                                        STR_ARG(earlier->key->name));
            (void)execution_wait(s, x, j->key, why);
            return CHANCE_LATER;
        }
        if (has_returned_since(s, earlier, d->update->summary->state->created_timestamp_ms)) chance = CHANCE_NOW;
    }
    return chance;
}

/* ---------------- the whole ---------------- */

bool order_postpone(struct execution *x, const struct api_release_job *j, const struct api_task_config *task)
{
    /* Only the way back is not checked in advance, and only quota can be freed by the other jobs. */
    if (!execution_goes_back(x) || config_quota_class(task) != QUOTA_PROD_SHARED) return false;
    if (!x->is_postponed) x->is_postponed = ARENA_ARRAY(&x->op.arena, bool, x->release->n_jobs);
    if (x->is_postponed[j - x->release->jobs]) return false;
    x->is_postponed[j - x->release->jobs] = true;
    return true;
}

bool order_advance(struct sched *s, struct execution *x, enum order_scope scope)
{
    struct plan p = make_plan(s, x);
    bool is_deployed = advance_deployments(&p);
    if (has_turned(&p)) return false;

    /* Stop one job at a time for room, since the first may be enough. */
    bool have_stopped = advance_each(&p, p.stopping);
    if (!is_deployed && !p.stopping.n) make_room(&p);
    if (!is_deployed || scope == ORDER_DEPLOYMENTS) return is_deployed;

    /* The other leavers stop last, since the versions that are being replaced may need them. */
    keep_needed_leavers(&p);
    have_stopped &= advance_each(&p, p.leavers);
    if (!have_stopped) return false;

    bool is_complete = true;
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++)
        if (is_postponed(&p, j)) is_complete &= advance(&p, j);
    return is_complete;
}
