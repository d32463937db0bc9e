#include "core/record/undone_runs.h"

#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

struct api_stored_run *run_last_effective(const struct api_job_record *r)
{
    for (uint32_t i = 0; i < r->n_runs; i++) {
        struct api_stored_run *run = &r->runs[i];
        if (run->is_open) continue;
        if (run->outcome == API_JOB_REASON_RUN_SUCCEEDED || run->outcome == API_JOB_REASON_RUN_UNKNOWN) return run;
    }
    return NULL;
}

/* Returns whether the job's last success was after that time. It then no longer counts. */
static bool undo_last_success(struct sched *s, const struct api_job_key *key, int64_t since_ms)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    struct api_stored_run *run = r->kind == API_JOB_KIND_BATCH ? run_last_effective(r) : NULL;
    if (!run || run->finished_ms <= since_ms) return false;

    run->outcome = API_JOB_REASON_RUN_UNKNOWN;
    run->last_exit = NULL;
    record_save(s, r, (struct str){ 0 });

    /* A run in progress continues on the restored data. */
    return !run_in_progress(r);
}

const struct api_job_key *runs_undo_since(struct sched *s, const struct api_job_key *job, int64_t since_ms)
{
    const struct api_job_key *first = NULL;
    for (const struct api_feature_record *r = NULL;
         (r = store_next_record(s->store, API_RECORD_KIND_APPLICATION, r));) {
        const struct api_stored_application *app = r->application;
        if (!app || !job_key_valid(app->key)) continue;
        if (!job_keys_share_environment(app->key, job)) continue;

        for (uint32_t i = 0; i < app->n_job_names; i++) {
            struct api_job_key key = { job->role, job->environment, app->job_names[i] };
            if (undo_last_success(s, &key, since_ms) && !first)
                first = thrift_clone(&api_job_key_desc, &key, &s->step.scratch);
        }
    }
    return first;
}
