/* The steps of a release, its beginning, and its continuation under a new leader. */
#include "core/platform/apps/release/release_impl.h"

#include "core/platform/apps/release/passwords.h"
#include "core/placement/volumes/transfer_tasks.h"
#include "core/record/images.h"
#include "core/store/operation_records.h"
#include "core/thrift/job_options.h"

#include <assert.h>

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

const struct api_release_request *execution_request(struct sched *s, const struct execution *x)
{
    const struct api_release_request *request = request_find(s, x->release->application, x->release->number);
    assert(request);
    return request;
}

bool execution_has_begun(const struct execution *x)
{
    for (const struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++)
        if (j->started_ms && j->state != API_RELEASE_JOB_STATE_KEPT) return true;
    return false;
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
    if (s->release_turn_is_taken) {
        operation_tick_within(&x->op, 1);
        return false;
    }
    s->release_turn_is_taken = true;
    return true;
}

bool execution_has_capacity(struct sched *s, struct execution *x)
{
    enum { JOB_LOOKS = 500 };
    if (!step_has_capacity(&s->step)) {
        operation_tick_within(&x->op, 1);
        return false;
    }
    s->step.sla_looks += JOB_LOOKS;
    return true;
}

static void return_turn(struct sched *s)
{
    s->release_turn_is_taken = false;
}

bool execution_may_change(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    /* The user of a revert has not agreed to the end of anything that would begin now. */
    const struct api_release *queued = execution_direction(x) == DIRECTION_FORWARD ? execution_queued(s, x) : NULL;
    const char *busy = queued && queued->reverts_to ? "A revert is about to end the release." : job_why_busy(s, j->key);
    if (!busy) return execution_has_lock(s, x);

    /* A rollback or a revert that this release has passed goes on in the job. */
    return_turn(s);
    if (job_has_released_update(s, j->key) && !job_is_blocked(s, j->key))
        (void)execution_await_update(s, x, j->key);
    else
        (void)execution_wait(s, x, j->key, WAIT_FOR_TURN, str_c(busy));
    return false;
}

/* ---------------- the steps ---------------- */

/* Work on data may have a database down, so a release judges its services only while it holds the lock. */
static enum step_result excuse_services(struct sched *s, struct execution *x)
{
    for (uint32_t i = 0; i < x->release->n_jobs; i++) service_excuse(s, x, &x->release->jobs[i]);
    return STEP_WAITING;
}

/* While jobs are being changed. */
static enum step_result watch_services(struct sched *s, struct execution *x)
{
    if (!execution_has_begun(x) || lock_holder_against(s, &x->op.claim)) return excuse_services(s, x);
    return services_judge(s, x, ROUND_MEANWHILE) == STEP_ENDED ? STEP_ENDED : STEP_WAITING;
}

static enum step_result advance_jobs(struct sched *s, struct execution *x, enum order_scope scope)
{
    enum step_result result = order_advance(s, x, scope);
    if (result == STEP_WAITING && execution_direction(x) != DIRECTION_ROLLBACK) result = watch_services(s, x);
    if (result == STEP_WAITING) return execution_review_waits(s, x);

    x->idle_since_ms = 0;
    return result;
}

static bool was_lost_since(const struct job *j, int64_t since_ms)
{
    const struct task *last = j ? store_job_last_terminal(j) : NULL;
    if (!last || last->status != API_SCHEDULE_STATUS_LOST || last->config->api->is_service || j->cron) return false;
    return task_is_one_off(last->config->api) && !task_has_failed(last) && task_last_event_ms(last) >= since_ms;
}

/* Whether a user has asked that this release, or the one behind it, go on even if it is blocked. */
static bool is_pressed(struct sched *s, const struct execution *x)
{
    const struct api_release *queued = execution_queued(s, x);
    const struct api_release_request *request =
        request_find(s, x->release->application, queued ? queued->number : x->release->number);
    return request && request->n_jobs && request->jobs[0].even_if_blocked;
}

static enum step_result await_earlier_job(struct sched *s, struct execution *x, struct api_job_key *key)
{
    /* Two migrations must not overlap, even under different names. */
    if (job_runs_batch(s, key))
        return execution_wait(s, x, key, WAIT_FOR_RUN,
                              arena_strf(&s->step.scratch,
                                         "Its earlier run has not ended ('aurora job kill %s' ends it).",
                                         job_key_text(key, &s->step.scratch).p));

    /* A migration need only work with the release before it. */
    if (!is_pressed(s, x) && (job_has_lingering_task(s, key) || job_has_released_update(s, key)))
        return execution_wait(s, x, key, WAIT_FOR_EXIT,
                              STR("A task of an earlier release is still completing its work. 'aurora job run "
                                  "--even-if-blocked' does not wait for it."));

    /* Fail if a run was lost after this release was requested: it may still be running, and the release's author cannot
     * have known. */
    if (!was_lost_since(store_job(s->store, key), x->release->created_ms)) return STEP_DONE;
    struct str reason = STR("Its earlier run was lost, so the outcome is unknown. It may still be running.");
    execution_fail(x, (struct api_release_failure){ .job = key, .reason = reason });
    return STEP_ENDED;
}

/* For a release with a batch job. */
static enum step_result await_earlier_work(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    bool will_run_batch = false;
    for (uint32_t i = 0; i < r->n_jobs; i++) will_run_batch |= r->jobs[i].action == API_RELEASE_ACTION_RUN;
    if (!will_run_batch) return STEP_DONE;

    enum step_result result = STEP_DONE;
    const struct api_stored_application *app = application_load(s, r->application);
    for (uint32_t i = 0; i < app->n_job_names && result == STEP_DONE; i++) {
        struct api_job_key key = application_job(app, i);
        result = await_earlier_job(s, x, &key);
    }
    return result;
}

static enum step_result check_needs(struct sched *s, struct execution *x)
{
    if (!x->preflight) x->preflight = preflight_new(s, x, x->release);
    enum step_result result = preflight_run(s, x->preflight);
    if (result == STEP_ENDED) execution_abandon(s, x, x->preflight->failure);
    return result;
}

static enum step_result begin_passwords(struct sched *s, struct execution *x)
{
    if (release_begin_passwords(s, x->stored, execution_request(s, x))) return STEP_DONE;
    (void)operation_wait(&x->op, "The new leader is still reading the routes.");
    return STEP_WAITING;
}

static enum step_result deploy_jobs(struct sched *s, struct execution *x)
{
    return advance_jobs(s, x, ORDER_DEPLOYMENTS);
}

static enum step_result finish_jobs(struct sched *s, struct execution *x)
{
    return advance_jobs(s, x, ORDER_EVERYTHING);
}

static enum step_result confirm_services(struct sched *s, struct execution *x)
{
    return execution_has_lock(s, x) ? services_judge(s, x, ROUND_FINAL) : excuse_services(s, x);
}

/* A queued release is the cure for whatever the verdict could find. */
static enum step_result pass_to_follower(struct sched *s, struct execution *x)
{
    int32_t follower = execution_follower(s, x);
    if (!follower) return STEP_WAITING;
    execution_be_passed(s, x, follower);
    return STEP_DONE;
}

static enum step_result confirm_revert(struct sched *s, struct execution *x)
{
    bool has_job_in_progress = false;
    for (uint32_t i = 0; i < x->release->n_jobs; i++)
        has_job_in_progress |= release_job_is_changing(&x->release->jobs[i]);
    if (!has_job_in_progress && confirm_services(s, x) == STEP_DONE) return STEP_DONE;
    return pass_to_follower(s, x);
}

static enum step_result confirm_rollback(struct sched *s, struct execution *x)
{
    if (pass_to_follower(s, x) == STEP_DONE) return STEP_DONE;

    /* This watch gives way to everything, and goes on afterwards. */
    struct lock_claim *claim = &x->op.claim;
    lock_drop(s, claim);
    claim->scope = LOCK_JOBS;
    const struct lock_claim *other = lock_holder_against(s, claim);
    if (!other || other->scope == LOCK_DUMP) return services_judge(s, x, ROUND_FINAL);
    (void)operation_wait(&x->op, "It waits for the end of %s.", lock_explain(s, other).p);
    return excuse_services(s, x);
}

#define FORWARD (1u << DIRECTION_FORWARD)
#define REVERT (1u << DIRECTION_REVERT)
#define ROLLBACK (1u << DIRECTION_ROLLBACK)

/* A release that turns back goes on with the next step of its new direction. A new leader runs all steps again, since
 * each reads its progress from the stored release. The steps have no time limits, because the jobs have deadlines. */
static const struct release_step {
    enum step_result (*run)(struct sched *s, struct execution *x);
    unsigned directions;
    bool precedes_changes; /* it is left out once the release has come to a job */
} release_steps[] = {
    { await_earlier_work, FORWARD, true },       { check_needs, FORWARD | REVERT, true },
    { begin_passwords, FORWARD | REVERT, true }, { deploy_jobs, FORWARD, false },
    { confirm_services, FORWARD, false }, /* a release stops jobs only when its services work */
    { finish_jobs, FORWARD | REVERT, false },    { confirm_services, FORWARD, false },
    { confirm_revert, REVERT, false },           { finish_jobs, ROLLBACK, false },
    { confirm_rollback, ROLLBACK, false },
};

static bool run_steps(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    for (; x->step < sizeof(release_steps) / sizeof(*release_steps); x->step++) {
        const struct release_step *step = &release_steps[x->step];
        enum direction direction = execution_direction(x);
        if (!(step->directions & 1u << direction) || (step->precedes_changes && execution_has_begun(x))) continue;

        x->waits = (struct waits){ 0 };
        enum step_result result = step->run(s, x);
        assert((result == STEP_ENDED) == (!operation_is_active(op) || execution_direction(x) != direction));
        if (result == STEP_WAITING || !operation_is_active(op)) return false;
        buf_reset(&op->message);
    }
    return true;
}

/* A service that was broken before fails the release only now, and rolls nothing back. */
static void note_late_failure(struct execution *x)
{
    struct api_release *r = x->release;
    const struct api_release_job *halt = order_find_halt(x);
    if (r->failure || (!x->down.job && !halt)) return;

    struct api_release_failure failure = x->down;
    if (!failure.job) failure.reason = STR("Its update has failed.");
    if (halt)
        r->jobs[halt - r->jobs].remark = STR("was not started after the failed update, nor was any later job");
    else
        THRIFT_SET(&failure, is_deployed, true);
    release_note_failure(r, failure, &x->op.arena);
}

static bool finish(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    note_late_failure(x);
    execution_conclude(s, x);
    return !x->release->failure || operation_fail(s, op, "the release has not succeeded");
}

static const struct operation_step steps[] = { { .run = run_steps }, { .run = finish }, { .run = NULL } };

/* ---------------- the operation ---------------- */

/* Tells drains and preemption which batch job to wait for: core/operation/migrations.h. */
static void publish_migration(struct execution *x)
{
    x->op.migration = NULL;
    for (uint32_t i = 0; x->release && i < x->release->n_jobs; i++) {
        const struct api_release_job *j = &x->release->jobs[i];
        if (j->action == API_RELEASE_ACTION_RUN && j->state == API_RELEASE_JOB_STATE_IN_PROGRESS)
            x->op.migration = j->key;
    }
}

static void report(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    publish_migration(x);
    if (x->release) services_note_state(s, x);
    if (x->release && x->is_changed) release_follow_passwords(s, x->release);
    execution_report_wait(s, x);
    if (x->is_changed) release_save(s, x->stored);
    x->is_changed = false;
}

static void on_end(struct sched *s, struct operation *op)
{
    lock_drop(s, &op->claim);
    execution_begin_next(s, op->record.application);
}

static const char *end_for_recovery(struct sched *s, struct operation *op)
{
    const char *reason = execution_end_for_revert(s, execution_of(op));
    return reason ? reason : execution_end_for_recovery(s, execution_of(op));
}

static bool pulls_for(struct sched *s, const struct operation *op, const struct task *t)
{
    return images_pull_for(s, (const struct execution *)op, t);
}

static struct str describe(const struct operation *op, struct arena *a)
{
    return arena_strf(a, "the check of an image of %s", job_key_text(op->record.application, a).p);
}

static const struct operation_kind release_kind = { .check = end_for_recovery,
                                                    .report = report,
                                                    .on_end = on_end,
                                                    .on_room = copy_on_task_gone,
                                                    .pulls_for = pulls_for,
                                                    .describe = describe,
                                                    .has_own_history = true };

/* Allocates an execution. `stored` is NULL for an inherited operation that will only be ended or removed. */
static struct execution *new_execution(const struct api_operation *record, const struct api_stored_release *stored)
{
    struct execution *x = operation_new(sizeof(*x), &release_kind, record);
    if (!stored) return x;

    x->stored = thrift_clone(&api_stored_release_desc, stored, &x->op.arena);
    x->release = x->stored->info;
    publish_migration(x);
    return x;
}

static struct execution *begin_operation(struct sched *s, const struct api_stored_release *stored)
{
    struct api_operation record = { .id = operation_new_id(s), .application = stored->info->application };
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
    if (!member || member->started_by <= r->reverts_to || job_has_data(s, job)) return false;
    return !version_beside_release(s, application_load(s, r->application), r->reverts_to, job);
}

void release_add_stops(struct sched *s, struct api_release *r, const struct api_release_request *request,
                       struct arena *a)
{
    const struct api_stored_application *app = application_load(s, r->application);
    r->jobs = ARENA_EXTEND(a, r->jobs, r->n_jobs, app->n_job_names);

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
    r->replaces = application_present(s, app);
    x->stored->predecessor = app->is_mixed ? 0 : r->replaces;
    release_add_stops(s, r, request, &x->op.arena);
    for (struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++)
        j->newest_version = record_load(s, j->key, &s->step.scratch)->newest_release;
    release_save(s, x->stored);
    execution_claim_lock(s, x);
    services_note_state(s, x);
    release_log_state(s, r);
}

/* ---------------- a new leader ---------------- */

/* Begins a job again if the failover has lost its creation, which takes several steps for a large job. */
static void repeat_lost_creations(struct sched *s, struct execution *x)
{
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (j->state != API_RELEASE_JOB_STATE_IN_PROGRESS || j->action == API_RELEASE_ACTION_STOP) continue;
        if (!j->version && !job_was_redeployed(s, j) && !job_exists(s, j->key))
            job_set_state(x, j, API_RELEASE_JOB_STATE_WAITING);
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
        if (record->transfer || record->destroyed || !job_key_valid(record->application)) continue;
        struct execution *x = new_execution(record, release_of_operation(s, record));
        if (!x->release && operation_is_active(&x->op)) x->op.record.state = API_OPERATION_STATE_FAILED;
        operation_inherit(s, &x->op);
        if (!x->release) continue;

        repeat_lost_creations(s, x);
        execution_claim_lock(s, x);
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
    for (uint32_t i = 0; ev->type == EV_STATUS && i < s->step.update->statuses_taken; i++)
        images_note_status(s, &ev->status.v[i]);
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
    s->operations->locks.on_long_wait = report_wait_for_lock;
}

const struct sched_feature release_feature = {
    .init = init,
    .on_event = on_event,
    .on_job_changed = on_job_changed,
    .on_step_end = return_turn,
    .accepts_environment = environment_is_settled,
};
