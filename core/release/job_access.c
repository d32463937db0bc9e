/* How a release examines a job, and steers its update. */
#include "core/release/release_impl.h"

#include "core/jobs/checks.h"
#include "core/record/record.h"
#include "core/sched/long_command.h"
#include "core/status/status.h"
#include "core/thrift/task_data.h"
#include "core/update/engine.h"
#include "core/update/fsm.h"

bool job_is_live(struct sched *s, const struct api_job_key *key)
{
    if (!job_exists(s, key)) return false;
    const struct api_job_record *r = record_load(s, key, &s->step.scratch);
    return r->kind != API_JOB_KIND_BATCH && r->goal == API_JOB_GOAL_RUNNING;
}

bool job_has_data(struct sched *s, const struct api_job_key *key)
{
    const struct api_task_config *task = record_job(s, record_load(s, key, &s->step.scratch)).task_config;
    return task && task_data_mb(task) > 0;
}

bool job_keeps_data(struct sched *s, const struct api_job_key *application, const struct api_job_key *key)
{
    if (!job_is_live(s, key) || !job_has_data(s, key) || store_job(s->store, key)->active_update) return false;
    int32_t version = record_load(s, key, &s->step.scratch)->release;
    const struct api_stored_job_version *v = store_job_version(s->store, key, version);
    if (!v || v->info->has_failure) return false;

    /* The job keeps its version if a release has made that version, and no release has succeeded with it. */
    const struct api_stored_application *app = application_find(s, application);
    for (uint32_t i = app ? app->n_releases : 0; i-- > 0;) {
        const struct api_stored_release *r = release_find(s, application, app->releases[i]);
        const struct api_release_job *j = r && !r->info->reverts_to ? release_job(r->info, key) : NULL;
        if (!j || j->version != version) continue;
        if (r->info->state == API_RELEASE_STATE_SUCCEEDED) return false;
        if (j->action != API_RELEASE_ACTION_NONE) return true;
    }
    return false;
}

bool job_runs_batch(struct sched *s, const struct api_job_key *key)
{
    return job_exists(s, key) && record_load(s, key, &s->step.scratch)->kind == API_JOB_KIND_BATCH;
}

const char *job_why_busy(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (j && j->active_update) return "Another update of the job has not ended.";
    if (long_command_of(s, key) || !long_commands_have_room(s)) return "Another request is in progress.";

    /* Wait for the tasks of a stopped job too, because the file may start it as another kind of job. */
    if (job_exists(s, key) && !job_is_live(s, key)) return "Its earlier tasks have not terminated.";
    return NULL;
}

const struct api_job_update_details *job_update_of(const struct sched *s, const struct api_release_job *j)
{
    if (!j->update_id.p) return NULL;
    const struct api_job_update_details *d =
        store_update(s->store, &(struct api_job_update_key){ j->key, j->update_id });
    return d && d->n_update_events ? d : NULL;
}

void job_steer_update(struct sched *s, const struct api_job_update_details *d, enum api_job_update_status to,
                      struct str user, struct str message)
{
    if (!update_may_become(d->update->summary->state->status, to)) return;
    update_apply_event(s, d, (struct api_job_update_event){ .status = to, .user = user, .message = message });
}

struct api_task_exit *job_failure_since(struct sched *s, const struct api_job_key *key, int64_t since_ms)
{
    const struct job *j = store_job(s->store, key);
    const struct task *t = j ? store_job_last_terminal(j) : NULL;
    for (int i = 0; t && i < LIMIT_STATUS_LOOKS && task_last_event_ms(t) >= since_ms; i++) {
        if (task_has_failed(t)) return task_exit(t, &s->step.scratch);
        t = store_job_previous(j, t);
    }
    return NULL;
}

bool job_was_redeployed(struct sched *s, const struct api_release_job *j)
{
    return record_load(s, j->key, &s->step.scratch)->newest_release != j->newest_version;
}

const struct api_job_status_result *job_status_of(struct sched *s, const struct api_release_job *j)
{
    struct api_job_wait wait = { .waited_ms = s->wall_ms - j->started_ms };
    return job_status_now(s, j->key, &wait, &s->step.scratch);
}
