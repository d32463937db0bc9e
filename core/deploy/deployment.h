/* A requested job compared with the present one: what planJob shows and applyJob executes. */
#ifndef AURORA_CORE_DEPLOY_DEPLOYMENT_H
#define AURORA_CORE_DEPLOY_DEPLOYMENT_H

#include "core/placement/explain/stranded.h"
#include "core/sched/command.h"
#include "core/update/request.h"
#include "core/replace/surge.h"

struct deployment {
    const struct api_deploy_request *request;
    struct api_job_configuration *job; /* the request's, validated and with the scheduler's defaults */
    struct config *config;             /* of job->task_config; a counted reference */
    enum api_deploy_action action;
    bool is_in_place;                                /* it makes a version, and restarts nothing */
    bool stays_at_zero;                              /* the job was scaled to 0, and gets only the version */
    struct api_stored_job_version *settings_version; /* set if the request makes a version and changes no task */
    struct api_field_diff new_settings;              /* its change of `update`, if any */
    struct update_request update; /* has the settings, terms and diff of any action; a cron job has no diff */
    struct task_list staying;     /* the tasks that keep running, by instance */
    struct pinned_starts pinned;
    struct api_job_update_key *under_way; /* the active update, if the request only follows it; otherwise NULL */
};

/* Validates the request and decides on the action. `terms` says what the job keeps; the request gives the rest of them.
 * Returns false with an error in the response; otherwise the caller must call deployment_release(). */
bool deployment_init(struct deployment *d, struct command *c, const struct api_deploy_request *request,
                     struct change_terms terms);
/* Executes the action as a part of the command, which may be a dry run. Returns the update to follow, or NULL. */
struct api_job_update_key *deployment_execute(const struct deployment *d, struct command *c);
void deployment_release(struct deployment *d);
struct surge_option deployment_surge(const struct deployment *d);
/* How many extra instances the update would start: core/update/extras.c. */
int32_t deployment_count_extras(const struct deployment *d);
/* All three, with the result of applyJob. */
void deployment_apply(struct command *c, const struct api_deploy_request *request, struct change_terms terms);
/* Returns false, with an error in the response, during an update or another change of the job. */
bool deployment_may_begin(struct command *c, const struct api_job_key *key);

/* plan.c: the messages of a rejection, one per line. Unset if the response is OK. */
struct str deployment_error(const struct api_response *r, struct arena *a);
/* How the deployment changes what the role uses of its quota. */
struct usage deployment_quota_change(const struct deployment *d, struct command *c);

/* repeat.c: the job's active update, in c->a, if an equal request has started it. Otherwise NULL. */
struct api_job_update_key *deployment_find_own_update(const struct deployment *d, struct command *c);

/* update_settings.c: for the action NONE. Sets settings_version and new_settings. */
void update_settings_compare(struct deployment *d, struct command *c);
/* Its `field` is unset if the versions have the same `update`. NULL stands for the defaults. */
struct api_field_diff update_settings_diff(const struct api_stored_job_version *before,
                                           const struct api_stored_job_version *after, struct arena *a);

/* marks.c: sets the marks of an accepted task, and terms->image to match them. */
void deployment_mark(struct command *c, struct api_task_config *task, struct change_terms *terms);

/* A job that is deployed without its file. Unless that is a revert, it only changes its size or starts again, which
 * makes no new version. */
struct redeployment {
    struct api_job_configuration job;
    const struct api_stored_job_version *version; /* gives the pace and the deadline; may be NULL */
    const struct api_job_record *like;            /* if set, the job gets its instances, whatever its own count */
    struct str message;
    bool is_revert, even_if_blocked;
    bool stays_at_zero; /* as in DeployRequest */
};
/* history.c: deploys it as applyJob would. */
void deployment_of_version(struct command *c, struct redeployment what);
/* history.c: the earlier job, in `a`, with the present `data.backup`, the later paths of `storage`, and no more than
 * the present `allow`. */
struct api_job_configuration job_as_reverted(struct sched *s, const struct api_job_configuration *earlier,
                                             struct arena *a);

/* stop.c: starts a job that has neither instances nor a schedule, with this many instances; 0: with those it had. */
void job_resume(struct command *c, const struct api_job_record *r, int32_t instances);
void job_stop(struct command *c, const struct api_job_key *key, struct str message);

/* forget.c */
void job_forget(struct command *c, const struct api_job_key *key);

#endif
