/* How a release examines a job, and steers its update. */
#include "core/platform/apps/release/release_impl.h"

#include "core/jobspec/jobspec.h"
#include "core/launch/plan.h"
#include "core/sched/long_command.h"
#include "core/status/older_secrets.h"
#include "core/status/status.h"
#include "core/tasks/availability.h"
#include "core/thrift/release_marks.h"
#include "core/thrift/task_data.h"
#include "core/update/engine.h"

bool job_matches_request(struct sched *s, const struct api_job_configuration *job,
                         const struct api_deploy_request *wanted)
{
    struct api_stored_job_version version = version_of_request(wanted);
    struct api_job_configuration unmarked = job_without_marks(job, &s->step.scratch);
    return version_matches(&version, &unmarked);
}

bool job_is_unchanged(struct sched *s, const struct api_deploy_request *wanted)
{
    struct api_job_configuration present = record_job(s, record_load(s, wanted->description->key, &s->step.scratch));
    return job_is_live(s, wanted->description->key) && job_matches_request(s, &present, wanted);
}

/* The size of a service or a cron job is ignored: the deployment compares that with the running job. */
bool job_is_as_released(const struct api_deploy_request *released, const struct api_job_configuration *job)
{
    if (!released) return false;
    struct api_job_configuration before = *released->description;
    if (!job_is_batch(job)) before.instance_count = job->instance_count;
    return jobspec_job_equivalent(&before, job);
}

bool job_changes_kind(struct sched *s, const struct api_job_configuration *wanted)
{
    if (job_is_batch(wanted) || !job_is_live(s, wanted->key)) return false;
    return !store_cron_job(s->store, wanted->key) != !wanted->cron_schedule.p;
}

const char *job_why_stale(struct sched *s, const struct api_job_configuration *job)
{
    struct arena *a = &s->step.scratch;
    const struct job *j = job->task_config->is_service ? store_job(s->store, job->key) : NULL;
    struct api_cluster_notice notice;
    if (j && older_secret_notice_of(s, j, a, &s->step.sla_looks, &notice))
        return "runs with an older value of a secret";

    /* Each run of a cron job pulls for itself. */
    if (job->cron_schedule.p || !launch_plan_make(job->task_config, a)->always_pulls) return NULL;
    return "has \"pull: always\", and its tag may name another image now";
}

bool job_is_restarted_by_force(struct sched *s, const struct api_job_configuration *job)
{
    if (!job->task_config->is_service || !job_is_live(s, job->key)) return false;

    /* The restart of a job with data is an outage, so it needs a reason. */
    return !task_data_mb(job->task_config) || job_why_stale(s, job);
}

const char *job_remark_on_stopped_run(struct sched *s, const struct api_release_job *j)
{
    const struct job *job = store_job(s->store, j->key);
    const struct task *last = job ? store_job_last_terminal(job) : NULL;
    bool has_ended_task = last && last->slave_id.p && task_last_event_ms(last) >= j->started_ms;
    bool has_placed_task = job && job->n_tasks - job->n_terminal > job->n_in[API_SCHEDULE_STATUS_PENDING];
    if (has_ended_task || has_placed_task) return "was stopped, and may have done some or all of its work";
    return "was stopped before it had started";
}

static enum api_release_watch choose_watch(struct sched *s, const struct execution *x, const struct api_release_job *j)
{
    /* Each instance with data has files of its own, which the version may reject. */
    const struct api_release_request *request = request_find(s, x->release->application, x->release->number);
    if (job_has_data(s, j->key) || (request && request->full_watch)) return API_RELEASE_WATCH_EACH_TASK;

    return execution_goes_back(x) ? API_RELEASE_WATCH_NO_TASK : API_RELEASE_WATCH_FIRST_TASK;
}

void job_adopt_update(struct sched *s, struct execution *x, struct api_release_job *j,
                      const struct api_response *applied)
{
    const struct api_apply_job_result *result = applied->result ? applied->result->apply_job_result : NULL;
    j->update_id = (struct str){ 0 };
    if (!result || !result->update) return;

    j->update_id = arena_str(&x->op.arena, result->update->id);
    record_update_is_released(s, j->key, choose_watch(s, x, j));
}

void job_abort_update(struct sched *s, const struct execution *x, const struct api_release_job *j, struct str reason)
{
    const struct api_job_update_details *d = job_update_of(s, j);
    if (d) update_steer(s, d, API_JOB_UPDATE_STATUS_ABORTED, x->release->user, reason);
}

const char *job_why_busy(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (j && j->active_update) return "Another update of the job has not ended ('aurora update abort' ends it).";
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

const char *job_add_crash(struct sched *s, const struct api_release_job *j, const char *sentence)
{
    struct arena *a = &s->step.scratch;
    const struct api_task_exit *crash = job_failure_since(s, j->key, j->was_down ? 0 : j->started_ms);
    return crash ? arena_textf(a, "%s The task %s.", sentence, exit_words(crash, a)) : sentence;
}

const char *job_add_cause(struct sched *s, const struct api_release_job *j, const char *sentence)
{
    struct arena *a = &s->step.scratch;
    const struct job *job = store_job(s->store, j->key);
    const struct task *t = job ? store_job_previous(job, NULL) : NULL;
    for (int i = 0; t && i < LIMIT_STATUS_LOOKS && task_is_available(s, t); i++) t = store_job_previous(job, t);

    /* A crash is the cause, unless the instance that is not available has a trouble of its own. */
    if (job_is_blocked(s, j->key)) return arena_textf(a, "%s It lacks room, quota or a secret.", sentence);
    const char *with_crash = job_add_crash(s, j, sentence);
    if (with_crash != sentence && !(t && t->unhealthy)) return with_crash;

    const char *why = t ? task_why_unavailable(s, t) : NULL;
    return why ? arena_textf(a, "%s Instance %d %s.", sentence, t->instance_id, why) : sentence;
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
