/* The sizes that users choose without a file, and that a revert keeps: JobRecord.chosenInstances. */
#include "core/platform/apps/release/release_impl.h"

/* For a record of release 0.11, a size counts as chosen if it differs from that of its release. */
static int32_t chosen_size(struct sched *s, const struct api_job_key *application, const struct api_job_key *job)
{
    const struct api_job_record *r = record_load(s, job, &s->step.scratch);
    if (r->chosen_instances) return r->chosen_instances;

    const struct api_stored_application *app = application_find(s, application);
    const struct api_release_request *file = app ? request_find(s, application, application_present(s, app)) : NULL;
    const struct api_deploy_request *released = file ? request_job(file, job) : NULL;
    if (!released || !r->instances || r->per_agent) return SIZE_NOT_CHOSEN;
    return file->keep_instances || released->description->instance_count != r->instances ? r->instances
                                                                                         : SIZE_NOT_CHOSEN;
}

void sizes_note_choice(struct sched *s, const struct api_release *r, const struct api_release_request *request,
                       const struct api_job_key *job)
{
    const struct api_job_record *record = record_load(s, job, &s->step.scratch);

    /* The release starts the job again, so the size that it gives the job must not pass for a choice. */
    if (!job_is_live(s, job)) {
        if (!record->chosen_instances) record_size_chosen(s, job, SIZE_NOT_CHOSEN);
        return;
    }

    bool is_kept = request->keep_instances && !r->reverts_to;
    int32_t present = record->instances;
    record_size_chosen(s, job, is_kept && present ? present : chosen_size(s, r->application, job));
}

void sizes_forget_replaced(struct sched *s, const struct api_release *r)
{
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        const struct job *job = store_job(s->store, j->key);
        const struct api_job_record *record = job && release_job_is_change(j) ? job->record : NULL;
        if (record && record->chosen_instances > 0 && record->chosen_instances != record->instances)
            record_size_chosen(s, j->key, SIZE_NOT_CHOSEN);
    }
}

int32_t size_after_revert(struct sched *s, const struct api_release_request *revert,
                          const struct api_job_configuration *target)
{
    if (!job_is_live(s, target->key)) return target->instance_count;

    /* The target itself has left the size to the user. */
    if (revert->keep_instances) return record_load(s, target->key, &s->step.scratch)->instances;

    int32_t chosen = chosen_size(s, revert->application, target->key);
    return chosen == SIZE_NOT_CHOSEN ? target->instance_count : chosen;
}
