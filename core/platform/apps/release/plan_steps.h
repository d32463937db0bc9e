/* The steps of a release, a revert and an abort (core/sched/plan.h). core/platform/apps/release decides; this module
 * only says what its decisions mean for the jobs and the work that exist now. */
#ifndef AURORA_CORE_PLATFORM_APPS_RELEASE_PLAN_STEPS_H
#define AURORA_CORE_PLATFORM_APPS_RELEASE_PLAN_STEPS_H

#include "core/operation/lock.h"
#include "core/sched/plan.h"

/* A release or a revert that has not been stored yet. */
struct release_outlook {
    const struct api_release *draft; /* with the jobs that it stops, and the action NONE for those that it leaves */
    const struct api_release_request *request;
    const struct api_release *active; /* NULL: none */
    int32_t queued;                   /* 0: none */
    enum lock_scope scope;
};

void plan_release(struct command *c, struct call_plan *plan, const struct release_outlook *o);

/* What `force` does, or would do, to the jobs that a file leaves unchanged. Both may be unset. */
struct force_notes {
    struct str restarted; /* the names of the services that it restarts */
    struct str stale;     /* a sentence on the first job that it might change */
};
/* `why_stale` is a predicate, or NULL. */
void force_notes_add(struct force_notes *notes, const struct api_job_key *job, bool is_restarted, const char *why_stale,
                     struct arena *a);
void plan_force(struct command *c, struct call_plan *plan, const struct force_notes *notes);

/* Sets j->changes against the job as the release will find it. `ahead` is what the active release has yet to deploy,
 * or NULL. */
void plan_compare_job(struct sched *s, struct api_release_job *j, const struct api_deploy_request *ahead,
                      const struct api_deploy_request *wanted, struct arena *a);
/* Warns that a revert takes a job with data back to `restored`. Returns whether its program changes. */
bool plan_data_job(struct command *c, struct call_plan *plan, const struct api_task_config *restored, int32_t release,
                   bool gets_other_image);
/* Sets result->changed_jobs. */
void plan_list_changed_jobs(struct api_release_result *result, const struct api_release_request *request,
                            struct arena *a);

/* `ended` is the active release if the abort ends it. Both numbers may be 0. */
void plan_abort(struct call_plan *plan, int32_t ended, int32_t queued, bool drops_queued);
/* One job of a release that is aborted. `why_kept` completes a sentence that begins with the job; NULL: it returns. */
void plan_rollback_of_job(struct sched *s, struct call_plan *plan, const struct api_release_job *j,
                          const char *why_kept);

#endif
