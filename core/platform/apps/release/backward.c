/* Returns one job to what it was before the release. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobs/checks.h"
#include "core/platform/network/routes/routes.h"
#include "core/record/images.h"
#include "core/sched/long_command.h"
#include "core/store/update_status.h"
#include "core/tasks/update_configs.h"
#include "core/update/engine.h"

enum step_result backward_give_up(struct sched *s, struct execution *x, struct api_release_job *j)
{
    return job_finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, "could not be rolled back");
}

static enum step_result succeed(struct sched *s, struct execution *x, struct api_release_job *j)
{
    /* A revert that goes on takes back only a job with data, whose part of the revert has thereby failed. */
    if (execution_direction(x) == DIRECTION_REVERT)
        return job_finish(s, x, j, API_RELEASE_JOB_STATE_FAILED,
                          "has returned to the version that it had; --keep-data-jobs leaves it there");

    const char *remark = job_runs_other_version(s, j->key) ? REMARK_RUN_CONTINUES : NULL;
    return job_finish(s, x, j, API_RELEASE_JOB_STATE_ROLLED_BACK, remark);
}

static struct str rollback_message(struct sched *s, const struct execution *x)
{
    return arena_strf(&s->step.scratch, "Rollback of release %d", x->release->number);
}

/* Whether the previous version follows its tag, as with `pull: always`, and would start the release's image again. */
static bool tag_has_moved(struct sched *s, const struct api_release_job *j)
{
    const struct api_stored_job_version *previous = store_job_version(s->store, j->key, j->previous_version);
    const struct api_task_config *present = job_config(s, j->key);
    if (!previous || previous->image || !present || !j->image_id.n || !j->previous_image_id.n) return false;
    return !str_eq(j->image_id, j->previous_image_id) &&
           str_eq(image_name(previous->job->task_config), image_name(present));
}

/* Deploys a stored version. With `instances` of 0, the job keeps its size. Returns false if that is rejected. */
static bool redeploy(struct sched *s, struct execution *x, struct api_release_job *j,
                     const struct api_stored_job_version *v, int32_t instances)
{
    const struct api_deploy_request *request =
        request_job(request_find(s, x->release->application, x->release->number), j->key);
    struct command c = release_command(s, x->release->user);
    c.deploys_whole_role = true; /* the job returns to the routes that it had */
    struct api_stored_job_version restored = *v;
    struct api_resolved_image previous = { .id = j->previous_image_id, .digest = j->previous_image_digest };
    if (v->info->number == j->previous_version && tag_has_moved(s, j)) restored.image = &previous;
    struct redeployment what = { .job = *v->job,
                                 .version = &restored,
                                 .like = instances ? NULL : record_load(s, j->key, c.a),
                                 .message = rollback_message(s, x),
                                 .is_revert = true,
                                 .even_if_blocked = request && request->even_if_blocked,
                                 .stays_at_zero = true };
    what.job.instance_count = instances;
    deployment_of_version(&c, what);
    if (c.response->response_code != API_RESPONSE_CODE_OK) return false;

    job_adopt_update(s, x, j, c.response);
    job_move(s, x, j, API_RELEASE_JOB_STATE_ROLLING_BACK, NULL);
    return true;
}

/* ---------------- jobs with data ---------------- */

/* Whether a job whose previous version does not start should go to the release's version again. That one has had the
 * files last, and may have converted them. */
static bool may_resume(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    if (j->is_resuming || !job_is_live(s, j->key) || !job_has_data(s, j->key)) return false;

    /* The version that a revert has just failed to start would fail again. */
    const struct api_release_failure *failure = x->release->failure;
    if (x->release->reverts_to && !failure->is_abort && job_key_eq(failure->job, j->key)) return false;

    return store_job_version(s->store, j->key, j->version) != NULL;
}

/* For a job that has not become available with its previous version. */
static enum step_result resume_or_give_up(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!may_resume(s, x, j)) return backward_give_up(s, x, j);
    if (!execution_take_turn(s, x) || !execution_may_change(s, x, j)) return STEP_WAITING;

    if (!redeploy(s, x, j, store_job_version(s->store, j->key, j->version), 0)) return backward_give_up(s, x, j);
    THRIFT_SET(j, is_resuming, true);
    j->version = record_load(s, j->key, &s->step.scratch)->release;
    return STEP_WAITING;
}

/* ---------------- following ---------------- */

/* Waits until a service that has its version works with it. */
static enum step_result follow_service(struct sched *s, struct execution *x, struct api_release_job *j)
{
    struct service_verdict v = service_verdict_of(s, x, j);
    if (v.outcome == API_SERVICE_OUTCOME_FAILS) return resume_or_give_up(s, x, j);
    if (v.outcome == API_SERVICE_OUTCOME_UNDECIDED) return execution_wait_as(s, x, j->key, v.wait, v.why);

    const struct job *job = store_job(s->store, j->key);
    if (job && job->n_in[API_SCHEDULE_STATUS_PENDING])
        return execution_wait(s, x, j->key, WAIT_FOR_START, job_status_of(s, j)->summary);

    if (!j->is_resuming) return succeed(s, x, j);
    return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT,
                      "stays on this release, because its previous version has not started on its data");
}

/* The state in which the job's update must end: ROLLED_BACK for the release's own update, and ROLLED_FORWARD for one
 * that the rollback has started. */
static enum api_job_update_status wanted_outcome(const struct sched *s, const struct api_release_job *j)
{
    const struct api_stored_job_version *own = store_job_version(s->store, j->key, j->version);
    if (!j->is_resuming && own && str_eq(own->info->update_id, j->update_id)) return API_JOB_UPDATE_STATUS_ROLLED_BACK;
    return API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
}

static enum step_result follow_update(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_job_update_details *d = job_update_of(s, j);
    enum api_job_update_status status = d ? d->update->summary->state->status : API_JOB_UPDATE_STATUS_ERROR;

    /* An update does not always wait for the instances that it restores, but the jobs after one with data must. */
    if (status == wanted_outcome(s, j))
        return job_is_live(s, j->key) && job_has_data(s, j->key) ? follow_service(s, x, j) : succeed(s, x, j);

    bool has_failed = status == API_JOB_UPDATE_STATUS_FAILED || status == API_JOB_UPDATE_STATUS_ROLLED_BACK;
    if (has_failed && !job_has_data(s, j->key) && order_postpone(s, x, j)) return STEP_WAITING;
    if (status == API_JOB_UPDATE_STATUS_FAILED) return resume_or_give_up(s, x, j);
    if (!update_in(status, UPDATES_ACTIVE)) return backward_give_up(s, x, j);

    /* Apply the job's deadline here, because the updater has none while it rolls back. */
    if (status == API_JOB_UPDATE_STATUS_ROLLING_BACK && job_status_of(s, j)->overdue.p)
        return backward_give_up(s, x, j);
    return execution_await_update(s, x, j->key);
}

static enum step_result follow(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->update_id.p) return follow_update(s, x, j);
    if (long_command_of(s, j->key)) return execution_wait(s, x, j->key, WAIT_FOR_START, STR("It is being changed."));

    /* A service that the release had stopped is back only when it is available. */
    bool was_started = j->action == API_RELEASE_ACTION_STOP || j->is_resuming;
    if (was_started && job_is_live(s, j->key) && !store_cron_job(s->store, j->key)) return follow_service(s, x, j);
    return execution_await_stop(s, x, j->key) == STEP_DONE ? succeed(s, x, j) : STEP_WAITING;
}

/* ---------------- beginning ---------------- */

/* Stops a batch job that is still running. Its work cannot be undone. */
static enum step_result stop_run(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!long_command_of(s, j->key)) {
        if (!job_runs_batch(s, j->key) || (j->version && job_was_redeployed(s, j)))
            return job_finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, job_remark_on_stopped_run(s, j));

        /* Half a migration is worse than a whole one, so it is not stopped for the failure of a service. */
        const struct api_release_failure *failure = x->release->failure;
        if (!failure->is_abort && !job_key_eq(failure->job, j->key))
            return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT, "was left running");
        if (job_size(s, store_job(s->store, j->key))) job_kill(s, j->key, rollback_message(s, x), "release", 0);
    }
    return execution_wait(s, x, j->key, WAIT_FOR_EXIT, STR("It is stopping."));
}

/* Stops a job that the release has started. */
static enum step_result retire(struct sched *s, struct execution *x, struct api_release_job *j)
{
    struct command c = release_command(s, x->release->user);
    if (job_is_live(s, j->key)) job_retire(&c, j->key, rollback_message(s, x));
    if (c.response->response_code != API_RESPONSE_CODE_OK) return backward_give_up(s, x, j);

    /* Only a job that was at zero has a previous version and no previous instances. */
    if (j->previous_version) record_scaled_to_zero(s, j->key);
    j->update_id = (struct str){ 0 };
    job_move(s, x, j, API_RELEASE_JOB_STATE_ROLLING_BACK, NULL);
    return follow(s, x, j);
}

/* Stops a job whose kind the release has changed. From then on it is restored like one that the release has stopped. */
static enum step_result stop_for_other_kind(struct sched *s, struct execution *x, struct api_release_job *j)
{
    struct command c = release_command(s, x->release->user);
    job_retire(&c, j->key, rollback_message(s, x));
    if (c.response->response_code != API_RESPONSE_CODE_OK) return backward_give_up(s, x, j);

    j->action = API_RELEASE_ACTION_STOP;
    x->is_changed = true;
    return execution_wait(s, x, j->key, WAIT_FOR_EXIT, STR("It is stopping."));
}

static enum step_result restore(struct sched *s, struct execution *x, struct api_release_job *j)
{
    bool has_stayed_at_zero = !j->previous_instances && j->previous_version && j->action == API_RELEASE_ACTION_UPDATE;
    if (!j->previous_instances && !has_stayed_at_zero) return retire(s, x, j);

    const struct api_stored_job_version *previous = store_job_version(s->store, j->key, j->previous_version);
    if (!previous) return backward_give_up(s, x, j);
    if (job_changes_kind(s, previous->job)) return stop_for_other_kind(s, x, j);

    /* Keep the job's present size, which a user may have scaled, unless the release itself has changed it. */
    const struct api_stored_job_version *own = store_job_version(s->store, j->key, j->version);
    bool keeps_size = own && own->job->instance_count == j->previous_instances;
    if (redeploy(s, x, j, previous, keeps_size ? 0 : j->previous_instances)) return follow(s, x, j);
    return order_postpone(s, x, j) ? STEP_WAITING : backward_give_up(s, x, j);
}

const char *backward_why_kept(struct sched *s, const struct execution *x, const struct api_release_job *j,
                              const struct api_job_update_details *d)
{
    bool has_version = j->version || j->action == API_RELEASE_ACTION_STOP;
    if (has_version && job_was_redeployed(s, j)) return REMARK_CHANGED;
    if (member_of_other(s, x->release->application, j->key)) return REMARK_CHANGED;
    if (j->action == API_RELEASE_ACTION_STOP) return NULL;

    /* A job that a user has stopped meanwhile stays down. One that was scaled to 0 gets its version back. */
    bool is_at_zero = record_is_at_zero(record_load(s, j->key, &s->step.scratch));
    if (j->previous_instances && !job_is_live(s, j->key) && !is_at_zero) return REMARK_CHANGED;

    /* Keep a database on its new version, which may have converted the files. */
    enum api_job_update_status status = d ? d->update->summary->state->status : API_JOB_UPDATE_STATUS_ERROR;
    bool has_succeeded = j->state == API_RELEASE_JOB_STATE_DONE || status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
    if (has_succeeded && job_is_database(s, j->key)) return "stays on this release, because it is a database";
    if (has_succeeded && j->was_down) return "stays on this release, because it was down before";

    /* A revert leaves no job with data on a version that does not start, whatever that version's settings say. */
    if (x->release->reverts_to && job_has_data(s, j->key)) return NULL;

    if (d && status == API_JOB_UPDATE_STATUS_FAILED && !d->update->instructions->settings->rollback_on_failure)
        return "stays as it is, because its update.rollback is false";
    return NULL;
}

static enum step_result begin(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!execution_take_turn(s, x)) return STEP_WAITING;

    /* Turn an active update back, instead of starting another one, unless its old config would get the new image. */
    const struct api_job_update_details *d = job_update_of(s, j);
    bool needs_image = d && tag_has_moved(s, j);
    if (needs_image) update_steer(s, d, API_JOB_UPDATE_STATUS_ABORTED, x->release->user, rollback_message(s, x));
    if (d && !needs_image && !update_turned_back(d))
        update_steer(s, d, API_JOB_UPDATE_STATUS_ROLLING_BACK, x->release->user, rollback_message(s, x));
    if (d && !needs_image && update_turned_back(d)) {
        job_move(s, x, j, API_RELEASE_JOB_STATE_ROLLING_BACK, NULL);
        return follow(s, x, j);
    }

    const char *remark = backward_why_kept(s, x, j, d);
    if (remark) return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT, remark);
    return execution_may_change(s, x, j) ? restore(s, x, j) : STEP_WAITING;
}

enum step_result backward_advance(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->action == API_RELEASE_ACTION_NONE)
        return job_finish(s, x, j, API_RELEASE_JOB_STATE_KEPT, "has not been changed");
    if (j->action == API_RELEASE_ACTION_RUN) return stop_run(s, x, j);
    return j->state == API_RELEASE_JOB_STATE_ROLLING_BACK ? follow(s, x, j) : begin(s, x, j);
}
