/* What the files of core/release share, with each other and with core/destruction. */
#ifndef AURORA_CORE_RELEASE_RELEASE_IMPL_H
#define AURORA_CORE_RELEASE_RELEASE_IMPL_H

#include "core/base/limits.h"
#include "core/operation/operation.h"
#include "core/placement/fit/fit.h"
#include "core/release/release.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

/* ---------------- records.c ---------------- */

/* These point into the store. NULL: there is no such record, or it is incomplete. */
const struct api_stored_application *application_of_record(const struct api_feature_record *r);
const struct api_stored_application *application_find(struct sched *s, const struct api_job_key *key);
const struct api_stored_release *release_find(struct sched *s, const struct api_job_key *application, int32_t number);
const struct api_release_request *request_find(struct sched *s, const struct api_job_key *application, int32_t number);
const struct api_application_member *member_find(struct sched *s, const struct api_job_key *job);

/* A copy to change, in the step's scratch memory; blank for an unknown application. */
struct api_stored_application *application_load(struct sched *s, const struct api_job_key *key);
/* application_load() for the key in a call. Returns NULL, with an error in the response, for an unknown application. */
struct api_stored_application *application_of_call(struct command *c, const struct api_job_key *key);
void application_save(struct sched *s, struct api_stored_application *app);
void application_remove(struct sched *s, const struct api_job_key *key);
/* Reports or ends the problem of the application's failed release. application_save() calls this. */
void application_report(struct sched *s, const struct api_stored_application *app);
/* The operation that is destroying the application; NULL: none. */
struct operation *application_destroyer(const struct sched *s, const struct api_job_key *key);
/* Returns false, with a transient error in the response, while there is one. */
bool application_is_settled(struct command *c, const struct api_job_key *key);
int32_t application_newest(const struct api_stored_application *app);
/* What a revert restores by default; 0: nothing. */
int32_t application_revert_target(struct sched *s, const struct api_stored_application *app);
struct api_job_key application_job(const struct api_stored_application *app, uint32_t i);

/* A QUEUED release without jobs, which has the next number. It points into its arguments. */
struct api_stored_release *release_draft(struct sched *s, const struct api_stored_application *app,
                                         const struct api_release_request *request, struct str user);
void release_add_job(struct api_release *draft, const struct api_job_key *key, enum api_release_action action);
/* Stores the draft as the queued release, in place of any other. */
void release_enqueue(struct sched *s, struct api_stored_release *draft, const struct api_release_request *request);
/* Ends the queued release, if any. The caller saves the application. */
void release_drop_queued(struct sched *s, struct api_stored_application *app, int32_t replaced_by);
void release_save(struct sched *s, struct api_stored_release *r);

/* Makes the job a member of the application, and of no other. `started_by` is the release that starts the job, or 0 if
 * it was running. */
void member_join(struct sched *s, const struct api_job_key *application, const struct api_job_key *job,
                 int32_t started_by);
/* Removes the job from its application, and removes an application that has no job and no active release left. */
void member_leave(struct sched *s, const struct api_job_key *job);
/* The job's application if that is not this one; otherwise NULL. */
const struct api_job_key *member_of_other(struct sched *s, const struct api_job_key *application,
                                          const struct api_job_key *job);

/* The version that ran beside release `number` although its file lacked the job, if a later release has stopped or
 * changed the job. Otherwise 0. */
int32_t version_beside_release(struct sched *s, const struct api_stored_application *app, int32_t number,
                               const struct api_job_key *job);

/* NULL if the job is not there. `request` may be NULL. */
const struct api_deploy_request *request_job(const struct api_release_request *request, const struct api_job_key *job);
const struct api_release_job *release_job(const struct api_release *r, const struct api_job_key *job);

static inline bool release_has_ended(const struct api_release *r)
{
    return r->state >= API_RELEASE_STATE_SUCCEEDED;
}

static inline bool job_is_batch(const struct api_job_configuration *job)
{
    return !job->task_config->is_service && !job->cron_schedule.p;
}

/* ---------------- execution.c ---------------- */

/* What the jobs of a release have waited for in one run of its steps. */
struct waits {
    uint32_t all;
    uint32_t blocked; /* job_is_blocked() */
    uint32_t paused;  /* updates that need a user, such as canaries */
};

/* The active release of an application. */
struct execution {
    struct operation op;               /* first member */
    struct api_stored_release *stored; /* the working copy, in op.arena */
    struct api_release *release;       /* stored->info */
    bool is_changed;                   /* the copy must be stored in this step */
    uint32_t n_confirmed;              /* jobs that have passed the last check */
    bool *is_postponed;                /* for each job: order_postpone(). NULL: none is */
    struct waits waits;
    int64_t idle_since_ms; /* since when all waits are blocked or paused, on the monotonic clock; 0: they are not */
};

/* NULL: the application has no active release. */
struct execution *execution_find(const struct sched *s, const struct api_job_key *application);
uint32_t executions_count(const struct sched *s);
/* Begins the queued release, unless one is active. */
void execution_begin_next(struct sched *s, const struct api_job_key *application);
/* Appends the application's running jobs that the release stops. */
void release_add_stops(struct sched *s, struct api_release *r, const struct api_release_request *request,
                       struct arena *a);
/* Records the failure unless there is an earlier one, and turns the release back. failure.job defaults to the job in
 * progress. */
void execution_fail(struct execution *x, struct api_release_failure failure);
/* Ends the release for a revert that is queued. Unless `is_urgent`, a job with data that is being changed returns
 * first. */
void execution_overtake(struct sched *s, struct execution *x, struct str reason, bool is_urgent);
/* Ends the release now, without a rollback. Its batch job is stopped. */
void execution_abandon(struct sched *s, struct execution *x, struct api_release_failure failure);
/* Claims this scheduler step for one job, to keep steps short. Returns false, and schedules another step, if it is
 * claimed already. */
bool execution_take_turn(struct sched *s, struct execution *x);
/* Gives the claim back, so that a job that has to wait does not block the others. */
void execution_return_turn(struct sched *s);
void execution_mark(struct sched *s, struct execution *x, struct api_release_job *j, enum api_release_job_state state,
                    const char *remark);
/* Says what the job waits for. Returns false. */
bool execution_wait(struct sched *s, struct execution *x, const struct api_job_key *job, struct str why);
/* Returns false while the tasks of a stopped job terminate. */
bool execution_await_stop(struct sched *s, struct execution *x, const struct api_job_key *job);

static inline bool execution_is_turned_back(const struct execution *x)
{
    return x->release->state == API_RELEASE_STATE_ROLLING_BACK;
}

/* Whether it restores an earlier release, as a rollback or a revert. */
static inline bool execution_goes_back(const struct execution *x)
{
    return execution_is_turned_back(x) || x->release->reverts_to;
}

/* ---------------- order.c ---------------- */

enum order_scope {
    ORDER_DEPLOYMENTS, /* a job that will be stopped goes only if its room is needed */
    ORDER_EVERYTHING,
};
/* Advances every job whose turn it is, in the release's present direction. Returns whether all of the scope are
 * finished. */
bool order_advance(struct sched *s, struct execution *x, enum order_scope scope);
/* For a job whose deployment was rejected. Returns true if it gets another attempt, after all other jobs. */
bool order_postpone(struct execution *x, const struct api_release_job *j, const struct api_task_config *task);

/* ---------------- room.c ---------------- */

/* The jobs that a release has yet to stop. */
struct leavers {
    struct api_release_job **v;
    uint32_t n;
};

/* Whether the job cannot go on for lack of room, quota or a secret. */
bool job_is_blocked(struct sched *s, const struct api_job_key *key);
/* The leaver that must stop so that the blocked job fits; NULL: stopping them would not help. */
struct api_release_job *room_find_blocker(struct sched *s, const struct api_job_key *key, struct leavers leavers);
/* Whether the instances of a job with data fit their agents with this config, at the latest without the leavers. */
enum fit_verdict room_for_data(struct sched *s, const struct api_job_configuration *job, struct leavers leavers);
/* Whether the job can be deployed as well now as after the extra instances of other jobs have gone. */
bool room_beside_extras(struct sched *s, const struct api_deploy_request *request);

/* ---------------- forward.c, backward.c ---------------- */

#define REMARK_CHANGED "stays as it is, because another command has changed it"
#define REMARK_RUN_CONTINUES "has its earlier version, but a run that began before continues"

/* Each advances the job as far as it can now, and returns whether the release is finished with it. */
bool forward_advance(struct sched *s, struct execution *x, struct api_release_job *j);
bool backward_advance(struct sched *s, struct execution *x, struct api_release_job *j);
/* Aborts the active update of a job that a revert will come to, unless that takes a job with data back. */
void forward_interrupt(struct sched *s, const struct execution *x, const struct api_release_job *j);
/* Checks a deployed service once more, at the end of the release. Returns whether that check is over. */
bool forward_confirm(struct sched *s, struct execution *x, struct api_release_job *j);
enum api_release_action release_action_of(const struct api_job_configuration *job, enum api_deploy_action action,
                                          bool is_in_place);
/* Gives the request the job's present number of instances, for keepInstances. */
void request_keep_size(struct sched *s, struct api_deploy_request *request);

/* ---------------- job_access.c ---------------- */

/* The command with which a release calls core/deploy, in the name of its author. */
static inline struct command release_command(struct sched *s, struct str user)
{
    return command_of_feature(s, "startRelease", user);
}

/* Whether the job is a service or a cron job that should run. */
bool job_is_live(struct sched *s, const struct api_job_key *key);
bool job_has_data(struct sched *s, const struct api_job_key *key);
/* Whether the job has data, and a version from a release that has not succeeded. Rollbacks and reverts leave such a job
 * alone. */
bool job_keeps_data(struct sched *s, const struct api_job_key *application, const struct api_job_key *key);
/* Whether it is a service with data, or was one when it was stopped. */
bool job_is_data_service(struct sched *s, const struct api_job_key *key);
/* Whether the job is a live service and `wanted` a cron job, or the reverse. It must then be stopped first. */
bool job_changes_kind(struct sched *s, const struct api_job_configuration *wanted);
/* Whether a cron job has a run in progress with another config than that of its schedule. */
bool job_runs_other_version(struct sched *s, const struct api_job_key *key);
/* Why a restart might change the job although its config has not, as a predicate; NULL: there is no such sign. */
const char *job_why_stale(struct sched *s, const struct api_job_configuration *job);
/* Whether ReleaseRequest.force restarts the job, if nothing else does. */
bool job_is_restarted_by_force(struct sched *s, const struct api_job_configuration *job);
/* The remark for a batch job that the release stops. */
const char *job_remark_on_stopped_run(struct sched *s, const struct api_release_job *j);
/* Takes over the update that a deployment has returned, if any, and chooses how long it watches its tasks. */
void job_adopt_update(struct sched *s, struct execution *x, struct api_release_job *j,
                      const struct api_response *applied);
bool job_runs_batch(struct sched *s, const struct api_job_key *key);
/* Why the job cannot be deployed yet; NULL: it can. */
const char *job_why_busy(struct sched *s, const struct api_job_key *key);
/* The update that the release has started for the job; NULL: there is none, or it has been pruned. */
const struct api_job_update_details *job_update_of(const struct sched *s, const struct api_release_job *j);
/* Moves an active update to this state, if that transition is allowed. */
void job_steer_update(struct sched *s, const struct api_job_update_details *d, enum api_job_update_status to,
                      struct str user, struct str message);
/* The last task that has failed by its own fault since then; NULL: none. */
struct api_task_exit *job_failure_since(struct sched *s, const struct api_job_key *key, int64_t since_ms);
/* Whether it has a newer version than the release has seen. */
bool job_was_redeployed(struct sched *s, const struct api_release_job *j);
const struct api_job_status_result *job_status_of(struct sched *s, const struct api_release_job *j);

/* ---------------- release_views.c ---------------- */

/* The release's state in a few sentences, which quote nothing private. */
struct str release_summary(const struct api_release *r, struct arena *a);
/* The URLs of its routes. They are not stored, since they have the ports of the edges. `request` may be NULL. */
struct str *request_addresses(const struct sched *s, const struct api_release_request *request, uint32_t *ret_n,
                              struct arena *a);
/* A copy with its summary and its progress. */
struct api_release *release_show(struct sched *s, const struct api_release *stored, bool with_jobs, struct arena *a);
void release_respond(struct command *c, const struct api_release *r);
void release_respond_as(struct command *c, const struct api_release *r, enum api_release_origin origin);
/* The release with this number, or the newest for 0. Returns NULL, with an error in the response, for an unknown
 * one. */
const struct api_stored_release *release_of_call(struct command *c, const struct api_stored_application *app,
                                                 int32_t number);
/* The version that the request would make, without `info`. It points into the request. */
struct api_stored_job_version version_of_request(const struct api_deploy_request *request);
/* Sets j->changes. `before` may be NULL. */
void release_compare_job(struct api_release_job *j, const struct api_deploy_request *before,
                         const struct api_deploy_request *after, struct arena *a);

/* ---- release_file.c ---- */

/* Sets request->file_text to a copy of the text, if that fits the limits. */
void request_keep_text(struct api_release_request *request, struct str text, struct arena *a);
void release_respond_with_file(struct command *c, const struct api_release *r);

#endif
