/* Whose turn it is, in a release, a rollback or a revert; forward.c or backward.c then advances that job. The order
 * follows from the stored release, so every leader agrees. */
#include "core/platform/apps/release/release_impl.h"

#include "core/thrift/task_data.h"
#include "core/update/engine.h"

enum {
    START_MS = 30 * 1000, /* for which a database waits for the launch of another job's task */
};

/* Of a job, in the release's present direction. */
enum progress { NOT_BEGUN, UNDER_WAY, FINISHED };

/* A wave begins when the one before it has finished. Its jobs go in the order of the file. */
enum wave {
    WAVE_DATABASES,      /* on the way back */
    WAVE_DATA,           /* the same for the other services with data */
    WAVE_DEPLOYED,       /* one at a time, but together on the way back */
    WAVE_LEAVERS,        /* the direction ends with these jobs stopped */
    WAVE_POSTPONED,      /* order_postpone() */
    WAVE_CALLED_LEAVERS, /* they have a port and no routes, so the versions that are being replaced may need them */
};

struct plan {
    struct sched *s;
    struct execution *x;
    struct api_release *r;
    bool is_rollback;
    enum wave *waves; /* for each job */
};

/* ---------------- the jobs ---------------- */

static enum progress progress_of(const struct plan *p, const struct api_release_job *j)
{
    /* A job that the release is still stopping must wait for its turn to start again. */
    if (p->is_rollback && j->action == API_RELEASE_ACTION_STOP && j->state == API_RELEASE_JOB_STATE_IN_PROGRESS)
        return NOT_BEGUN;

    if (release_job_is_changing(j)) return UNDER_WAY;
    if (!p->is_rollback) return j->state == API_RELEASE_JOB_STATE_WAITING ? NOT_BEGUN : FINISHED;
    return j->state == API_RELEASE_JOB_STATE_DONE && release_job_is_change(j) ? NOT_BEGUN : FINISHED;
}

static bool is_leaver(const struct plan *p, const struct api_release_job *j)
{
    if (!p->is_rollback)
        return j->action == API_RELEASE_ACTION_STOP && !request_job(execution_request(p->s, p->x), j->key);
    return !j->previous_instances &&
           (j->action == API_RELEASE_ACTION_CREATE || j->action == API_RELEASE_ACTION_SCHEDULE);
}

static enum wave wave_of(const struct plan *p, const struct api_release_job *j)
{
    if (j->is_postponed) return WAVE_POSTPONED;
    if (!is_leaver(p, j) && !execution_goes_back(p->x)) return WAVE_DEPLOYED;

    const struct api_task_config *task = job_config(p->s, j->key);
    if (is_leaver(p, j))
        return task && task_has_ports(task) && !task_has_routes(task) ? WAVE_CALLED_LEAVERS : WAVE_LEAVERS;
    if (!task_is_data_service(task)) return WAVE_DEPLOYED;
    return task_is_database(task) ? WAVE_DATABASES : WAVE_DATA;
}

/* Returns whether the job is finished. In a revert, a job with data may be on its way back by itself. */
static bool advance(const struct plan *p, struct api_release_job *j)
{
    if (progress_of(p, j) == FINISHED) return true;
    if (progress_of(p, j) == UNDER_WAY && job_is_overdue(p->s, p->x, j)) {
        const char *reason = job_add_cause(p->s, j, "It has made no progress within its deadline.");
        if (!p->is_rollback) return forward_fail(p->s, p->x, j, reason, (struct str){ 0 });
        if (j->state == API_RELEASE_JOB_STATE_ROLLING_BACK) return backward_give_up(p->s, p->x, j);
    }
    if (p->is_rollback || j->state == API_RELEASE_JOB_STATE_ROLLING_BACK) return backward_advance(p->s, p->x, j);
    return forward_advance(p->s, p->x, j);
}

bool order_postpone(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!execution_goes_back(x) || j->is_resuming || j->is_postponed) return false;

    THRIFT_SET(j, is_postponed, true);
    x->is_changed = true;
    if (!release_job_is_changing(j)) return true;

    /* Its next turn begins it again. */
    j->state = execution_is_turned_back(x) ? API_RELEASE_JOB_STATE_IN_PROGRESS : API_RELEASE_JOB_STATE_WAITING;
    j->update_id = (struct str){ 0 };
    j->newest_version = record_load(s, j->key, &s->step.scratch)->newest_release;
    return true;
}

/* ---------------- room ---------------- */

/* Stops a leaver ahead of its turn if the blocked job needs its room. Returns whether there is one. */
static bool stop_blocker(const struct plan *p, const struct api_release_job *blocked)
{
    struct leavers leavers = { .v = ARENA_ARRAY(&p->s->step.scratch, const struct api_job_key *, p->r->n_jobs) };
    for (const struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++)
        if (is_leaver(p, j) && progress_of(p, j) != FINISHED) leavers.v[leavers.n++] = j->key;

    const struct api_job_key *blocker = job_find_blocker(p->s, blocked->key, leavers);
    if (blocker) (void)advance(p, &p->r->jobs[release_job(p->r, blocker) - p->r->jobs]);
    return blocker != NULL;
}

static void make_room(const struct plan *p, struct api_release_job *j, enum wave wave)
{
    if (progress_of(p, j) != UNDER_WAY || !job_is_blocked(p->s, j->key) || stop_blocker(p, j)) return;

    /* The later jobs may free the room. The job keeps its task meanwhile, and must not stop while they start. */
    const struct api_job_update_details *d = job_update_of(p->s, j);
    const struct job *job = store_job(p->s->store, j->key);
    if (d && job_is_down(job, job->record)) return;
    if (wave < WAVE_DEPLOYED && order_postpone(p->s, p->x, j) && d)
        update_steer(p->s, d, API_JOB_UPDATE_STATUS_ABORTED, p->r->user, STR("It is tried again after the other jobs"));
}

/* ---------------- whose turn it is ---------------- */

/* Many services exit if they cannot connect at their start, as may those of a release that a revert has ended. */
static bool awaits_starting_clients(const struct plan *p, const struct api_release_job *database)
{
    if (!p->r->reverts_to || !job_is_database(p->s, database->key) || !job_is_live(p->s, database->key)) return false;
    if (!job_will_change(p->s, database, execution_request(p->s, p->x))) return false;

    for (const struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++) {
        const struct job *job = j == database ? NULL : store_job(p->s->store, j->key);
        if (!job || !job->record || job->record->state == API_JOB_STATE_FAILING) continue;
        for (const struct task *t = NULL; (t = store_job_previous(job, t)) && task_age_ms(p->s, t) < START_MS;)
            if (!status_in(t->status, ST(STARTING) | ST(RUNNING) | ST(THROTTLED))) return true;
    }
    return false;
}

/* Whether a job waits for an earlier service that is down, and may yet return. A batch job has only one attempt, and so
 * waits for each. Other jobs wait only for those with data. */
static bool awaits_service(const struct plan *p, const struct api_release_job *j)
{
    for (const struct api_release_job *k = p->r->jobs; k < p->r->jobs + p->r->n_jobs; k++) {
        enum wave own = p->waves[j - p->r->jobs], other = p->waves[k - p->r->jobs];
        if (other > own || (other == own && k >= j) || progress_of(p, k) != FINISHED || is_leaver(p, j)) continue;

        const struct job *job = store_job(p->s->store, k->key);
        if (!job || !job->record || !job_is_down(job, job->record)) continue;
        if (j->action != API_RELEASE_ACTION_RUN && !job_has_data(p->s, k->key)) continue;
        if (service_verdict_of(p->s, p->x, k).outcome != API_SERVICE_OUTCOME_UNDECIDED) continue;

        (void)execution_wait(p->s, p->x, k->key, STR("It is not available yet."));
        return true;
    }
    return false;
}

/* For a job that has not finished. On the way back, the version that is being replaced is bad, so jobs go together. */
static bool holds_later_jobs(const struct plan *p, const struct api_release_job *j)
{
    if (job_is_data_service(p->s, j->key)) return true;
    if (execution_goes_back(p->x)) return false;

    const struct job *job = j->update_id.p ? store_job(p->s->store, j->key) : NULL;
    return !job || !update_is_finishing(p->s, job);
}

/* Whether the job may begin beside such an earlier one, which still has its extra instances. */
static bool may_pass(const struct plan *p, const struct api_release_job *j)
{
    const struct api_deploy_request *wanted = request_job(execution_request(p->s, p->x), j->key);
    return execution_goes_back(p->x) || (j->action != API_RELEASE_ACTION_RUN && job_has_room_now(p->s, wanted));
}

/* Returns whether all its jobs have finished. */
static bool advance_wave(const struct plan *p, enum wave wave)
{
    bool is_complete = true;
    for (struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++) {
        if (p->waves[j - p->r->jobs] != wave) continue;
        if (progress_of(p, j) == NOT_BEGUN && (awaits_service(p, j) || awaits_starting_clients(p, j))) return false;
        if (progress_of(p, j) == NOT_BEGUN && !is_complete && !may_pass(p, j)) return false;

        bool is_finished = advance(p, j);
        if (execution_is_turned_back(p->x) != p->is_rollback) return false;
        if (is_finished) continue;

        make_room(p, j, wave);
        if (holds_later_jobs(p, j)) return false;
        is_complete = false;
    }
    return is_complete;
}

/* A service that has not gone back may still call the jobs that its release has added. */
static void keep_called_leavers(const struct plan *p)
{
    const struct api_release_job *stayer = NULL;
    for (const struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++) {
        bool stays = j->state == API_RELEASE_JOB_STATE_KEPT || j->state == API_RELEASE_JOB_STATE_FAILED;
        if (!stays || !release_job_is_change(j) || is_leaver(p, j)) continue;
        if (job_is_live(p->s, j->key) && !job_is_database(p->s, j->key)) stayer = j;
    }

    for (struct api_release_job *j = p->r->jobs; stayer && j < p->r->jobs + p->r->n_jobs; j++) {
        if (p->waves[j - p->r->jobs] != WAVE_CALLED_LEAVERS) continue;
        if (progress_of(p, j) == FINISHED || !job_is_live(p->s, j->key)) continue;
        struct str remark =
            arena_strf(&p->s->step.scratch, "stays, because job %.*s has not gone back, and may need it",
                       STR_ARG(stayer->key->name));
        execution_mark(p->s, p->x, j, API_RELEASE_JOB_STATE_KEPT, remark.p);
    }
}

bool order_advance(struct sched *s, struct execution *x, enum order_scope scope)
{
    struct api_release *r = x->release;
    struct plan p = { s, x, r, execution_is_turned_back(x), ARENA_ARRAY(&s->step.scratch, enum wave, r->n_jobs) };
    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        enum wave wave = p.waves[j - r->jobs] = wave_of(&p, j);

        /* The version that is being left must not spread while its job waits for its turn. */
        if (r->reverts_to && !j->started_ms) forward_interrupt(s, x, j);
        bool goes_forward = j->state == API_RELEASE_JOB_STATE_IN_PROGRESS && j->action != API_RELEASE_ACTION_STOP;
        if (p.is_rollback && goes_forward && wave <= WAVE_DEPLOYED) (void)advance(&p, j);
    }

    enum wave last = scope == ORDER_DEPLOYMENTS ? WAVE_DEPLOYED : WAVE_CALLED_LEAVERS;
    for (enum wave wave = WAVE_DATABASES; wave <= last; wave++) {
        if (wave == WAVE_CALLED_LEAVERS && execution_goes_back(x)) keep_called_leavers(&p);
        if (!advance_wave(&p, wave)) return false;
    }
    return true;
}
