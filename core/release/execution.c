/* The steps of a release, its beginning and its end. */
#include "core/release/release_impl.h"

#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "core/jobs/checks.h"
#include "core/record/record.h"
#include "core/store/operation_records.h"
#include "core/thrift/job_options.h"

#include <assert.h>

enum { DETAILS_BYTES = 2048 };

struct releases {
    bool is_turn_taken; /* in this step */
};

static struct execution *execution_of(struct operation *op)
{
    assert(op->record.application);
    return (struct execution *)op;
}

struct execution *execution_find(const struct sched *s, const struct api_job_key *application)
{
    for (struct operation *op = s->operations->active; op; op = op->next)
        if (op->record.application && job_key_eq(op->record.application, application)) return execution_of(op);
    return NULL;
}

bool release_is_active_for(struct sched *s, const struct api_job_key *job)
{
    const struct api_application_member *member = member_find(s, job);
    return member && execution_find(s, member->application);
}

uint32_t executions_count(const struct sched *s)
{
    uint32_t n = 0;
    for (const struct operation *op = s->operations->active; op; op = op->next) n += op->record.application != NULL;
    return n;
}

/* ---------------- for the jobs ---------------- */

bool execution_take_turn(struct sched *s, struct execution *x)
{
    if (s->releases->is_turn_taken) {
        operation_tick_within(&x->op, 1);
        return false;
    }
    s->releases->is_turn_taken = true;
    return true;
}

void execution_return_turn(struct sched *s)
{
    s->releases->is_turn_taken = false;
}

void execution_mark(struct sched *s, struct execution *x, struct api_release_job *j, enum api_release_job_state state,
                    const char *remark)
{
    bool is_final = state != API_RELEASE_JOB_STATE_IN_PROGRESS && state != API_RELEASE_JOB_STATE_ROLLING_BACK;
    if (!j->started_ms) j->started_ms = s->wall_ms;
    j->finished_ms = is_final ? s->wall_ms : 0;
    j->state = state;
    j->remark = arena_str(&x->op.arena, str_c(remark));
    x->is_changed = true;
    buf_reset(&x->op.message);
}

bool execution_wait(struct sched *s, struct execution *x, const struct api_job_key *job, struct str why)
{
    if (!why.n) why = STR("Its update is in progress.");
    return operation_wait(&x->op, arena_strf(&s->step.scratch, "%.*s: %.*s", STR_ARG(job->name), STR_ARG(why)).p);
}

bool execution_await_stop(struct sched *s, struct execution *x, const struct api_job_key *job)
{
    if (!job_exists(s, job) || job_is_live(s, job)) return true;
    return execution_wait(s, x, job, STR("It is stopping."));
}

/* The first job that is not done, or else the last. */
static struct api_job_key *present_job(const struct api_release *r)
{
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (r->jobs[i].state != API_RELEASE_JOB_STATE_DONE || i + 1 == r->n_jobs) return r->jobs[i].key;
    return r->application;
}

void execution_fail(struct execution *x, struct api_release_failure failure)
{
    /* Roll a release back, but let a revert continue with its other jobs: the version that it replaces is known to be
     * bad. */
    struct api_release *r = x->release;
    if (!r->reverts_to || failure.is_abort) r->state = API_RELEASE_STATE_ROLLING_BACK;
    x->is_changed = true;
    if (r->failure) return;

    if (!failure.job) failure.job = present_job(r);
    if (failure.details.p) failure.details = utf8_cut(failure.details, DETAILS_BYTES);
    failure.has_is_abort = true;
    r->failure = thrift_clone(&api_release_failure_desc, &failure, &x->op.arena);
}

/* ---------------- the end ---------------- */

static void log_state(struct sched *s, const struct api_release *r)
{
    logline(LOG_INFO, "release-transition", "application=%s release=%d to=%s",
            job_key_text(r->application, &s->step.scratch).p, r->number, tenum_name(&api_release_state_enum, r->state));
}

/* Whether a service or a cron job is left on a release that has not succeeded. */
static bool has_left_changes(struct sched *s, const struct api_release *r)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (j->action == API_RELEASE_ACTION_NONE || j->action == API_RELEASE_ACTION_RUN) continue;
        if (j->state == API_RELEASE_JOB_STATE_WAITING || j->state == API_RELEASE_JOB_STATE_ROLLED_BACK) continue;
        if (j->state != API_RELEASE_JOB_STATE_KEPT || !job_has_data(s, j->key)) return true;
    }
    return false;
}

static void conclude(struct sched *s, struct execution *x)
{
    struct api_release *r = x->release;
    struct api_stored_application *app = application_load(s, r->application);
    app->active = 0;
    r->finished_ms = s->wall_ms;
    if (!r->failure) {
        r->state = API_RELEASE_STATE_SUCCEEDED;
        app->current = r->number;
        app->failed = 0;
        app->is_mixed = false;
    } else if (r->failure->is_abort) {
        r->state = API_RELEASE_STATE_ABORTED;
    } else {
        r->state = API_RELEASE_STATE_FAILED;
        app->failed = r->number;
    }

    /* Mark the application as mixed, so that a revert restores the current release. A failed revert must not do that:
     * its current release is the bad one. */
    if (r->failure && !r->reverts_to && has_left_changes(s, r)) app->is_mixed = true;

    x->is_changed = false;
    release_save(s, x->stored);
    application_save(s, app);
    log_state(s, r);
}

static void leave_jobs(struct sched *s, struct execution *x)
{
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (j->state != API_RELEASE_JOB_STATE_IN_PROGRESS && j->state != API_RELEASE_JOB_STATE_ROLLING_BACK) continue;
        if (j->action == API_RELEASE_ACTION_RUN) {
            job_kill(s, j->key, STR("Its release has ended"), "release", 0);
            execution_mark(s, x, j, API_RELEASE_JOB_STATE_FAILED, REMARK_STOPPED);
        } else {
            execution_mark(s, x, j, API_RELEASE_JOB_STATE_KEPT, "was being changed");
        }
    }
}

void execution_abandon(struct sched *s, struct execution *x, struct api_release_failure failure)
{
    execution_fail(x, failure);
    leave_jobs(s, x);
    conclude(s, x);
    (void)operation_fail(s, &x->op, failure.reason.p);
}

/* ---------------- the steps ---------------- */

static bool is_turned_back(const struct execution *x)
{
    return x->release->state == API_RELEASE_STATE_ROLLING_BACK;
}

static bool will_run_batch(const struct api_release *r)
{
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (r->jobs[i].action == API_RELEASE_ACTION_RUN) return true;
    return false;
}

static bool was_lost_since(const struct job *j, int64_t since_ms)
{
    const struct task *last = j ? store_job_last_terminal(j) : NULL;
    if (!last || last->status != API_SCHEDULE_STATUS_LOST || last->config->api->is_service || j->cron) return false;
    return task_is_one_off(last->config->api) && !task_has_failed(last) && task_last_event_ms(last) >= since_ms;
}

/* Waits until no batch job of the application runs, because two migrations must not overlap even under different
 * names. */
static bool await_earlier_runs(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    const struct api_release *r = x->release;
    if (is_turned_back(x) || !will_run_batch(r) || r->jobs[0].state != API_RELEASE_JOB_STATE_WAITING) return true;

    const struct api_stored_application *app = application_load(s, r->application);
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        if (job_runs_batch(s, &key)) return execution_wait(s, x, &key, STR("Its earlier run has not ended."));

        /* Fail if a run was lost after this release was requested: it may still be running, and the release's author
         * cannot have known. */
        if (!was_lost_since(store_job(s->store, &key), r->created_ms)) continue;
        struct str reason = STR("Its earlier run was lost, so the outcome is unknown. It may still be running.");
        execution_fail(x, (struct api_release_failure){ .job = &key, .reason = reason });
        break;
    }
    return true;
}

static bool deploy_jobs(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    bool is_complete = true;
    for (uint32_t i = 0; i < x->release->n_jobs && !is_turned_back(x); i++) {
        struct api_release_job *j = &x->release->jobs[i];
        if (j->action == API_RELEASE_ACTION_STOP || forward_advance(s, x, j)) continue;

        /* A release keeps the order of its file, and a revert does all jobs concurrently. */
        if (!x->release->reverts_to) return false;
        is_complete = false;
    }
    return is_complete;
}

/* Checks each deployed service again, because an early one may have failed while the later jobs were deployed. */
static bool confirm_services(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (x->release->reverts_to) return true;
    for (; x->n_confirmed < x->release->n_jobs && !is_turned_back(x); x->n_confirmed++)
        if (!forward_confirm(s, x, &x->release->jobs[x->n_confirmed])) return false;
    return true;
}

static bool stop_other_jobs(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    bool is_complete = true;
    for (uint32_t i = 0; i < x->release->n_jobs && !x->release->failure; i++)
        if (!forward_advance(s, x, &x->release->jobs[i])) is_complete = false;
    return is_complete;
}

/* Returns whether all jobs of one group are back: those that ran before the release, or the others. */
static bool roll_back_group(struct sched *s, struct execution *x, bool ran_before)
{
    bool is_complete = true;
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        bool goes_first = j->previous_instances || j->action == API_RELEASE_ACTION_RUN;
        if (goes_first == ran_before && !backward_advance(s, x, j)) is_complete = false;
    }
    return is_complete;
}

/* Rolls the changed jobs back, and then stops the added ones, which the new versions of the others may need. */
static bool roll_back(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    return !is_turned_back(x) || (roll_back_group(s, x, true) && roll_back_group(s, x, false));
}

static bool finish(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    conclude(s, x);
    return !x->release->failure || operation_fail(s, op, "the release has not succeeded");
}

/* A new leader runs all steps again, since each reads its progress from the stored release. The steps have no time
 * limits, because the jobs have deadlines. */
static const struct operation_step steps[] = {
    { .run = await_earlier_runs },
    { .run = deploy_jobs },
    { .run = confirm_services },
    { .run = stop_other_jobs },
    { .run = roll_back },
    { .run = finish },
    { .run = NULL },
};

/* ---------------- the operation ---------------- */

static void report(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (x->is_changed) release_save(s, x->stored);
    x->is_changed = false;
}

static void on_end(struct sched *s, struct operation *op)
{
    execution_begin_next(s, op->record.application);
}

static void free_execution(struct operation *op)
{
    free(op);
}

static const struct operation_kind release_kind = {
    .report = report, .on_end = on_end, .free = free_execution, .has_own_history = true
};

/* Allocates an execution. `stored` is NULL for an inherited operation that will only be ended or removed. */
static struct execution *new_execution(const struct api_operation *record, const struct api_stored_release *stored)
{
    struct execution *x = xcalloc(1, sizeof(*x));
    x->op.kind = &release_kind;
    x->op.record = *(struct api_operation *)thrift_clone(&api_operation_desc, record, &x->op.arena);
    if (!stored) return x;

    x->stored = thrift_clone(&api_stored_release_desc, stored, &x->op.arena);
    x->release = x->stored->info;
    return x;
}

static struct execution *begin_operation(struct sched *s, const struct api_stored_release *stored)
{
    char id[UUID_SIZE];
    do uuid_random(id, &s->rng);
    while (operation_find(s, str_c(id)));

    struct api_operation record = { .id = str_c(id), .application = stored->info->application };
    struct execution *x = new_execution(&record, stored);
    x->op.step = steps;
    operation_begin(s, &x->op);
    return x;
}

static bool stops_job(struct sched *s, const struct api_release *r, const struct api_release_request *request,
                      const struct api_job_key *job)
{
    if (request_job(request, job) || !job_is_live(s, job)) return false;
    if (!r->reverts_to) return request->prune;

    /* A revert stops what later releases have added. */
    const struct api_application_member *member = member_find(s, job);
    return member && member->started_by > r->reverts_to && !job_has_data(s, job);
}

void release_add_stops(struct sched *s, struct api_release *r, const struct api_release_request *request,
                       struct arena *a)
{
    const struct api_stored_application *app = application_load(s, r->application);
    struct api_release_job *jobs = ARENA_ARRAY(a, struct api_release_job, r->n_jobs + app->n_job_names);
    for (uint32_t i = 0; i < r->n_jobs; i++) jobs[i] = r->jobs[i];
    r->jobs = jobs;

    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        if (stops_job(s, r, request, &key))
            release_add_job(r, thrift_clone(&api_job_key_desc, &key, a), API_RELEASE_ACTION_STOP);
    }
}

void execution_begin_next(struct sched *s, const struct api_job_key *application)
{
    struct api_stored_application *app = application_load(s, application);
    const struct api_stored_release *queued = release_find(s, app->key, app->queued);
    const struct api_release_request *request = request_find(s, app->key, app->queued);
    if (app->active || !queued || !request) return;

    app->active = app->queued;
    app->queued = 0;
    application_save(s, app);

    struct execution *x = begin_operation(s, queued);
    struct api_release *r = x->release;
    r->state = API_RELEASE_STATE_DEPLOYING;
    r->replaces = app->current;
    if (!r->reverts_to) x->stored->predecessor = app->current;
    release_add_stops(s, r, request, &x->op.arena);
    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        j->newest_version = record_load(s, j->key, &s->step.scratch)->newest_release;
    release_save(s, x->stored);
    log_state(s, r);
}

/* ---------------- a new leader ---------------- */

/* Begins a job again if the failover has lost its creation, which takes several steps for a large job. */
static void repeat_lost_creations(struct sched *s, struct execution *x)
{
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (j->state != API_RELEASE_JOB_STATE_IN_PROGRESS || j->action == API_RELEASE_ACTION_STOP) continue;
        if (!j->version && !job_was_redeployed(s, j) && !job_exists(s, j->key))
            j->state = API_RELEASE_JOB_STATE_WAITING;
    }
}

/* The release that the record executes; NULL: none. */
static const struct api_stored_release *release_of_operation(struct sched *s, const struct api_operation *record)
{
    if (record->state != API_OPERATION_STATE_ACTIVE || execution_find(s, record->application)) return NULL;
    int32_t active = application_load(s, record->application)->active;
    return request_find(s, record->application, active) ? release_find(s, record->application, active) : NULL;
}

static void inherit_operations(struct sched *s)
{
    for (const struct api_operation *record = NULL; (record = store_next_operation(s->store, record));) {
        if (record->transfer || record->n_tasks || !job_key_valid(record->application)) continue;
        struct execution *x = new_execution(record, release_of_operation(s, record));
        if (!x->release && operation_is_active(&x->op)) x->op.record.state = API_OPERATION_STATE_FAILED;
        operation_inherit(s, &x->op);
        if (!x->release) continue;

        repeat_lost_creations(s, x);
        (void)operation_continue(s, &x->op, steps);
    }
}

/* Fails an active release that has no operation. It comes from a restored backup: see releases_interrupt(). */
static void end_interrupted_release(struct sched *s, const struct api_job_key *key)
{
    struct api_stored_application *app = application_load(s, key);
    const struct api_stored_release *active = release_find(s, app->key, app->active);
    app->active = 0;
    release_drop_queued(s, app, 0);
    application_save(s, app);
    if (!active) return;

    struct str reason = STR("The scheduler was restored from a backup, so the outcome is unknown.");
    execution_abandon(s, begin_operation(s, active), (struct api_release_failure){ .reason = reason });
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_LEADING) return;
    inherit_operations(s);

    const struct api_feature_record *next = store_next_record(s->store, API_RECORD_KIND_APPLICATION, NULL);
    while (next) {
        const struct api_stored_application *app = application_of_record(next);
        next = store_next_record(s->store, API_RECORD_KIND_APPLICATION, next);
        if (!app) continue;

        application_report(s, app);
        if (app->active && !execution_find(s, app->key)) end_interrupted_release(s, app->key);
    }
}

void releases_interrupt(struct store *backup)
{
    struct arena a = { 0 };
    for (const struct api_operation *record = store_next_operation(backup, NULL), *next; record; record = next) {
        next = store_next_operation(backup, record);
        if (!record->application) continue;
        struct api_remove_tasks carrier = { .operation = &(struct api_operation){ .id = arena_str(&a, record->id) } };
        (void)store_apply(backup, &(struct api_op){ .remove_tasks = &carrier });
    }
    arena_release(&a);
}

/* ---------------- the feature ---------------- */

static void on_job_changed(struct sched *s, const struct api_job_key *key)
{
    if (!store_record_count(s->store, API_RECORD_KIND_APPLICATION_MEMBER) || !job_key_valid(key)) return;
    const struct api_application_member *member = member_find(s, key);
    if (!member) return;

    struct execution *x = execution_find(s, member->application);
    if (x) operation_wake(s, &x->op);

    bool is_forgotten = !store_job(s->store, key) && !store_job_versions(s->store, key).n;
    if (is_forgotten) member_leave(s, key);
}

static void init(struct sched *s)
{
    s->releases = xcalloc(1, sizeof(*s->releases));
}

static void release(struct sched *s)
{
    free(s->releases);
}

const struct sched_feature release_feature = {
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_job_changed = on_job_changed,
    .on_step_end = execution_return_turn,
};
