/* Whose turn it is, in a release, a rollback or a revert; forward.c or backward.c then advances that job. The order
 * follows from the stored release, so every leader agrees. */
#include "core/platform/apps/release/release_impl.h"

#include "core/thrift/task_data.h"
#include "core/update/engine.h"

#include <assert.h>

enum {
    START_MS = 30 * 1000, /* for which a database waits for the launch of another job's task */
};

/* Of a job, in the release's present direction. */
enum stage { NOT_BEGUN, UNDER_WAY, FINISHED };

/* A wave begins when the one before it has finished, or its jobs with data have started well. Its jobs go in the order
 * of the file. */
enum wave {
    WAVE_DATABASES, /* on the way back */
    WAVE_DATA,      /* the same for the other services with data */
    WAVE_DEPLOYED,  /* one at a time, but together on the way back */
    WAVE_LEAVERS,   /* the direction ends with these jobs stopped */
    WAVE_POSTPONED, /* order_postpone() */
};

struct plan {
    struct sched *s;
    struct execution *x;
    struct api_release *r;
    enum direction direction;
    enum wave *waves; /* for each job */
};

/* ---------------- the jobs ---------------- */

const struct api_release_job *order_find_halt(const struct execution *x)
{
    if (execution_direction(x) != DIRECTION_FORWARD) return NULL;

    bool has_failed_update = false;
    for (const struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (has_failed_update && j->action == API_RELEASE_ACTION_RUN && !j->started_ms) return j;
        has_failed_update |= release_job_has_failed_update(j);
    }
    return NULL;
}

static enum stage stage_in_rollback(const struct api_release_job *j)
{
    /* A job that the release is still stopping must wait for its turn to start again. */
    if (j->action == API_RELEASE_ACTION_STOP && j->state == API_RELEASE_JOB_STATE_IN_PROGRESS) return NOT_BEGUN;

    if (release_job_is_changing(j)) return UNDER_WAY;
    return j->state == API_RELEASE_JOB_STATE_DONE && release_job_is_change(j) ? NOT_BEGUN : FINISHED;
}

static enum stage stage_of(const struct plan *p, const struct api_release_job *j)
{
    if (p->direction == DIRECTION_ROLLBACK) return stage_in_rollback(j);
    if (release_job_is_changing(j)) return UNDER_WAY;
    if (j->state != API_RELEASE_JOB_STATE_WAITING) return FINISHED;

    const struct api_release_job *halt = order_find_halt(p->x);
    return halt && j >= halt ? FINISHED : NOT_BEGUN;
}

static bool is_leaver(const struct plan *p, const struct api_release_job *j)
{
    if (p->direction != DIRECTION_ROLLBACK)
        return j->action == API_RELEASE_ACTION_STOP && !request_job(execution_request(p->s, p->x), j->key);
    return !j->previous_instances &&
           (j->action == API_RELEASE_ACTION_CREATE || j->action == API_RELEASE_ACTION_SCHEDULE);
}

/* Whether a rollback lets the job finish its watch. A database whose new version has started may have converted its
 * files, so the failure of another job does not take it back. */
static bool finishes_watch(const struct plan *p, const struct api_release_job *j)
{
    if (p->direction != DIRECTION_ROLLBACK || j->state != API_RELEASE_JOB_STATE_IN_PROGRESS) return false;
    if (p->r->failure->is_abort || job_key_eq(p->r->failure->job, j->key)) return false;
    return job_is_database(p->s, j->key) && forward_has_started_well(p->s, p->x, j);
}

static enum wave wave_of(const struct plan *p, const struct api_release_job *j)
{
    if (j->is_postponed) return WAVE_POSTPONED;
    if (is_leaver(p, j)) return WAVE_LEAVERS;
    if (p->direction == DIRECTION_FORWARD) return WAVE_DEPLOYED;

    const struct api_task_config *task = job_config(p->s, j->key);
    if (!task_is_data_service(task)) return WAVE_DEPLOYED;
    return task_is_database(task) ? WAVE_DATABASES : WAVE_DATA;
}

static enum step_result advance(const struct plan *p, struct api_release_job *j)
{
    if (stage_of(p, j) == FINISHED) return STEP_DONE;
    execution_progress(p->s, p->x, j)->wait = 0;
    if (finishes_watch(p, j) && forward_advance(p->s, p->x, j) == STEP_WAITING) return STEP_WAITING;

    /* In a revert, a job with data may be on its way back by itself. */
    bool is_returning = j->state == API_RELEASE_JOB_STATE_ROLLING_BACK;
    bool is_overdue = stage_of(p, j) == UNDER_WAY && job_is_overdue(p->s, p->x, j);
    if (is_overdue && p->direction != DIRECTION_ROLLBACK)
        return forward_fail(p->s, p->x, j, job_add_cause(p->s, j, NO_PROGRESS), (struct str){ 0 });
    if (is_overdue && is_returning) return backward_give_up(p->s, p->x, j);

    if (p->direction == DIRECTION_ROLLBACK || is_returning) return backward_advance(p->s, p->x, j);
    return forward_advance(p->s, p->x, j);
}

bool order_postpone(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!execution_goes_back(x) || j->is_resuming || j->is_postponed) return false;

    THRIFT_SET(j, is_postponed, true);
    x->is_changed = true;
    if (!release_job_is_changing(j)) return true;

    /* Its next turn begins it again. */
    bool is_revert = execution_direction(x) == DIRECTION_REVERT;
    job_set_state(x, j, is_revert ? API_RELEASE_JOB_STATE_WAITING : API_RELEASE_JOB_STATE_IN_PROGRESS);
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
        if (is_leaver(p, j) && stage_of(p, j) != FINISHED) leavers.v[leavers.n++] = j->key;

    const struct api_job_key *blocker = job_find_blocker(p->s, blocked->key, leavers);
    if (blocker) (void)advance(p, &p->r->jobs[release_job(p->r, blocker) - p->r->jobs]);
    return blocker != NULL;
}

static void make_room(const struct plan *p, struct api_release_job *j, enum wave wave)
{
    if (stage_of(p, j) != UNDER_WAY || !job_is_blocked(p->s, j->key) || stop_blocker(p, j)) return;

    /* The later jobs may free the room. The job keeps its task meanwhile, and must not stop while they start. */
    const struct api_job_update_details *d = job_update_of(p->s, j);
    const struct job *job = store_job(p->s->store, j->key);
    if (d && job_is_down(job, job->record)) return;
    if (wave < WAVE_DEPLOYED && order_postpone(p->s, p->x, j) && d)
        update_steer(p->s, d, API_JOB_UPDATE_STATUS_ABORTED, p->r->user, STR("It is tried again after the other jobs"));
}

/* ---------------- whose turn it is ---------------- */

/* Whether the job's turn would take a running job with data down. */
static bool stops_data(const struct plan *p, const struct api_release_job *j)
{
    if (!job_is_data_service(p->s, j->key) || !job_is_live(p->s, j->key)) return false;
    return job_will_change(p->s, j, execution_request(p->s, p->x));
}

/* Many services exit if they cannot connect at their start, as may those of a release that a revert has ended. */
static bool awaits_starting_clients(const struct plan *p, const struct api_release_job *database)
{
    if (p->direction != DIRECTION_REVERT || !job_is_database(p->s, database->key) || !stops_data(p, database))
        return false;

    for (const struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++) {
        const struct job *job = j == database ? NULL : store_job(p->s->store, j->key);
        if (!job || !job->record || job->record->state == API_JOB_STATE_FAILING) continue;
        for (const struct task *t = NULL; (t = store_job_previous(job, t)) && task_age_ms(p->s, t) < START_MS;)
            if (!status_in(t->status, ST(STARTING) | ST(RUNNING) | ST(THROTTLED))) return true;
    }
    return false;
}

/* Whether `j` waits for the earlier service `k` if that is down. */
static bool needs_service(const struct plan *p, const struct api_release_job *j, const struct api_release_job *k)
{
    /* A batch job has only one attempt, and so waits for each. */
    if (j->action == API_RELEASE_ACTION_RUN) return true;
    if (!job_has_data(p->s, k->key)) return false;

    /* The way back may be the cure for a job that it has not changed, so it first tries without that. */
    return p->direction == DIRECTION_FORWARD || j->is_postponed || (k->started_ms && release_job_is_change(k));
}

/* Whether a job waits for an earlier service that is down, and may yet return. */
static bool awaits_service(const struct plan *p, const struct api_release_job *j)
{
    for (const struct api_release_job *k = p->r->jobs; k < p->r->jobs + p->r->n_jobs; k++) {
        enum wave own = p->waves[j - p->r->jobs], other = p->waves[k - p->r->jobs];
        if (other > own || (other == own && k >= j) || stage_of(p, k) != FINISHED || is_leaver(p, j)) continue;

        const struct job *job = store_job(p->s->store, k->key);
        if (!job || !job->record || !job_is_down(job, job->record) || !needs_service(p, j, k)) continue;
        struct service_verdict v = service_verdict_of(p->s, p->x, k);
        if (v.outcome != API_SERVICE_OUTCOME_UNDECIDED) continue;

        (void)execution_wait(p->s, p->x, k->key, v.wait.kind, STR("It is not available yet."));
        return true;
    }
    return false;
}

/* On the way back, a job with data lasts its watch, so that it can take its other version again. No job awaits that. */
static bool data_has_started_well(const struct plan *p, const struct api_release_job *j)
{
    if (p->direction == DIRECTION_ROLLBACK && j->state == API_RELEASE_JOB_STATE_IN_PROGRESS)
        return finishes_watch(p, j);

    const struct job *job = store_job(p->s->store, j->key);
    return release_job_is_changing(j) && job && update_has_started_well(p->s, job);
}

/* For a job that has not finished. */
static bool holds_later_jobs(const struct plan *p, const struct api_release_job *j)
{
    /* On the way back, the version that is being replaced is bad, so only jobs with data go alone. */
    if (p->direction != DIRECTION_FORWARD) return job_is_data_service(p->s, j->key) && !data_has_started_well(p, j);
    return execution_request(p->s, p->x)->full_watch || !forward_has_started_well(p->s, p->x, j);
}

/* Whether the job may begin beside such an earlier one, which may still be watched, or have extra instances. */
static bool may_overlap(const struct plan *p, const struct api_release_job *j)
{
    if (p->direction != DIRECTION_FORWARD) return true;

    /* A batch job cannot be undone, and the outage of a job with data would fail the watches. */
    if (j->action == API_RELEASE_ACTION_RUN || stops_data(p, j)) return false;
    return job_has_room_now(p->s, request_job(execution_request(p->s, p->x), j->key));
}

/* Whether the way back may leave the job to go on by itself, because a later release is waiting. */
static bool may_be_passed(const struct plan *p, const struct api_release_job *j)
{
    if (p->direction == DIRECTION_FORWARD || stage_of(p, j) != UNDER_WAY || !execution_follower(p->s, p->x))
        return false;

    /* A job with data may need its other version again, and no release begins beside a batch job. */
    if (j->action == API_RELEASE_ACTION_RUN || job_is_data_service(p->s, j->key)) return false;

    unsigned wait = execution_progress(p->s, p->x, j)->wait;
    return wait == WAIT_BIT(WATCH) || (wait == WAIT_BIT(EXIT) && (j->update_id.p || is_leaver(p, j)));
}

static enum step_result advance_wave(const struct plan *p, enum wave wave)
{
    enum step_result of_wave = STEP_DONE;
    for (struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++) {
        if (p->waves[j - p->r->jobs] != wave) continue;
        if (stage_of(p, j) == NOT_BEGUN) {
            if (awaits_service(p, j) || awaits_starting_clients(p, j)) return STEP_WAITING;
            if (of_wave == STEP_WAITING && !may_overlap(p, j)) return STEP_WAITING;
        }

        enum step_result result = advance(p, j);
        assert((result == STEP_ENDED) == (execution_direction(p->x) != p->direction));
        if (result == STEP_ENDED) return STEP_ENDED;
        if (result == STEP_DONE || may_be_passed(p, j)) continue;

        make_room(p, j, wave);
        if (holds_later_jobs(p, j)) return STEP_WAITING;
        of_wave = STEP_WAITING;
    }
    return of_wave;
}

/* For a wave that has not finished. */
static bool holds_next_wave(const struct plan *p, enum wave wave)
{
    if (wave >= WAVE_DEPLOYED || execution_request(p->s, p->x)->full_watch) return true;
    for (const struct api_release_job *j = p->r->jobs; j < p->r->jobs + p->r->n_jobs; j++)
        if (p->waves[j - p->r->jobs] == wave && stage_of(p, j) != FINISHED && holds_later_jobs(p, j)) return true;
    return false;
}

/* The version that is being left must not spread while its job waits for its turn. */
static void interrupt(const struct plan *p, struct api_release_job *j, enum wave wave)
{
    if (p->direction == DIRECTION_REVERT && !j->started_ms) forward_interrupt(p->s, p->x, j);

    bool goes_forward = j->state == API_RELEASE_JOB_STATE_IN_PROGRESS && j->action != API_RELEASE_ACTION_STOP;
    if (p->direction == DIRECTION_ROLLBACK && goes_forward && wave <= WAVE_DEPLOYED) (void)advance(p, j);
}

enum step_result order_advance(struct sched *s, struct execution *x, enum order_scope scope)
{
    struct api_release *r = x->release;
    struct plan p = { s, x, r, execution_direction(x), ARENA_ARRAY(&s->step.scratch, enum wave, r->n_jobs) };
    for (uint32_t i = 0; i < r->n_jobs; i++) {
        p.waves[i] = wave_of(&p, &r->jobs[i]);
        interrupt(&p, &r->jobs[i], p.waves[i]);
    }

    enum step_result result = STEP_DONE;
    enum wave last = scope == ORDER_DEPLOYMENTS ? WAVE_DEPLOYED : WAVE_POSTPONED;
    for (enum wave wave = WAVE_DATABASES; wave <= last; wave++) {
        enum step_result own = advance_wave(&p, wave);
        if (own == STEP_ENDED) return STEP_ENDED;
        if (own == STEP_WAITING) result = STEP_WAITING;
        if (result == STEP_WAITING && holds_next_wave(&p, wave)) break;
    }
    return result;
}
