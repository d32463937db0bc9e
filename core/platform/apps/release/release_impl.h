/* What the files of core/platform/apps/release share, with each other and with core/platform/apps/destruction. */
#ifndef AURORA_CORE_PLATFORM_APPS_RELEASE_RELEASE_IMPL_H
#define AURORA_CORE_PLATFORM_APPS_RELEASE_RELEASE_IMPL_H

#include "core/deploy/requests.h"
#include "core/replace/pulls.h"
#include "core/replace/success.h"
#include "core/operation/operation.h"
#include "core/platform/apps/release/plan_steps.h"
#include "core/record/facts.h"
#include "core/platform/apps/release/release.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/update/blocked.h"

/* ---------------- records.c ---------------- */

/* These point into the store. NULL: there is no such record, or it is incomplete. */
const struct api_stored_application *application_of_record(const struct api_feature_record *r);
const struct api_stored_application *application_find(struct sched *s, const struct api_job_key *key);
const struct api_stored_release *release_find(struct sched *s, const struct api_job_key *application, int32_t number);
const struct api_release_request *request_find(struct sched *s, const struct api_job_key *application, int32_t number);
const struct api_application_member *member_find(struct sched *s, const struct api_job_key *job);
/* Records which of the application's jobs are missing in a file that makes no release. */
void members_note_file(struct sched *s, const struct api_stored_application *app,
                       const struct api_release_request *file);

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
/* The current release, or a later one that has failed only because a service was down already; 0: none. */
int32_t application_present(struct sched *s, const struct api_stored_application *app);
/* What a revert without a number restores. 0: that would be a guess, and *ret_why says why. */
int32_t application_revert_target(struct sched *s, const struct api_stored_application *app, const char **ret_why);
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

/* Whether all its jobs were deployed, and stayed. */
static inline bool release_is_deployed(const struct api_release *r)
{
    return r->state == API_RELEASE_STATE_SUCCEEDED || (r->failure && r->failure->is_deployed);
}

static inline bool release_job_is_changing(const struct api_release_job *j)
{
    return j->state == API_RELEASE_JOB_STATE_IN_PROGRESS || j->state == API_RELEASE_JOB_STATE_ROLLING_BACK;
}

/* Whether the release does something to the job that a rollback could undo. */
static inline bool release_job_is_change(const struct api_release_job *j)
{
    return j->action != API_RELEASE_ACTION_NONE && j->action != API_RELEASE_ACTION_RUN;
}

/* Whether the update of a service that was broken before has failed, and the release has gone on. */
static inline bool release_job_has_failed_update(const struct api_release_job *j)
{
    return j->was_down && j->state == API_RELEASE_JOB_STATE_KEPT && j->update_id.p;
}

/* ---------------- the active release ---------------- */

#define NOT_CONNECTED "The scheduler is not connected to Mesos."
#define NO_PROGRESS "It has made no progress within its deadline."

enum { RELEASE_JOB_STATES = API_RELEASE_JOB_STATE_KEPT + 1 };

enum direction {
    DIRECTION_FORWARD,
    DIRECTION_REVERT,
    DIRECTION_ROLLBACK, /* of a release that has failed or was aborted */
    DIRECTIONS
};

/* Of a step of the release, or of the work on one job. */
enum step_result {
    STEP_DONE,
    STEP_WAITING, /* it must be run again */
    STEP_ENDED,   /* the release goes no further in this direction: it has turned back, or has ended */
};

/* What is known of a job in its present state. A new leader begins it again. */
struct job_progress {
    int64_t since_ms;      /* from when its failures count, on the wall clock */
    int64_t undecided_ms;  /* since when it has been waiting for its verdict, on the monotonic clock; 0: it is not */
    int64_t blocked_ms;    /* the same for job_is_blocked() */
    int64_t watch_ends_ms; /* on the monotonic clock; 0: the release is not waiting for its watch */
    unsigned wait;         /* the WAIT_BIT() of its latest wait; 0: none */
    bool has_started_well; /* of a new service that is being watched */
};

enum round_kind {
    ROUND_MEANWHILE, /* jobs are still being changed */
    ROUND_FINAL,
};

/* The state of services_judge(). A round takes several steps in a large release. */
struct round {
    enum round_kind kind;
    uint32_t at; /* the next job */
    bool is_undecided;
    int64_t next_ms; /* on the monotonic clock */
};

/* What the jobs of a release have waited for in one run of a step. */
struct waits {
    unsigned kinds; /* WAIT_BIT()s */
    uint32_t all;
    uint32_t idle; /* for room, or for a person: canaries, or a job with data whose agent is down or drained */
};

/* The active release of an application. */
struct execution {
    struct operation op;               /* first member */
    struct api_stored_release *stored; /* the working copy, in op.arena */
    struct api_release *release;       /* stored->info */
    bool is_changed;                   /* the copy must be stored in this step */
    uint32_t step;                     /* in the table of execution.c */
    struct round round;
    bool services_are_judged;        /* the last round has left none undecided */
    struct job_progress *progress;   /* for each job; may be NULL */
    struct api_release_failure down; /* for a service that was down before, and still is; job NULL: there is none */
    struct preflight *preflight;     /* may be NULL */
    struct preflight *revert;        /* that of a revert which is queued behind it; may be NULL */
    struct str remedy;               /* op.claim.remedy, in op.arena */
    uint64_t wait;                   /* a hash of what it waits for */
    int64_t wait_since_ms;           /* on the monotonic clock */
    struct waits waits;
    int64_t idle_since_ms; /* since when all waits are blocked or paused, on the monotonic clock; 0: they are not */
    int64_t busy_since_ms; /* the same for the opposite; a short while of that does not end the idle time */
};

static inline enum direction execution_direction(const struct execution *x)
{
    if (x->release->reverts_to) return DIRECTION_REVERT;
    return x->release->state == API_RELEASE_STATE_ROLLING_BACK ? DIRECTION_ROLLBACK : DIRECTION_FORWARD;
}

/* Whether it restores an earlier release. */
static inline bool execution_goes_back(const struct execution *x)
{
    return execution_direction(x) != DIRECTION_FORWARD;
}

/* ---------------- execution.c ---------------- */

/* NULL: the application has no active release. */
struct execution *execution_find(const struct sched *s, const struct api_job_key *application);
uint32_t executions_count(const struct sched *s);
const struct api_release_request *execution_request(struct sched *s, const struct execution *x);
/* Begins the queued release, unless one is active. */
void execution_begin_next(struct sched *s, const struct api_job_key *application);
/* Appends the application's running jobs that the release stops. */
void release_add_stops(struct sched *s, struct api_release *r, const struct api_release_request *request,
                       struct arena *a);
/* Claims this scheduler step for one job, to keep steps short. Returns false, and schedules another step, if it is
 * claimed already. */
bool execution_take_turn(struct sched *s, struct execution *x);
/* The same for a look at a job, of which a step has room for several. */
bool execution_has_capacity(struct sched *s, struct execution *x);
/* Follows that claim: whether the job is free, and the release has the lock. If not, it says what it waits for. */
bool execution_may_change(struct sched *s, struct execution *x, const struct api_release_job *j);
/* Whether it has come to any job. */
bool execution_has_begun(const struct execution *x);

/* ---------------- moves.c ---------------- */

/* Gives the job a state that the table allows, and a remark, which may be NULL. */
void job_move(struct sched *s, struct execution *x, struct api_release_job *j, enum api_release_job_state state,
              const char *remark);
/* The same for a state in which the direction is finished with the job. Returns STEP_DONE. */
enum step_result job_finish(struct sched *s, struct execution *x, struct api_release_job *j,
                            enum api_release_job_state state, const char *remark);
/* Only the state, for a job that is begun again. */
void job_set_state(struct execution *x, struct api_release_job *j, enum api_release_job_state state);
struct job_progress *execution_progress(struct sched *s, struct execution *x, const struct api_release_job *j);

/* ---------------- waits.c ---------------- */

/* These say what the job waits for, and return STEP_WAITING. */
enum step_result execution_wait(struct sched *s, struct execution *x, const struct api_job_key *job,
                                enum wait_kind kind, struct str why);
enum step_result execution_wait_as(struct sched *s, struct execution *x, const struct api_job_key *job,
                                   struct wait_state wait, struct str why);
enum step_result execution_await_update(struct sched *s, struct execution *x, const struct api_job_key *job);
/* Waits while the tasks of a stopped job terminate. */
enum step_result execution_await_stop(struct sched *s, struct execution *x, const struct api_job_key *job);
/* Follows a run of the jobs that has left some waiting. A release that is idle lets the lock go, and is replaced. */
enum step_result execution_review_waits(struct sched *s, struct execution *x);
/* Release.remedy; NULL: the wait ends by itself. */
const char *execution_remedy(const struct execution *x, struct arena *a);
/* The release or the revert that waits behind it; NULL: none. */
const struct api_release *execution_queued(struct sched *s, const struct execution *x);
/* Its number, if it is no revert; otherwise 0. */
int32_t execution_follower(struct sched *s, const struct execution *x);

/* ---------------- ending.c ---------------- */

/* Records the failure unless there is an earlier one. failure.job defaults to the job in progress. */
void release_note_failure(struct api_release *r, struct api_release_failure failure, struct arena *a);
/* The same, and turns a release back. A revert goes on. */
void execution_fail(struct execution *x, struct api_release_failure failure);
/* Ends the release now, without a rollback. Its batch job is stopped. */
void execution_abandon(struct sched *s, struct execution *x, struct api_release_failure failure);
/* For the way back, which is about to end without its verdict: the jobs in progress go on by themselves. */
void execution_be_passed(struct sched *s, struct execution *x, int32_t follower);
/* Stores the outcome. No job may be in progress. */
void execution_conclude(struct sched *s, struct execution *x);
/* Each concludes the release if a recovery demands that, and then returns why its operation must fail; otherwise NULL.
 * The first is for a queued revert of the application, and the second for one that needs the lock, or for a restore. */
const char *execution_end_for_revert(struct sched *s, struct execution *x);
const char *execution_end_for_recovery(struct sched *s, struct execution *x);
void release_log_state(struct sched *s, const struct api_release *r);

/* control.c: adds the steps of a draft, and settles the plan. */
bool release_has_consent(struct command *c, struct call_plan *plan, struct api_release draft,
                         const struct api_release_request *request);

/* ---------------- turns.c ---------------- */

/* For a job that waits: whether the request would replace or stop its tasks. */
bool job_will_change(struct sched *s, const struct api_release_job *j, const struct api_release_request *request);
/* Gives a release that has become active, also under a new leader, its claim to the lock. */
void execution_claim_lock(struct sched *s, struct execution *x);
/* Takes the lock of the environment, which each change of a job needs. If that fails, it says what it waits for. */
bool execution_has_lock(struct sched *s, struct execution *x);
enum lock_scope release_scope(struct sched *s, const struct api_release *r, const struct api_release_request *request);
/* Whether the job has waited beyond its deadline for room, or for a task that its grace no longer covers. */
bool job_is_overdue(struct sched *s, struct execution *x, const struct api_release_job *j);
/* The problem of a long wait: of any claim for the lock, and of a release for anything else. */
void report_wait_for_lock(struct sched *s, const struct lock_claim *c, const struct lock_claim *obstacle);
void execution_report_wait(struct sched *s, struct execution *x);

/* ---------------- preflight.c, images.c ---------------- */

/* The checks before a release's first change. */
struct preflight {
    struct execution *host; /* that of the release, or the one behind which a revert waits. It has the memory. */
    struct api_release *release;
    int64_t since_ms;                       /* earlier pulls do not count, on the monotonic clock */
    uint32_t n_with_secrets, n_with_images; /* jobs that have been checked */
    uint64_t ticket;                        /* of gate_check_secrets() */
    const struct image_answer *answers;
    const struct known_tag *tags;
    struct api_release_failure failure; /* with STEP_ENDED, in the step's scratch memory */
};

struct preflight *preflight_new(struct sched *s, struct execution *host, struct api_release *r);
enum step_result preflight_run(struct sched *s, struct preflight *f);
/* Runs the checks of the revert that is queued behind the release. If one fails, so does the revert. */
enum step_result preflight_of_revert(struct sched *s, struct execution *x, const struct api_release *revert);
const struct api_release_request *preflight_request(struct sched *s, const struct preflight *f);
/* Sets f->failure, and returns STEP_ENDED. */
enum step_result preflight_refuse(struct sched *s, struct preflight *f, const struct api_release_job *j,
                                  const char *reason, struct str details);

/* Fetches the job's image, and notes it with the job. */
enum step_result images_check(struct sched *s, struct preflight *f, struct api_release_job *j);
/* An operation_kind.pulls_for. */
bool images_pull_for(struct sched *s, const struct execution *x, const struct task *t);
/* Whether the release has noted another image for the job than it has now. */
bool job_gets_other_image(struct sched *s, const struct api_release_job *j);

/* ---------------- sizes.c ---------------- */

/* Before the release changes the job: stores whether a user has chosen its size. */
void sizes_note_choice(struct sched *s, const struct api_release *r, const struct api_release_request *request,
                       const struct api_job_key *job);
/* At the end of a release: a size that its file has replaced is no longer chosen. */
void sizes_forget_replaced(struct sched *s, const struct api_release *r);
int32_t size_after_revert(struct sched *s, const struct api_release_request *revert,
                          const struct api_job_configuration *target);

/* ---------------- services.c ---------------- */

/* Judges the services that the release is not changing, and fails it for one that does not work. */
enum step_result services_judge(struct sched *s, struct execution *x, enum round_kind kind);
/* Notes which services are broken or failing before the release's first change, and which recover. */
void services_note_state(struct sched *s, struct execution *x);
/* The verdict on one job, and that on a service which the release has just created. */
struct service_verdict service_verdict_of(struct sched *s, struct execution *x, const struct api_release_job *j);
struct service_verdict service_verdict_of_new(struct sched *s, struct execution *x, const struct api_release_job *j);
/* Which tasks must last the watch, if the job has this version. None must if the application's release has had it. */
enum watch_scope service_scope_of_version(struct sched *s, const struct api_job_key *application,
                                          const struct api_job_key *job, int32_t version);
/* The job's failures up to now do not count. */
void service_excuse(struct sched *s, struct execution *x, const struct api_release_job *j);

/* ---------------- order.c ---------------- */

enum order_scope {
    ORDER_DEPLOYMENTS, /* a job that will be stopped goes only if its room is needed */
    ORDER_EVERYTHING,
};
/* Advances every job whose turn it is, in the release's present direction. */
enum step_result order_advance(struct sched *s, struct execution *x, enum order_scope scope);
/* For a job that cannot go back now. Returns true if it gets another attempt, after the other jobs. */
bool order_postpone(struct sched *s, struct execution *x, struct api_release_job *j);
/* No batch job starts after a failed update, nor does any job after it. Returns that batch job; NULL: there is none. */
const struct api_release_job *order_find_halt(const struct execution *x);

/* ---------------- forward.c, backward.c ---------------- */

#define REMARK_CHANGED "stays as it is, because another command has changed it"
#define REMARK_RUN_CONTINUES "has its earlier version, but a run that began before continues"

/* Each advances the job as far as it can now. */
enum step_result forward_advance(struct sched *s, struct execution *x, struct api_release_job *j);
enum step_result backward_advance(struct sched *s, struct execution *x, struct api_release_job *j);
/* Whether the job is in progress, no old task of it serves, and the new ones have started well. */
bool forward_has_started_well(struct sched *s, struct execution *x, const struct api_release_job *j);
/* Why the job is not rolled back; NULL: it is. `d` is its update, which has ended, or NULL. */
const char *backward_why_kept(struct sched *s, const struct execution *x, const struct api_release_job *j,
                              const struct api_job_update_details *d);
/* Records that the job cannot return. */
enum step_result backward_give_up(struct sched *s, struct execution *x, struct api_release_job *j);
/* Aborts the active update of a job that a revert will come to, unless that takes a job with data back. */
void forward_interrupt(struct sched *s, const struct execution *x, const struct api_release_job *j);
/* Records the job's failure. That ends the way forward of a release, and finishes the job in a revert. */
enum step_result forward_fail(struct sched *s, struct execution *x, struct api_release_job *j, const char *reason,
                              struct str details);
enum api_release_action release_action_of(const struct api_job_configuration *job, enum api_deploy_action action,
                                          bool is_in_place);

/* ---------------- job_access.c ---------------- */

/* The command with which a release calls core/deploy, in the name of its author. */
static inline struct command release_command(struct sched *s, struct str user)
{
    return command_of_feature(s, "startRelease", user);
}

/* Whether the job has the config of this request, apart from its size and its marks. */
bool job_matches_request(struct sched *s, const struct api_job_configuration *job,
                         const struct api_deploy_request *wanted);
/* The same for the present config of a job that runs. */
bool job_is_unchanged(struct sched *s, const struct api_deploy_request *wanted);
/* Whether the job is as an earlier release had it. `released` may be NULL. */
bool job_is_as_released(const struct api_deploy_request *released, const struct api_job_configuration *job);
/* Whether the job is a live service and `wanted` a cron job, or the reverse. It must then be stopped first. */
bool job_changes_kind(struct sched *s, const struct api_job_configuration *wanted);
/* Why a restart might change the job although its config has not, as a predicate; NULL: there is no such sign. */
const char *job_why_stale(struct sched *s, const struct api_job_configuration *job);
/* Whether ReleaseRequest.force replaces the job's tasks, if nothing else does. */
bool job_is_restarted_by_force(struct sched *s, const struct api_job_configuration *job);
/* The remark for a batch job that the release stops. */
const char *job_remark_on_stopped_run(struct sched *s, const struct api_release_job *j);
/* Takes over the update that a deployment has returned, if any, and chooses how long it watches its tasks. */
void job_adopt_update(struct sched *s, struct execution *x, struct api_release_job *j,
                      const struct api_response *applied);
/* Aborts the update that the release has started for the job, if that is active. */
void job_abort_update(struct sched *s, const struct execution *x, const struct api_release_job *j, struct str reason);
/* Why the job cannot be deployed yet; NULL: it can. */
const char *job_why_busy(struct sched *s, const struct api_job_key *key);
/* The update that the release has started for the job; NULL: there is none, or it has been pruned. */
const struct api_job_update_details *job_update_of(const struct sched *s, const struct api_release_job *j);
/* The last task that has failed by its own fault since then; NULL: none. */
struct api_task_exit *job_failure_since(struct sched *s, const struct api_job_key *key, int64_t since_ms);
/* The sentence, followed by one on the job's last crash in the release, if any. */
const char *job_add_crash(struct sched *s, const struct api_release_job *j, const char *sentence);
/* The sentence, followed by one on why the job's instances are not available. It quotes nothing private. */
const char *job_add_cause(struct sched *s, const struct api_release_job *j, const char *sentence);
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
/* Sets the changes of one job of `r`, which is a copy in `a`. Returns false if none is left to compare. */
bool release_compare_job(struct sched *s, struct api_release *r, uint32_t at, struct arena *a);
void release_respond(struct command *c, const struct api_release *r);
void release_respond_as(struct command *c, const struct api_release *r, enum api_release_origin origin);
/* The release with this number, or the newest for 0. Returns NULL, with an error in the response, for an unknown
 * one. */
const struct api_stored_release *release_of_call(struct command *c, const struct api_stored_application *app,
                                                 int32_t number);

#endif
