/* Returns one job to what it was before the release. */
#include "core/release/release_impl.h"

#include "core/deploy/deployment.h"
#include "core/jobs/checks.h"
#include "core/sched/long_command.h"
#include "core/store/update_status.h"
#include "core/tasks/update_configs.h"
#include "core/update/engine.h"

/* Records the job's outcome. Returns true, as backward_advance() does for a job that it has finished. */
static bool finish(struct sched *s, struct execution *x, struct api_release_job *j, enum api_release_job_state state,
                   const char *remark)
{
    execution_mark(s, x, j, state, remark);
    return true;
}

static bool give_up(struct sched *s, struct execution *x, struct api_release_job *j)
{
    return finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, "could not be rolled back");
}

static struct str rollback_message(struct sched *s, const struct execution *x)
{
    return arena_strf(&s->step.scratch, "Rollback of release %d", x->release->number);
}

/* ---------------- following ---------------- */

/* The state in which the job's update must end: ROLLED_BACK for the release's own update, and ROLLED_FORWARD for a new
 * one that restores the previous version. */
static enum api_job_update_status wanted_outcome(const struct sched *s, const struct api_release_job *j)
{
    const struct api_stored_job_version *own = store_job_version(s->store, j->key, j->version);
    if (own && str_eq(own->info->update_id, j->update_id)) return API_JOB_UPDATE_STATUS_ROLLED_BACK;
    return API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
}

static bool follow_update(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_job_update_details *d = job_update_of(s, j);
    enum api_job_update_status status = d ? d->update->summary->state->status : API_JOB_UPDATE_STATUS_ERROR;
    if (status == wanted_outcome(s, j)) return finish(s, x, j, API_RELEASE_JOB_STATE_ROLLED_BACK, NULL);
    if (!update_in(status, UPDATES_ACTIVE)) return give_up(s, x, j);

    /* Apply the job's deadline here, because the updater has none while it rolls back. */
    if (status == API_JOB_UPDATE_STATUS_ROLLING_BACK && job_status_of(s, j)->overdue.p)
        return finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, "was still rolling back at its deadline");
    return execution_wait(s, x, j->key, update_waiting_for(s, d, &s->step.scratch));
}

static bool follow(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->update_id.p) return follow_update(s, x, j);
    return execution_await_stop(s, x, j->key) && finish(s, x, j, API_RELEASE_JOB_STATE_ROLLED_BACK, NULL);
}

/* ---------------- beginning ---------------- */

/* Stops a batch job that is still running. Its work cannot be undone. */
static bool stop_run(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->state != API_RELEASE_JOB_STATE_IN_PROGRESS) return true;
    if (!long_command_of(s, j->key)) {
        if (!job_runs_batch(s, j->key) || (j->version && job_was_redeployed(s, j)))
            return finish(s, x, j, API_RELEASE_JOB_STATE_FAILED, REMARK_STOPPED);
        if (job_size(s, store_job(s->store, j->key))) job_kill(s, j->key, rollback_message(s, x), "release", 0);
    }
    return execution_wait(s, x, j->key, STR("It is stopping."));
}

static void redeploy(struct command *c, const struct execution *x, const struct api_release_job *j,
                     const struct api_stored_job_version *previous)
{
    struct redeployment what = {
        .job = *previous->job, .version = previous, .message = rollback_message(c->s, x), .is_revert = true
    };
    what.job.instance_count = j->previous_instances;

    /* Keep the job's present size, which a user may have scaled, unless the release itself has changed it. */
    const struct api_stored_job_version *own = store_job_version(c->s->store, j->key, j->version);
    if (own && own->job->instance_count == j->previous_instances) what.like = record_load(c->s, j->key, c->a);

    const struct api_deploy_request *request =
        request_job(request_find(c->s, x->release->application, x->release->number), j->key);
    what.even_if_blocked = request && request->even_if_blocked;
    deployment_of_version(c, what);
}

static bool restore(struct sched *s, struct execution *x, struct api_release_job *j)
{
    const struct api_stored_job_version *previous = store_job_version(s->store, j->key, j->previous_version);
    if (j->previous_instances && !previous) return give_up(s, x, j);

    struct command c = release_command(s, x->release->user);
    if (j->previous_instances)
        redeploy(&c, x, j, previous);
    else if (job_is_live(s, j->key))
        job_retire(&c, j->key, rollback_message(s, x));
    if (c.response->response_code != API_RESPONSE_CODE_OK) return give_up(s, x, j);

    const struct api_apply_job_result *applied = c.response->result ? c.response->result->apply_job_result : NULL;
    j->update_id = (struct str){ 0 };
    if (applied && applied->update) j->update_id = arena_str(&x->op.arena, applied->update->id);
    execution_mark(s, x, j, API_RELEASE_JOB_STATE_ROLLING_BACK, NULL);
    return follow(s, x, j);
}

/* Why the job is not rolled back; NULL: it is. `d` is its update, which has ended, or NULL. */
static const char *why_kept(struct sched *s, const struct execution *x, const struct api_release_job *j,
                            const struct api_job_update_details *d)
{
    bool has_version = j->version || j->action == API_RELEASE_ACTION_STOP;
    if (has_version && job_was_redeployed(s, j)) return REMARK_CHANGED;
    if (member_of_other(s, x->release->application, j->key)) return REMARK_CHANGED;
    if (j->action == API_RELEASE_ACTION_STOP) return NULL;

    /* A job that a user has stopped meanwhile stays down. */
    if (j->previous_instances && !job_is_live(s, j->key)) return REMARK_CHANGED;

    /* Keep a job with data on its new version, which may have converted the files. */
    enum api_job_update_status status = d ? d->update->summary->state->status : API_JOB_UPDATE_STATUS_ERROR;
    bool has_succeeded = j->state == API_RELEASE_JOB_STATE_DONE || status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
    if (has_succeeded && job_has_data(s, j->key)) return "stays on this release, because it has data";

    if (d && status == API_JOB_UPDATE_STATUS_FAILED && !d->update->instructions->settings->rollback_on_failure)
        return "stays as it is, because its update.rollback is false";
    return NULL;
}

static bool begin(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (!execution_take_turn(s, x)) return false;

    /* Turn an active update back, instead of starting another one. */
    const struct api_job_update_details *d = job_update_of(s, j);
    if (d && !update_turned_back(d))
        job_steer_update(s, d, API_JOB_UPDATE_STATUS_ROLLING_BACK, x->release->user, rollback_message(s, x));
    if (d && update_turned_back(d)) {
        execution_mark(s, x, j, API_RELEASE_JOB_STATE_ROLLING_BACK, NULL);
        return follow(s, x, j);
    }

    const char *remark = why_kept(s, x, j, d);
    if (remark) return finish(s, x, j, API_RELEASE_JOB_STATE_KEPT, remark);

    const char *busy = job_why_busy(s, j->key);
    if (!busy) return restore(s, x, j);
    execution_return_turn(s);
    return execution_wait(s, x, j->key, str_c(busy));
}

bool backward_advance(struct sched *s, struct execution *x, struct api_release_job *j)
{
    if (j->action == API_RELEASE_ACTION_NONE) return true;
    if (j->action == API_RELEASE_ACTION_RUN) return stop_run(s, x, j);
    if (j->state == API_RELEASE_JOB_STATE_ROLLING_BACK) return follow(s, x, j);
    if (j->state == API_RELEASE_JOB_STATE_IN_PROGRESS || j->state == API_RELEASE_JOB_STATE_DONE) return begin(s, x, j);
    return true;
}
