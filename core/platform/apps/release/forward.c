/* Deploys, runs or stops one job of a release, and judges the outcome. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobs/kept_paths.h"
#include "core/platform/apps/release/tags.h"
#include "core/replace/surge.h"
#include "core/record/images.h"
#include "core/platform/network/routes/routes.h"
#include "core/sched/long_command.h"
#include "core/status/status.h"
#include "core/store/update_status.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_options.h"
#include "core/update/engine.h"

#include <assert.h>

static void note_failure(struct sched *s, struct execution *x, const struct api_release_job *j, const char *reason,
                         struct str details)
{
    struct api_release_failure failure = { .job = j->key, .reason = str_c(reason), .details = details };
    if (j->started_ms) failure.task_exit = job_failure_since(s, j->key, j->started_ms);
    execution_fail(x, failure);
}

static enum step_result succeed(struct sched *s, struct execution *x, struct api_release_job *j)
{
    bool has_bad_run =
        x->release->reverts_to && j->action == API_RELEASE_ACTION_SCHEDULE && job_runs_other_version(s, j->key);
    return job_finish(s, x, j, API_RELEASE_JOB_STATE_DONE, has_bad_run ? REMARK_RUN_CONTINUES : NULL);
}

enum step_result forward_fail(struct sched *s, struct execution *x, struct api_release_job *j, const char *reason,
                              struct str details)
{
    note_failure(s, x, j, reason, details);

    /* Only a revert marks the job as failed. In a release the job keeps its state, which tells the rollback what to
     * undo. */
    if (execution_direction(x) != DIRECTION_REVERT) return STEP_ENDED;
    return job_finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, "was not restored");
}

/* The first line of a failure has its cause. */
static enum step_result fail_with_cause(struct sched *s, struct execution *x, struct api_release_job *j,
                                        const char *reason, struct str details)
{
    return forward_fail(s, x, j, job_add_cause(s, j, reason), details);
}

/* The job has passed its validation, so the error concerns the cluster's state, and quotes nothing private. */
static enum step_result fail_for_rejection(struct sched *s, struct execution *x, struct api_release_job *j,
                                           const char *reason, struct str error)
{
    struct str cause = utf8_cut(error, LIMIT_STATUS_MESSAGE_BYTES);
    return forward_fail(s, x, j, arena_textf(&s->step.scratch, "%s %.*s", reason, STR_ARG(cause)), error);
}

/* ---------------- beginning ---------------- */

enum api_release_action release_action_of(const struct api_job_configuration *job, enum api_deploy_action action,
                                          bool is_in_place)
{
    if (job_is_batch(job)) return API_RELEASE_ACTION_RUN;
    if (action == API_DEPLOY_ACTION_CREATE) return API_RELEASE_ACTION_CREATE;
    if (action == API_DEPLOY_ACTION_SCHEDULE) return API_RELEASE_ACTION_SCHEDULE;
    if (action == API_DEPLOY_ACTION_UPDATE || is_in_place) return API_RELEASE_ACTION_UPDATE;
    return API_RELEASE_ACTION_NONE;
}

/* The message that `job history` shows for a version that this release makes. */
static struct str version_message(const struct api_release *r, struct arena *a)
{
    struct str text = arena_strf(a, "Release %d", r->number);
    if (r->reverts_to) text = arena_strf(a, "%s, a revert to release %d", text.p, r->reverts_to);
    if (r->message.n) text = arena_strf(a, "%s: %.*s", text.p, STR_ARG(r->message));
    return arena_str(a, utf8_cut(text, LIMIT_AUDIT_MESSAGE));
}

/* Whether a revert must take the job's routes back. It takes them only from other jobs of the same application. */
static bool may_take_routes(struct sched *s, const struct execution *x, const struct api_task_config *task)
{
    struct route_list routes = task_routes(task, &s->step.scratch);
    bool has_rival = false;
    for (uint32_t i = 0; i < routes.n; i++) {
        const struct api_job_key *rival = route_rival(s, &routes.v[i], task->job);
        if (rival && (!member_find(s, rival) || member_of_other(s, x->release->application, rival))) return false;
        has_rival |= rival != NULL;
    }
    return has_rival;
}

/* Without this, a revert keeps the job's present surge, so that a service stays up. A worker takes no calls, and only
 * the file of the version that returns can say that it may run beside another task. */
static void deny_surge_to_worker(struct command *c, struct api_stored_job_version *version)
{
    const struct api_task_config *task = version->job->task_config;
    if (task_has_ports(task)) return;
    if (metadata_value(version->metadata, version->n_metadata, STR(OPTION_SURGE)).p || !surge_to_inherit(c, task).p)
        return;

    version->metadata = ARENA_EXTEND(c->a, version->metadata, version->n_metadata, 1);
    version->metadata[version->n_metadata++] = (struct api_metadata){ STR(OPTION_SURGE), STR("0") };
}

static void submit_revert(struct command *c, const struct execution *x, const struct api_release_job *j,
                          const struct api_deploy_request *wanted)
{
    struct api_stored_job_version version = version_of_request(wanted);
    version.info = &(struct api_job_version){ .number = j->version ? j->version : j->previous_version };
    deny_surge_to_worker(c, &version);
    version.image = &(struct api_resolved_image){ .id = j->image_id, .digest = j->image_digest };
    struct redeployment what = { .job = *wanted->description,
                                 .version = &version,
                                 .message = version_message(x->release, c->a),
                                 .is_revert = true,
                                 .stays_at_zero = true,
                                 .even_if_blocked = wanted->even_if_blocked };
    const struct api_job_record *present = record_load(c->s, j->key, c->a);
    what.job.instance_count = size_after_revert(c->s, execution_request(c->s, x), wanted->description);

    /* A size that a user has chosen may have gaps. */
    if (j->previous_instances && what.job.instance_count == present->chosen_instances &&
        what.job.instance_count == present->instances)
        what.like = present;
    deployment_of_version(c, what);
    if (c->response->result && may_take_routes(c->s, x, what.job.task_config)) routes_take(c, what.job.task_config);
}

static void submit(struct command *c, const struct execution *x, const struct api_release_job *j,
                   const struct api_deploy_request *wanted)
{
    struct api_deploy_request *request = thrift_clone(&api_deploy_request_desc, wanted, c->a);
    request->message = version_message(x->release, c->a);
    if (execution_request(c->s, x)->keep_instances) request_keep_size(c->s, request);

    const struct api_job_configuration *job = wanted->description;
    struct change_terms terms = { 0 };
    if (execution_request(c->s, x)->force && job_is_restarted_by_force(c->s, job)) terms.forced_by = x->release->number;

    /* A job with `pull: always` follows its tag. */
    struct api_resolved_image image = { .id = j->image_id, .digest = j->image_digest };
    bool follows_tag = task_always_pulls(c->s, job->task_config);
    terms.has_image = follows_tag ? execution_request(c->s, x)->force : image.id.n || j->image_remark.n;
    if (image.id.n && !follows_tag) terms.image = thrift_clone(&api_resolved_image_desc, &image, c->a);
    deployment_apply(c, request, terms);
}

static void note_previous(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_job_record *r = record_load(s, j->key, &s->step.scratch);
    j->newest_version = r->newest_release;
    if (record_is_at_zero(r)) j->previous_version = r->release;

    /* A second attempt finds what the first has left. */
    if (!job_is_live(s, j->key) || j->previous_instances) return;

    struct api_resolved_image image = job_present_image(s, j->key, &x->op.arena);
    j->previous_image_id = image.id;
    j->previous_image_digest = image.digest;
    j->previous_version = r->release;
    j->previous_instances = r->instances;
}

static void note_version(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_job_record *r = record_load(s, j->key, &s->step.scratch);

    /* Take the previous version from the new one, because the deployment may have just stored the replaced job as a
     * version. */
    const struct api_stored_job_version *made = store_job_version(s->store, j->key, r->newest_release);
    if (made && j->previous_instances && r->newest_release != j->newest_version) j->previous_version = made->replaced;

    j->version = r->release;
    j->newest_version = r->newest_release;
    x->is_changed = true;
}

/* Deploys the job, and records that in the release. Both are one transaction, so no leader begins a job twice. */
static enum step_result deploy(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_deploy_request *wanted = request_job(execution_request(s, x), j->key);
    if (!wanted) return forward_fail(s, x, j, "Its configuration is not stored.", (struct str){ 0 });

    /* The admission may have been long ago. */
    struct str awaited =
        x->release->reverts_to ? (struct str){ 0 } : kept_paths_awaited(s, wanted, s->mono_ms - KEPT_PATHS_LATELY_MS);
    if (awaited.p) return execution_wait(s, x, j->key, WAIT_FOR_START, arena_strf(&s->step.scratch, "%s.", awaited.p));

    struct command c = release_command(s, x->release->user);
    c.deploys_whole_role = x->stored->deploys_whole_role;
    note_previous(s, x, j);
    sizes_note_choice(s, x->release, execution_request(s, x), j->key);
    if (x->release->reverts_to)
        submit_revert(&c, x, j, wanted);
    else
        submit(&c, x, j, wanted);
    struct str error = deployment_error(c.response, c.a);
    if (error.p && order_postpone(s, x, j)) return STEP_WAITING;
    if (error.p) return fail_for_rejection(s, x, j, "It was rejected.", error);

    const struct api_apply_job_result *applied = c.response->result->apply_job_result;
    j->action = release_action_of(wanted->description, applied->action, applied->in_place);
    job_adopt_update(s, x, j, c.response);
    job_move(s, x, j, API_RELEASE_JOB_STATE_IN_PROGRESS, NULL);
    bool starts_job = !j->previous_instances && (!j->previous_version || j->action == API_RELEASE_ACTION_CREATE);
    member_join(s, x->release->application, j->key, starts_job ? x->release->number : 0);

    /* A large job gets its version in a later step. */
    j->version = 0;
    if (!c.deferred) note_version(s, x, j);

    if (applied->update || applied->action == API_DEPLOY_ACTION_CREATE) return STEP_WAITING;
    return succeed(s, x, j);
}

/* Stops a job that the file lacks, or one that it turns from a service into a cron job or back. */
static enum step_result stop(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!job_is_live(s, j->key)) return succeed(s, x, j);

    struct command c = release_command(s, x->release->user);
    (void)version_ensure(s, j->key);
    note_previous(s, x, j);
    job_retire(&c, j->key, version_message(x->release, c.a));

    /* Do not fail the release if the stop is rejected: a leftover job is no reason to undo a release that works. */
    struct str error = deployment_error(c.response, c.a);
    if (error.p && j->action == API_RELEASE_ACTION_STOP)
        return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT, "could not be stopped");
    if (error.p) return fail_for_rejection(s, x, j, "It could not be stopped.", error);

    j->action = API_RELEASE_ACTION_STOP;
    j->version = 0;
    job_move(s, x, j, API_RELEASE_JOB_STATE_IN_PROGRESS, NULL);
    return STEP_WAITING;
}

void forward_interrupt(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    const struct job *job = x->release->reverts_to ? store_job(s->store, j->key) : NULL;
    if (!job || !job->active_update || member_of_other(s, x->release->application, j->key)) return;

    /* Let a job with data return to the version that has run on its files, unless that is blocked. */
    const struct api_deploy_request *wanted = request_job(execution_request(s, x), j->key);
    bool is_urgent = (wanted && wanted->even_if_blocked) || job_is_blocked(s, j->key);
    if (update_turned_back(job->active_update) && job_has_data(s, j->key) && !is_urgent) return;

    update_steer(s, job->active_update, API_JOB_UPDATE_STATUS_ABORTED, x->release->user,
                 version_message(x->release, &s->step.scratch));
}

static enum step_result begin(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_release *r = x->release;
    if (!execution_take_turn(s, x)) return STEP_WAITING;

    bool stops = j->action == API_RELEASE_ACTION_STOP;
    if (member_of_other(s, r->application, j->key)) {
        if (r->reverts_to || stops)
            return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT,
                              "stays as it is, because another application has adopted it");
        if (!execution_request(s, x)->adopt)
            return forward_fail(s, x, j, "Another application has taken it.", (struct str){ 0 });
    }

    /* A release does not overwrite a later deployment, such as one under a leader that knows no releases. */
    if (!r->reverts_to && job_was_redeployed(s, j)) {
        if (stops) return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT, REMARK_CHANGED);
        return forward_fail(s, x, j, "Another command has deployed it since the release began.", (struct str){ 0 });
    }

    forward_interrupt(s, x, j);
    if (!execution_may_change(s, x, j)) return STEP_WAITING;

    const struct api_deploy_request *wanted = request_job(execution_request(s, x), j->key);
    return stops || (wanted && job_changes_kind(s, wanted->description)) ? stop(s, x, j) : deploy(s, x, j);
}

/* ---------------- following ---------------- */

/* The message of the event that has ended the way forward. */
static struct str why_update_failed(const struct api_job_update_details *d)
{
    uint32_t ends = UPDATE_BIT(ROLLING_BACK) | UPDATE_BIT(FAILED) | UPDATE_BIT(ABORTED) | UPDATE_BIT(ERROR);
    for (uint32_t i = 0; i < d->n_update_events; i++)
        if (update_in(d->update_events[i].status, ends)) return d->update_events[i].message;
    return (struct str){ 0 };
}

static const char *describe_failed_update(struct sched *s, const struct api_release_job *j, struct str cause)
{
    struct arena *a = &s->step.scratch;
    cause = utf8_cut(cause, LIMIT_STATUS_MESSAGE_BYTES);
    const char *text = arena_textf(a, "Its update has failed.%s%.*s", cause.n ? " " : "", STR_ARG(cause));

    return job_add_crash(s, j, text);
}

static enum step_result follow_update(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_job_update_details *d = job_update_of(s, j);
    if (!d) return forward_fail(s, x, j, "Its update is no longer stored.", (struct str){ 0 });

    enum api_job_update_status status = d->update->summary->state->status;
    if (status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD) return succeed(s, x, j);
    if (status == API_JOB_UPDATE_STATUS_ABORTED)
        return forward_fail(s, x, j, "Its update was aborted.", why_update_failed(d));

    if (update_in(status, UPDATES_ACTIVE) && !update_turned_back(d)) return execution_await_update(s, x, j->key);

    /* A service that was down before is no reason to undo the others. Its verdict decides. */
    if (j->was_down && execution_direction(x) == DIRECTION_FORWARD) {
        if (update_in(status, UPDATES_ACTIVE))
            return execution_wait(s, x, j->key, WAIT_FOR_START, STR("Its update is rolling back."));
        return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT,
                          "was down before the release, and its update has failed");
    }

    if (!job_has_data(s, j->key) && order_postpone(s, x, j)) return STEP_WAITING;

    struct str cause = why_update_failed(d);
    const char *reason = describe_failed_update(s, j, cause);

    /* Fail as soon as the update turns back, so that the other jobs roll back at the same time. */
    if (!x->release->reverts_to || !job_has_data(s, j->key)) return forward_fail(s, x, j, reason, cause);

    /* A revert goes on with the other jobs, but only after this one has returned to the version that ran. */
    note_failure(s, x, j, reason, cause);
    return backward_advance(s, x, j);
}

static enum step_result await_instances(struct sched *s, struct execution *x, struct api_release_job *j,
                                        enum wait_kind kind, const struct api_job_status_result *status)
{
    if (status->overdue.p) return fail_with_cause(s, x, j, NO_PROGRESS, status->summary);
    return execution_wait(s, x, j->key, kind, status->summary);
}

static const char *why_run_failed(const struct api_job_run *run, struct arena *a)
{
    const struct api_task_exit *e = run->last_exit;
    if (e && e->status == API_SCHEDULE_STATUS_LOST && run->state != API_JOB_STATE_FAILED)
        return "Its task or its agent was lost, so the outcome is unknown. It may still be running.";
    if (run->reason_code == API_JOB_REASON_RUN_UNKNOWN) return "The outcome is unknown.";
    if (run->state != API_JOB_STATE_FAILED) return "It was stopped before it had completed.";
    return e ? arena_textf(a, "It %s.", exit_words(e, a)) : "Its run has failed.";
}

static enum step_result follow_run(struct sched *s, struct execution *x, struct api_release_job *j)
{
    /* Find the oldest run with the release's version, since a user may have started a later one. */
    const struct api_job_status_result *status = job_status_of(s, j);
    struct api_job_run run = { .state = API_JOB_STATE_STOPPED, .reason_code = API_JOB_REASON_RUN_UNKNOWN };
    for (uint32_t i = 0; i < status->n_runs; i++)
        if (status->runs[i].version == j->version) run = status->runs[i];

    if (run.state == API_JOB_STATE_RUNNING) return await_instances(s, x, j, WAIT_FOR_RUN, status);
    if (run.state == API_JOB_STATE_SUCCEEDED) return succeed(s, x, j);

    const char *reason = why_run_failed(&run, &s->step.scratch);
    execution_fail(x,
                   (struct api_release_failure){ .job = j->key, .reason = str_c(reason), .task_exit = run.last_exit });
    job_move(s, x, j, API_RELEASE_JOB_STATE_FAILED, NULL);
    return STEP_ENDED;
}

static enum step_result follow_service(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!job_is_live(s, j->key)) return forward_fail(s, x, j, "Another command has stopped it.", (struct str){ 0 });

    struct service_verdict v = service_verdict_of_new(s, x, j);
    if (v.outcome == API_SERVICE_OUTCOME_WORKS) return succeed(s, x, j);
    if (v.outcome == API_SERVICE_OUTCOME_FAILS && v.wait.kind == WAIT_FOR_EDGE)
        return forward_fail(s, x, j, arena_textf(&s->step.scratch, "It does not work. %s", v.why.p), (struct str){ 0 });
    if (v.outcome == API_SERVICE_OUTCOME_FAILS)
        return fail_with_cause(s, x, j, "It has not stayed available.", job_status_of(s, j)->summary);
    if (v.wait.kind == WAIT_FOR_START) return await_instances(s, x, j, v.wait.kind, job_status_of(s, j));

    if (v.wait.watch_left_ms) operation_tick_within(&x->op, v.wait.watch_left_ms);
    return execution_wait_as(s, x, j->key, v.wait, v.why);
}

static enum step_result follow_stop(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (execution_await_stop(s, x, j->key) == STEP_WAITING) return STEP_WAITING;
    if (!request_job(execution_request(s, x), j->key)) return succeed(s, x, j);

    /* The job was stopped in order to change its kind. */
    return execution_take_turn(s, x) && execution_may_change(s, x, j) ? deploy(s, x, j) : STEP_WAITING;
}

static enum step_result follow(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->action == API_RELEASE_ACTION_STOP) return follow_stop(s, x, j);
    if (j->update_id.p) return follow_update(s, x, j);

    if (!j->version) {
        if (long_command_of(s, j->key))
            return execution_wait(s, x, j->key, WAIT_FOR_START, STR("It is being created."));
        if (!job_was_redeployed(s, j)) return forward_fail(s, x, j, "It could not be stored.", (struct str){ 0 });
        note_version(s, x, j);
    }
    return j->action == API_RELEASE_ACTION_RUN ? follow_run(s, x, j) : follow_service(s, x, j);
}

enum step_result forward_advance(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->state == API_RELEASE_JOB_STATE_WAITING) return begin(s, x, j);
    assert(j->state == API_RELEASE_JOB_STATE_IN_PROGRESS);
    if (s->connected) return follow(s, x, j);

    /* Judge nothing while Mesos is disconnected: a task that has crashed would seem to be available. */
    (void)operation_wait(&x->op, NOT_CONNECTED);
    return STEP_WAITING;
}

bool forward_has_started_well(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    if (j->state != API_RELEASE_JOB_STATE_IN_PROGRESS) return false;
    if (!j->update_id.p) return execution_progress(s, x, j)->has_started_well;

    const struct job *job = store_job(s->store, j->key);
    return job && update_has_started_well(s, job);
}
