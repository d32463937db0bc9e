#include "core/record/facts.h"

#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

bool job_exists(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    return j && (j->n_tasks > j->n_terminal || j->cron || job_follows_agents(j));
}

bool job_is_live(struct sched *s, const struct api_job_key *key)
{
    if (!job_exists(s, key)) return false;
    const struct api_job_record *r = record_load(s, key, &s->step.scratch);
    return r->kind != API_JOB_KIND_BATCH && r->goal == API_JOB_GOAL_RUNNING;
}

bool job_runs_batch(struct sched *s, const struct api_job_key *key)
{
    return job_exists(s, key) && record_load(s, key, &s->step.scratch)->kind == API_JOB_KIND_BATCH;
}

bool job_runs_other_version(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    const struct task *t = j && j->cron ? store_job_previous(j, NULL) : NULL;
    return t && thrift_compare(&api_task_config_desc, t->config->api, j->cron->task_config) != 0;
}

const struct api_task_config *job_config(struct sched *s, const struct api_job_key *key)
{
    return record_job(s, record_load(s, key, &s->step.scratch)).task_config;
}

bool job_has_data(struct sched *s, const struct api_job_key *key)
{
    return task_data_mb(job_config(s, key)) > 0;
}

bool job_has_released_update(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    return j && j->active_update && j->record && j->record->release_watch != API_RELEASE_WATCH_NO_RELEASE;
}

bool job_is_database(struct sched *s, const struct api_job_key *key)
{
    return task_is_database(job_config(s, key));
}

bool job_is_data_service(struct sched *s, const struct api_job_key *key)
{
    return task_is_data_service(job_config(s, key));
}

const struct api_application_member *job_membership(const struct sched *s, struct str job)
{
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_APPLICATION_MEMBER, job);
    return r && r->member && job_key_valid(r->member->application) ? r->member : NULL;
}
