/* The only place where a job is reconstructed from its tasks. It runs once for each job in a leader's term, because an
 * earlier leader may have changed the job without its record. After an ordinary failover it changes nothing. */
#include "core/record/record_impl.h"

#include "core/sched/read.h"

#include <assert.h>

enum {
    /* A stop that a failover has interrupted is completed within this time. Later, the tasks that run are the job. */
    RESUME_STOP_MS = 5 * 60 * 1000,
    EVIDENCE_LOOKS = LIMIT_RECORD_LOOKS / LIMIT_JOB_VERSIONS, /* tasks that are examined for one version */
};

struct derivation {
    const struct sched *s;
    const struct job *job; /* NULL: only versions are stored */
    struct api_job_record *r;
    struct job_versions versions;
    uint32_t n_new_versions; /* the newest ones, which the record does not know */
    bool has_new_run;
    struct arena *a;
};

/* ---------------- the wanted state ---------------- */

static int32_t newest_matching_version(const struct derivation *d, const struct api_job_configuration *job)
{
    for (uint32_t i = 0; i < d->versions.n; i++)
        if (version_matches(d->versions.v[i], job)) return d->versions.v[i]->info->number;
    return 0;
}

/* Whether the record's version is still that of the job. */
static bool version_holds(const struct derivation *d, const struct api_job_configuration *job)
{
    const struct api_stored_job_version *v = store_job_version(d->s->store, d->r->key, d->r->release);
    return !d->n_new_versions && v && version_matches(v, job);
}

static void set_goal(struct derivation *d, enum api_job_kind kind, enum api_job_goal goal)
{
    record_set_goal(d->r, kind, goal, d->s->wall_ms);
}

/* The version must be known. */
static void take_instances_of_tasks(struct derivation *d)
{
    record_set_per_agent(d->s, d->r);
    if (!d->r->per_agent) record_set_instances(d->r, job_instances(d->s, d->job, d->a));
}

static void derive_cron_job(struct derivation *d)
{
    const struct api_job_configuration *template = d->job->cron;
    set_goal(d, API_JOB_KIND_CRON, API_JOB_GOAL_RUNNING);
    record_set_count(d->r, template->instance_count > 0 ? template->instance_count : 0);
    if (!version_holds(d, template)) d->r->release = newest_matching_version(d, template);
}

static void derive_updating_service(struct derivation *d)
{
    struct api_job_record *r = d->r;
    const struct api_job_update *update = d->job->active_update->update;
    bool is_on_record = r->has_goal && r->goal == API_JOB_GOAL_RUNNING && r->kind == API_JOB_KIND_SERVICE;
    set_goal(d, API_JOB_KIND_SERVICE, API_JOB_GOAL_RUNNING);

    if (d->versions.n && str_eq(d->versions.v[0]->info->update_id, update->summary->key->id)) {
        r->release = d->versions.v[0]->info->number;
        int32_t count = d->versions.v[0]->job->instance_count;
        if (d->n_new_versions || r->instances != count) record_set_count(r, count);
        return;
    }

    /* The update has no version: it only scales the job, or Java Aurora has started it. */
    const struct api_instance_task_config *desired = update->instructions->desired_state;
    if (desired) {
        struct api_job_configuration job = job_of_tasks(desired->task, 0);
        if (is_on_record && version_holds(d, &job)) return;
        r->release = newest_matching_version(d, &job);
    } else {
        /* It only removes instances. */
        if (is_on_record) return;
        r->release = version_of_tasks(d->s, d->job, &d->versions);
    }
    take_instances_of_tasks(d);
}

static void derive_running_service(struct derivation *d, const struct task *latest)
{
    struct api_job_configuration job = job_of_tasks(latest->config->api, 0);
    set_goal(d, API_JOB_KIND_SERVICE, API_JOB_GOAL_RUNNING);
    if (!version_holds(d, &job)) d->r->release = version_of_tasks(d->s, d->job, &d->versions);
    take_instances_of_tasks(d);
}

/* One more than the highest instance id among the tasks that had not terminated before `since_ms`. */
static int32_t instance_count_since(const struct job *j, int64_t since_ms)
{
    int32_t highest = 0;
    uint32_t looks = LIMIT_RECORD_LOOKS;
    for (const struct task *t = job_next_older(j, NULL); t && looks--; t = job_next_older(j, t))
        if ((status_in(t->status, TASKS_ACTIVE) || task_last_event_ms(t) >= since_ms) && t->instance_id > highest)
            highest = t->instance_id;
    if (j->n_tasks > j->n_terminal && store_job_last_instance(j) > highest) highest = store_job_last_instance(j);
    return highest < INT32_MAX ? highest + 1 : highest;
}

/* NULL if the record knows all versions. */
static const struct api_stored_job_version *newest_unknown_version(const struct derivation *d)
{
    assert(d->n_new_versions <= d->versions.n);
    return d->n_new_versions ? d->versions.v[0] : NULL;
}

/* Whether tasks that are no service, and have no schedule now, were started by one. */
static bool was_cron_job(const struct derivation *d)
{
    const struct api_stored_job_version *newest = newest_unknown_version(d);
    if (newest) return newest->job->cron_schedule.n > 0;

    /* A run that the record does not know may be that of a batch job with the same key. */
    if (d->has_new_run) return false;
    return d->r->has_goal && d->r->kind == API_JOB_KIND_CRON;
}

static bool batch_job_is_on_record(const struct derivation *d)
{
    const struct api_job_record *r = d->r;
    if (!r->has_goal || r->kind != API_JOB_KIND_BATCH) return false;

    /* is_still_stopped() has found that the stop no longer holds. */
    if (r->goal == API_JOB_GOAL_STOPPED) return false;
    return !d->has_new_run && !d->n_new_versions;
}

/* Tasks that are killed while pending leave no trace, so the newest version may have none. */
static bool has_left_no_trace(const struct derivation *d, const struct api_stored_job_version *v,
                              const struct task *latest)
{
    bool has_active_task = store_job_previous(d->job, NULL) != NULL;
    return !has_active_task && task_last_event_ms(latest) < v->info->timestamp_ms;
}

/* A batch job, or the last run of a cron job that is no longer scheduled. */
static void derive_batch_job(struct derivation *d, const struct task *latest)
{
    struct api_job_record *r = d->r;
    const struct api_stored_job_version *newest = newest_unknown_version(d);
    if (was_cron_job(d)) {
        set_goal(d, API_JOB_KIND_CRON, API_JOB_GOAL_ENDED);
        if (!newest) return;
        r->release = newest->info->number;
        record_set_count(r, newest->job->instance_count);
        return;
    }
    if (batch_job_is_on_record(d)) return;

    if (newest && has_left_no_trace(d, newest, latest)) {
        set_goal(d, API_JOB_KIND_BATCH, API_JOB_GOAL_ENDED);
        r->release = newest->info->number;
        record_set_count(r, 0);
    } else {
        struct api_job_configuration job = job_of_tasks(latest->config->api, 0);
        set_goal(d, API_JOB_KIND_BATCH, API_JOB_GOAL_RUNNING);
        r->release = newest_matching_version(d, &job);
        record_set_count(r, instance_count_since(d->job, r->n_runs ? r->runs[0].started_ms : 0));
    }

    /* The tasks of the last instances may have been pruned, so the version knows better how many there were. */
    if (newest && r->release == newest->info->number && r->instances < newest->job->instance_count)
        r->instances = newest->job->instance_count;
}

/* The event before a task's last one is the order to stop it. */
static int64_t began_to_stop_ms(const struct task *t)
{
    if (!status_in(t->status, TASKS_TERMINAL) || t->n_events < 2) return task_last_event_ms(t);
    return t->events[t->n_events - 2].timestamp_ms;
}

/* The service ends as it was when its last task began to stop. */
static void end_by_task(struct derivation *d, const struct task *latest)
{
    struct api_job_configuration job = job_of_tasks(latest->config->api, 0);
    set_goal(d, API_JOB_KIND_SERVICE, API_JOB_GOAL_ENDED);
    d->r->release = newest_matching_version(d, &job);
    record_set_count(d->r, instance_count_since(d->job, began_to_stop_ms(latest)));
}

static enum api_job_kind kind_of_job(const struct api_job_configuration *job)
{
    if (job->cron_schedule.n) return API_JOB_KIND_CRON;
    if (job->task_config->is_service) return API_JOB_KIND_SERVICE;
    return API_JOB_KIND_BATCH;
}

static void end_by_version(struct derivation *d, const struct api_stored_job_version *v)
{
    set_goal(d, kind_of_job(v->job), API_JOB_GOAL_ENDED);
    d->r->release = v->info->number;
    record_set_count(d->r, v->job->instance_count);
}

/* A job without instances. `latest` is a task of a service, or NULL. */
static void derive_ended_job(struct derivation *d, const struct task *latest)
{
    struct api_job_record *r = d->r;
    const struct api_stored_job_version *newest = newest_unknown_version(d);

    /* A version that the record does not know tells what the job was, unless a task has changed since. */
    if (newest && (!latest || newest->info->timestamp_ms > task_last_event_ms(latest))) {
        end_by_version(d, newest);
        return;
    }

    /* The task tells if the record is outdated, missing, or of another kind of job. */
    if (latest && (newest || !r->has_goal || r->kind != API_JOB_KIND_SERVICE)) {
        end_by_task(d, latest);
        return;
    }

    /* The record is of this job. A batch job keeps its goal: to be without instances is its normal end. */
    if (r->has_goal && r->kind != API_JOB_KIND_BATCH) set_goal(d, r->kind, API_JOB_GOAL_ENDED);
}

/* Active tasks of a stopped job are either left from a stop that took several steps, or somebody has started it. */
static bool is_still_stopped(const struct derivation *d)
{
    const struct api_job_record *r = d->r;
    if (!r->has_goal || r->goal != API_JOB_GOAL_STOPPED) return false;

    /* Somebody has deployed, scheduled or launched it since. */
    if (d->n_new_versions) return false;
    assert(d->job);
    if (d->job->cron || d->job->active_update || job_launched_ms(d->job) > r->changed_ms) return false;

    if (!job_size(d->s, d->job)) return true;

    /* Instances can be left from the stop only if that was not complete, and is recent. */
    bool was_complete = r->has_reason && r->reason == API_JOB_REASON_STOPPED;
    return !was_complete && d->s->wall_ms - r->changed_ms < RESUME_STOP_MS;
}

/* Release 0.3.0 stores only the number of instances. The tasks that the stop has killed tell which they were. */
static void recover_stopped_instances(struct derivation *d)
{
    struct api_job_record *r = d->r;
    if (r->kind != API_JOB_KIND_SERVICE || r->per_agent || r->n_instance_ids) return;

    uint32_t looks = d->job->n_tasks < LIMIT_RECORD_LOOKS ? d->job->n_tasks : LIMIT_RECORD_LOOKS;
    struct task_list killed = { ARENA_ARRAY(d->a, const struct task *, looks), 0 };
    for (const struct task *t = job_next_older(d->job, NULL); t && looks--; t = job_next_older(d->job, t)) {
        bool was_active = status_in(t->status, TASKS_ACTIVE) || task_last_event_ms(t) >= r->changed_ms;
        if (was_active && !t->is_extra) killed.v[killed.n++] = t;
    }
    tasks_sort_by_instance(killed);

    /* With another number, some were pending or have been pruned. */
    struct instance_set set = instances_of_tasks(killed, d->a);
    if (set.count == r->instances) record_set_instances(r, set);
}

/* An older leader may have completed the update of a job that was stopped. Returns whether it is stopped again. */
static bool derive_undone_update(struct derivation *d)
{
    struct api_job_record *r = d->r;
    if (!r->before_update) return false;
    assert(d->job); /* the record keeps it */
    if (d->job->active_update && !d->n_new_versions) return false;

    /* The job is as before only if the update has failed and left no instance, and nothing has happened since. */
    bool has_failed = d->versions.n && d->versions.v[0]->info->has_failure;
    bool has_moved_on = d->n_new_versions || d->has_new_run || d->job->cron;
    if (!has_failed || has_moved_on || job_size(d->s, d->job)) {
        r->before_update = NULL;
        return false;
    }
    record_undo_update(d->s, r);
    return true;
}

/* The instances of such a job come and go with the agents, so they say nothing against its record. */
static bool still_follows_agents(const struct derivation *d, const struct task *latest)
{
    const struct job *j = d->job;
    if (!j || !job_follows_agents(j)) return false;

    /* An older leader has deployed something else. */
    if (d->n_new_versions || j->cron || j->active_update) return false;

    if (!latest || !job_size(d->s, j)) return true;
    return latest->config->is_per_agent;
}

/* A task that had terminated when the record was last changed may be that of an earlier job with this key. */
static bool precedes_record(const struct derivation *d, const struct task *t)
{
    const struct api_job_record *r = d->r;
    if (!status_in(t->status, TASKS_TERMINAL)) return false;

    /* The record is missing or outdated, so its times mean nothing. */
    if (!r->has_goal || d->n_new_versions || d->has_new_run) return false;

    return task_last_event_ms(t) <= r->launched_ms || task_last_event_ms(t) <= r->changed_ms;
}

static void derive_wanted_state(struct derivation *d)
{
    if (derive_undone_update(d)) return;
    if (is_still_stopped(d)) {
        recover_stopped_instances(d);
        return;
    }

    const struct job *j = d->job;
    const struct task *latest = j ? store_job_latest_task(j) : NULL;
    while (latest && latest->is_extra) latest = job_next_older(j, latest);
    if (still_follows_agents(d, latest)) return;
    if (latest && precedes_record(d, latest)) latest = NULL;

    if (j && j->cron)
        derive_cron_job(d);
    else if (j && j->active_update)
        derive_updating_service(d);
    else if (latest && !latest->config->api->is_service)
        derive_batch_job(d, latest);
    else if (latest && job_size(d->s, j))
        derive_running_service(d, latest);
    else
        derive_ended_job(d, latest);
}

/* ---------------- versions ---------------- */

/* Of a terminal task: it succeeded, passed its watch, or ran without a failure until it was stopped. */
static bool speaks_for_version(const struct sched *s, const struct task *t, const struct api_stored_job_version *v)
{
    if (!t->config->api->is_service) return t->status == API_SCHEDULE_STATUS_FINISHED;

    int64_t uptime_ms = task_uptime_ms(s, t);
    if (uptime_ms >= version_proof_ms(v)) return true;
    return uptime_ms > 0 && !t->ancestor_id.p && !task_has_failed(t);
}

/* By the tasks that it has left. */
static bool seems_to_have_run(const struct derivation *d, const struct api_stored_job_version *v)
{
    const struct config *compared = NULL;
    bool is_of_version = false, has_failed = false;
    const struct task *t = d->job ? store_job_last_terminal(d->job) : NULL;
    for (uint32_t looks = EVIDENCE_LOOKS; t && looks; t = store_job_previous(d->job, t), looks--) {
        if (t->config != compared)
            is_of_version = thrift_compare(&api_task_config_desc, v->job->task_config, t->config->api) == 0;
        compared = t->config;
        if (!is_of_version) continue;

        if (speaks_for_version(d->s, t, v)) return true;
        has_failed |= task_has_failed(t);
    }
    if (has_failed) return false;

    /* Without evidence it gets the benefit of the doubt, unless it is running and can still prove itself. */
    bool is_running = v->info->number == d->r->release && d->r->goal == API_JOB_GOAL_RUNNING;
    return !is_running;
}

static void derive_versions(struct derivation *d)
{
    struct api_job_record *r = d->r;

    /* An older leader may have pruned the versions, and begun again at 1. */
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->n_available_releases; i++)
        for (uint32_t at = d->n_new_versions; at < d->versions.n; at++)
            if (d->versions.v[at]->info->number == r->available_releases[i])
                r->available_releases[kept++] = r->available_releases[i];
    r->n_available_releases = kept;
    if (!store_job_version(d->s->store, r->key, r->release)) r->release = 0;

    r->newest_release = d->versions.n ? d->versions.v[0]->info->number : 0;
    for (uint32_t at = 0; at < d->n_new_versions; at++) {
        const struct api_stored_job_version *v = d->versions.v[at];
        if (v->info->timestamp_ms > r->newest_release_ms) r->newest_release_ms = v->info->timestamp_ms;
        bool is_scaling = version_before_scaling(&d->versions, at) != at;
        if (!v->info->has_failure && !is_scaling && seems_to_have_run(d, v)) version_set_available(r, v->info->number);
    }

    /* The job's version is the one that was scaled. */
    for (uint32_t at = 0; at < d->n_new_versions; at++)
        if (d->versions.v[at]->info->number == r->release)
            r->release = d->versions.v[version_before_scaling(&d->versions, at)]->info->number;
}

/* ---------------- the whole ---------------- */

void record_derive(const struct sched *s, struct api_job_record *r, bool may_close_run, struct arena *a)
{
    struct derivation d = { s, store_job(s->store, r->key), r, store_job_versions(s->store, r->key), 0, false, a };
    for (uint32_t i = 0; i < d.versions.n; i++) {
        const struct api_job_version *info = d.versions.v[i]->info;
        if (info->number > r->newest_release || info->timestamp_ms > r->newest_release_ms) d.n_new_versions = i + 1;
    }

    /* The runs come first: one that is on record must be judged by the size that the job had then. */
    const struct task *latest = d.job ? store_job_latest_task(d.job) : NULL;
    if ((latest && !latest->config->api->is_service) || (d.job && run_in_progress(r))) {
        int64_t newest_start_ms = r->n_runs ? r->runs[0].started_ms : INT64_MIN;
        runs_derive(s, d.job, r, may_close_run, a);
        d.has_new_run = r->n_runs && r->runs[0].started_ms != newest_start_ms;
    }
    derive_wanted_state(&d);
    derive_versions(&d);
    record_set_per_agent(s, r);
    if (r->per_agent && !(d.job && d.job->active_update)) version_leave_failed(s, r);
    if (d.has_new_run && r->runs[0].is_open) r->runs[0].release = r->release;
}
