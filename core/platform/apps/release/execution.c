/* The steps of a release, its beginning and its end. */
#include "core/platform/apps/release/release_impl.h"

#include "core/base/logline.h"
#include "core/platform/apps/release/passwords.h"
#include "core/replace/replace.h"
#include "core/jobs/checks.h"
#include "core/placement/volumes/transfer_tasks.h"
#include "core/record/images.h"
#include "core/platform/network/routes/routes.h"
#include "core/store/operation_records.h"
#include "core/store/update_status.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_options.h"
#include "core/update/engine.h"

#include <assert.h>

enum {
    DETAILS_BYTES = 2048,
    ABSENCE_MS = 20 * 1000, /* after which an instance with data that has no agent is taken to need a person */
    IDLE_MS = 10 * 1000,    /* for which a release must be blocked or paused before it counts as only waiting */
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
    const char *busy = job_why_busy(s, j->key);
    if (!busy) return execution_has_lock(s, x);

    return_turn(s);
    return execution_wait(s, x, j->key, str_c(busy));
}

bool execution_mark(struct sched *s, struct execution *x, struct api_release_job *j, enum api_release_job_state state,
                    const char *remark)
{
    if (!j->started_ms) j->started_ms = s->wall_ms;
    j->state = state;
    j->finished_ms = release_job_is_changing(j) ? 0 : s->wall_ms;
    j->remark = arena_str(&x->op.arena, str_c(remark));
    x->is_changed = true;
    x->services_are_judged = false;
    service_excuse(s, x, j);
    execution_times(s, x, j)->blocked_ms = 0;
    buf_reset(&x->op.message);
    return !release_job_is_changing(j);
}

/* Whether an instance with data waits for an agent that is down or drained, or for a restore. */
static bool data_is_absent(struct sched *s, const struct job *j)
{
    const struct task *t = j ? store_job_previous(j, NULL) : NULL;
    if (!t || !status_in(t->status, ST(PENDING) | ST(PARTITIONED))) return false;
    return task_age_ms(s, t) >= ABSENCE_MS && job_is_data_service(s, &j->key);
}

static bool is_idle(struct sched *s, const struct api_job_key *job)
{
    const struct job *j = store_job(s->store, job);
    const struct api_job_update_details *d = j ? j->active_update : NULL;
    if (d && update_in(d->update->summary->state->status, UPDATES_PAUSED)) return true;

    /* An update may be watching one instance while another lacks room. */
    bool may_be_watching = d && !update_is_stuck(s, j) && !gate_holdup(s, j->text) &&
                           update_idle_ms(s, d) < d->update->instructions->settings->min_wait_in_instance_running_ms;
    return (!may_be_watching && job_is_blocked(s, job)) || data_is_absent(s, j);
}

bool execution_wait(struct sched *s, struct execution *x, const struct api_job_key *job, struct str why)
{
    x->waits.all++;
    x->waits.idle += is_idle(s, job);
    if (!why.n) why = STR("Its update is in progress.");
    return operation_wait(&x->op, "%.*s: %.*s", STR_ARG(job->name), STR_ARG(why));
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
        if (has_failed_rollback(r)) app->failed = r->number;
    } else {
        r->state = API_RELEASE_STATE_FAILED;
        app->failed = r->number;
    }

    if (r->failure && has_left_changes(s, r)) app->is_mixed = !release_is_deployed(r);

    mark_versions(s, r);
    release_follow_passwords(s, r);
    x->is_changed = false;
    release_save(s, x->stored);
    application_save(s, app);
    log_state(s, r);
}

static void leave_and_conclude(struct sched *s, struct execution *x, struct api_release_failure failure)
{
    execution_fail(x, failure);
    for (struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (!release_job_is_changing(j)) continue;
        if (j->action != API_RELEASE_ACTION_RUN) {
            execution_mark(s, x, j, API_RELEASE_JOB_STATE_KEPT, "was being changed");
        } else {
            job_kill(s, j->key, STR("Its release has ended"), "release", 0);
            execution_mark(s, x, j, API_RELEASE_JOB_STATE_FAILED, job_remark_on_stopped_run(s, j));
        }
    }
    conclude(s, x);
}

void execution_abandon(struct sched *s, struct execution *x, struct api_release_failure failure)
{
    leave_and_conclude(s, x, failure);
    (void)operation_fail(s, &x->op, "%s", failure.reason.p);
}

/* ---------------- giving way ---------------- */

static void abort_update(struct sched *s, const struct execution *x, const struct api_release_job *j, struct str reason)
{
    const struct api_job_update_details *d = job_update_of(s, j);
    if (d) update_steer(s, d, API_JOB_UPDATE_STATUS_ABORTED, x->release->user, reason);
}

/* NULL: no release is queued. */
static const struct api_release *find_queued(struct sched *s, const struct execution *x)
{
    const struct api_stored_application *app = application_find(s, x->release->application);
    const struct api_stored_release *queued = app && app->queued ? release_find(s, app->key, app->queued) : NULL;
    return queued ? queued->info : NULL;
}

/* Lets the queued release take the place of this one, which only waits. A release is rolled back first. A rollback or a
 * revert has nothing to return to, and ends. */
static void give_way(struct sched *s, struct execution *x, int32_t successor)
{
    struct str reason = arena_strf(&s->step.scratch, "It could not go on, so release %d has replaced it.", successor);
    struct api_release_failure failure = { .reason = reason, .is_abort = true };
    x->idle_since_ms = 0;
    if (!x->release->failure) x->release->replaced_by = successor;
    if (!execution_goes_back(x)) {
        execution_fail(x, failure);
        operation_tick_within(&x->op, 1);
        return;
    }
    for (uint32_t i = 0; i < x->release->n_jobs; i++) abort_update(s, x, &x->release->jobs[i], reason);
    execution_abandon(s, x, failure);
}

/* An operation_kind.check. A rollback would only delay the recovery, so there is none. */
static const char *end_for_recovery(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (!op->claim.must_end) return NULL;

    /* One that has begun only gives way, since its end would leave jobs on the version that has failed. */
    if (execution_is_turned_back(x)) {
        lock_drop(s, &op->claim);
        op->claim.must_end = false;
        return NULL;
    }

    struct str reason = STR("A restore, or the revert of another application, has ended it. Run the file again.");
    for (const struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++)
        if (job_has_data(s, j->key)) abort_update(s, x, j, reason);
    leave_and_conclude(s, x, (struct api_release_failure){ .reason = reason });
    return reason.p;
}

/* Ends a run of a step that is not complete, and returns false. Notes whether the release only waits. */
static bool review_waits(struct sched *s, struct execution *x)
{
    if (!x->waits.all || x->waits.idle < x->waits.all)
        x->idle_since_ms = 0;
    else if (!x->idle_since_ms)
        x->idle_since_ms = s->mono_ms;

    bool only_waits = x->idle_since_ms && s->mono_ms - x->idle_since_ms >= IDLE_MS;
    const struct api_release *queued = only_waits ? find_queued(s, x) : NULL;
    if (only_waits) lock_drop(s, &x->op.claim);
    if (queued) give_way(s, x, queued->number);

    /* A job that was blocked may go on by itself. */
    if (!only_waits && x->op.claim.state == LOCK_ABSENT) (void)execution_has_lock(s, x);
    return false;
}

/* ---------------- the steps ---------------- */

/* Work on data may have a database down, so a release judges its services only while it holds the lock. */
static bool excuse_services(struct sched *s, struct execution *x)
{
    for (uint32_t i = 0; i < x->release->n_jobs; i++) service_excuse(s, x, &x->release->jobs[i]);
    return false;
}

static void watch_services(struct sched *s, struct execution *x)
{
    if (!execution_has_begun(x) || lock_holder_against(s, &x->op.claim))
        (void)excuse_services(s, x);
    else
        (void)services_judge(s, x, ROUND_MEANWHILE);
}

/* Returns whether all jobs of the scope are finished. */
static bool advance_jobs(struct sched *s, struct execution *x, enum order_scope scope)
{
    bool was_turned_back = execution_is_turned_back(x);
    x->waits = (struct waits){ 0 };
    bool is_complete = order_advance(s, x, scope);
    if (!is_complete && !execution_is_turned_back(x)) watch_services(s, x);
    if (!is_complete && execution_is_turned_back(x) == was_turned_back) return review_waits(s, x);

    x->idle_since_ms = 0;
    return true;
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
    const struct api_release *queued = find_queued(s, x);
    const struct api_release_request *request =
        request_find(s, x->release->application, queued ? queued->number : x->release->number);
    return request && request->n_jobs && request->jobs[0].even_if_blocked;
}

/* Two migrations must not overlap, even under different names. */
static bool await_earlier_work(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    const struct api_release *r = x->release;
    bool will_run_batch = false;
    for (uint32_t i = 0; i < r->n_jobs; i++) will_run_batch |= r->jobs[i].action == API_RELEASE_ACTION_RUN;
    if (!will_run_batch || execution_has_begun(x) || execution_is_turned_back(x)) return true;

    const struct api_stored_application *app = application_load(s, r->application);
    for (uint32_t i = 0; i < app->n_job_names; i++) {
        struct api_job_key key = application_job(app, i);
        if (job_runs_batch(s, &key))
            return execution_wait(s, x, &key,
                                  arena_strf(&s->step.scratch,
                                             "Its earlier run has not ended ('aurora job kill %s' ends it).",
                                             job_key_text(&key, &s->step.scratch).p));

        /* A migration need only work with the release before it. */
        if (!is_pressed(s, x) && job_has_lingering_task(s, &key))
            return execution_wait(s, x, &key,
                                  STR("A task of an earlier release is still completing its work. 'aurora job run "
                                      "--even-if-blocked' does not wait for it."));

        /* Fail if a run was lost after this release was requested: it may still be running, and the release's author
         * cannot have known. */
        if (!was_lost_since(store_job(s->store, &key), r->created_ms)) continue;
        struct str reason = STR("Its earlier run was lost, so the outcome is unknown. It may still be running.");
        execution_fail(x, (struct api_release_failure){ .job = &key, .reason = reason });
        break;
    }
    return true;
}

/* A missing secret of a job that will change ends the release before its first change. */
static bool secrets_check(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    for (; x->secrets.n_checked < r->n_jobs; x->secrets.n_checked++) {
        const struct api_release_job *j = &r->jobs[x->secrets.n_checked];
        const struct api_deploy_request *wanted = request_job(execution_request(s, x), j->key);
        if (!wanted || wanted->even_if_blocked || j->state != API_RELEASE_JOB_STATE_WAITING) continue;
        if (!execution_has_capacity(s, x)) return false;

        /* A secret that an unchanged service has lost is a problem of its own, and must not block a fix. */
        if (job_is_unchanged(s, wanted) && j->action != API_RELEASE_ACTION_UPDATE) continue;

        struct str missing = routes_missing_secret(s, wanted->description->task_config, &s->step.scratch);
        struct config *config = missing.p ? NULL : store_intern_config(s->store, wanted->description->task_config);
        enum gate_verdict v = config ? gate_check_secrets(s, config, &x->secrets.ticket, &missing) : GATE_ALLOWS;
        config_unref(config);
        if (v == GATE_WAITS_FOR_ANSWER) {
            operation_tick_within(&x->op, GATE_ANSWER_MS);
            return operation_wait(&x->op, "Its secrets are being read.");
        }
        if (!missing.p) continue;

        struct str reason = arena_strf(&s->step.scratch, "%.*s. No job was changed.", STR_ARG(missing));
        execution_abandon(s, x, (struct api_release_failure){ .job = j->key, .reason = reason });
        return false;
    }
    return true;
}

/* Nothing is changed before all secrets and images are there. */
static bool check_needs(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    return execution_is_turned_back(x) || execution_has_begun(x) || (secrets_check(s, x) && images_check(s, x));
}

static bool begin_passwords(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (execution_is_turned_back(x) || execution_has_begun(x)) return true;
    return release_begin_passwords(s, x->stored, execution_request(s, x)) ||
           operation_wait(op, "The new leader is still reading the routes.");
}

static bool deploy_jobs(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    return execution_goes_back(x) || advance_jobs(s, x, ORDER_DEPLOYMENTS);
}

static bool confirm_services(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (execution_is_turned_back(x)) return true;
    return execution_has_lock(s, x) ? services_judge(s, x, ROUND_FINAL) : excuse_services(s, x);
}

/* A release stops jobs only when its services work. A revert goes on in any case. */
static bool confirm_before_stops(struct sched *s, struct operation *op)
{
    return execution_goes_back(execution_of(op)) || confirm_services(s, op);
}

static bool finish_jobs(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    return execution_is_turned_back(x) || advance_jobs(s, x, ORDER_EVERYTHING);
}

static bool roll_back(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    return !execution_is_turned_back(x) || advance_jobs(s, x, ORDER_EVERYTHING);
}

static bool confirm_rollback(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (!execution_is_turned_back(x)) return true;
    const struct api_release *queued = find_queued(s, x);
    if (!queued) {
        /* This watch gives way to everything, and goes on afterwards. */
        lock_drop(s, &op->claim);
        op->claim.scope = LOCK_JOBS;
        const struct lock_claim *other = lock_holder_against(s, &op->claim);
        if (!other || other->scope == LOCK_DUMP) return services_judge(s, x, ROUND_FINAL);
        (void)operation_wait(op, "It waits for the end of %s.", lock_explain(s, other).p);
        return excuse_services(s, x);
    }

    /* A queued release is the cure for whatever the verdict could find. The user of an abort must learn of that. */
    if (x->release->failure->is_abort) x->release->replaced_by = queued->number;
    return true;
}

static bool finish(struct sched *s, struct operation *op)
{
    struct execution *x = execution_of(op);
    if (!x->release->failure && x->down.job) x->release->failure = &x->down;
    conclude(s, x);
    return !x->release->failure || operation_fail(s, op, "the release has not succeeded");
}

/* A new leader runs all steps again, since each reads its progress from the stored release. The steps have no time
 * limits, because the jobs have deadlines. */
static const struct operation_step steps[] = {
    { .run = await_earlier_work },
    { .run = check_needs },
    { .run = begin_passwords },
    { .run = deploy_jobs },
    { .run = confirm_before_stops },
    { .run = finish_jobs },
    { .run = confirm_services },
    { .run = roll_back },
    { .run = confirm_rollback },
    { .run = finish },
    { .run = NULL },
};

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
