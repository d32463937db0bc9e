/* What each command means for the record of its job. The command has checked the record before it changed anything. */
#include "core/record/record_impl.h"

#include <assert.h>

/* Aurora's client waits 254 s at most for the tasks of one batch before it kills the next. */
enum { NEXT_KILL_MS = 5 * 60 * 1000 };

static struct api_job_record *edit_record(struct sched *s, const struct api_job_key *key)
{
    return record_as_stored(s, key, &s->step.scratch);
}

/* ---------------- instances ---------------- */

static void forget_kills(struct api_job_record *r)
{
    r->instances_before_kills = 0;
    r->has_instance_ids_before_kills = r->has_killed_ms = false;
    r->n_instance_ids_before_kills = 0;
    r->killed_ms = 0;
}

static void begin_run(struct sched *s, struct api_job_record *r)
{
    /* The tasks of the previous run may have ended in this very step. */
    struct api_stored_run *previous = run_in_progress(r);
    if (previous) run_close(r, previous, s->wall_ms);

    struct api_stored_run run = { .is_open = true, .started_ms = s->wall_ms, .release = r->release };
    THRIFT_SET(&run, outcome, API_JOB_REASON_RUN_SUCCEEDED);
    run_add(r, run);
}

/* createJob, addInstances, scaling up, and the runs of cron jobs. */
void record_on_instances_created(struct sched *s, const struct config *config, uint32_t n, int32_t version)
{
    const struct job *j = store_job(s->store, config->api->job);
    assert(j && j->n_tasks - j->n_terminal >= n);
    struct api_job_record *r = edit_record(s, &j->key);
    bool are_added = j->n_tasks - j->n_terminal > n, is_service = config->api->is_service;
    forget_kills(r);
    r->has_per_agent = r->per_agent = false;
    if (r->launched_ms < s->wall_ms) r->launched_ms = s->wall_ms;

    /* A large cron run is created over several steps, during which its job cannot be descheduled. */
    if (j->cron) {
        record_set_goal(r, API_JOB_KIND_CRON, API_JOB_GOAL_RUNNING, s->wall_ms);
        record_set_count(r, j->cron->instance_count);
    } else {
        record_set_goal(r, is_service ? API_JOB_KIND_SERVICE : API_JOB_KIND_BATCH, API_JOB_GOAL_RUNNING, s->wall_ms);
        if (is_service)
            record_set_instances(r, job_instances(s, j, &s->step.scratch));
        else
            record_set_count(r, (are_added ? r->instances : 0) + (int32_t)n);
        if (!are_added || version) version_adopt(r, version, s->wall_ms);
        if (are_added && is_service) THRIFT_SET(r, chosen_instances, r->instances);
    }

    if (!is_service && (!are_added || !run_in_progress(r))) {
        begin_run(s, r);
        r->runs[0].started_ms = task_last_event_ms(store_job_latest_task(j)); /* a large job was prepared earlier */
    }
    record_store(s, r);
}

bool record_awaits_more_kills(const struct sched *s, const struct api_job_record *r)
{
    return r->killed_ms && r->killed_ms > s->wall_ms - NEXT_KILL_MS && r->killed_ms < s->wall_ms + NEXT_KILL_MS;
}

void record_kill_begins(struct sched *s, const struct api_job_key *key, enum kill_scope scope)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !job_follows_agents(j)) return;

    struct api_job_record *r = edit_record(s, key);
    if (!record_awaits_more_kills(s, r)) record_set_instances(r, job_instances(s, j, &s->step.scratch));
    if (scope == KILL_OF_INSTANCES) THRIFT_SET(r, killed_ms, s->wall_ms);
    record_store(s, r);
}

static bool kill_concerns_record(const struct job *j, bool killed_any, enum kill_scope scope)
{
    if (!j || !j->record) return false;

    /* The schedule of a cron job stays. */
    if (j->record->kind == API_JOB_KIND_CRON) return false;

    /* A stopped job stays stopped, unless it is killed as a whole. */
    if (job_is_stopped(j)) return scope == KILL_OF_JOB;

    /* A job with one instance per agent can be killed while it has no instance. */
    return killed_any || job_follows_agents(j);
}

void record_killed(struct sched *s, const struct api_job_key *key, bool killed_any, enum kill_scope scope)
{
    const struct job *j = store_job(s->store, key);
    if (!kill_concerns_record(j, killed_any, scope)) return;

    int32_t size = job_size(s, j);
    if (size && j->record->kind == API_JOB_KIND_BATCH) return; /* its run has the news */
    if (size && j->record->per_agent) return;                  /* the killed instances return unless all follow */

    /* The first of a series of kills notes which instances the service had. */
    struct api_job_record *r = edit_record(s, key);
    if (scope != KILL_OF_INSTANCES || r->kind != API_JOB_KIND_SERVICE || r->per_agent) {
        forget_kills(r);
    } else if (!r->instances_before_kills) {
        r->instances_before_kills = r->instances;
        r->has_instance_ids_before_kills = r->has_instance_ids;
        r->instance_ids_before_kills = r->instance_ids;
        r->n_instance_ids_before_kills = r->n_instance_ids;
    }

    if (size) {
        /* Of a job with several versions, only another one may be left. */
        struct job_versions all = store_job_versions(s->store, key);
        if (all.n > 1) r->release = version_of_tasks(s, j, &all);
        record_set_instances(r, job_instances(s, j, &s->step.scratch));
        THRIFT_SET(r, chosen_instances, r->instances);
    } else {
        record_set_goal(r, r->kind, API_JOB_GOAL_ENDED, s->wall_ms);
    }

    /* An ended job keeps its instances, for an export or a start, although `job killall` kills it in batches. A batch
     * job always does: its completed instances still count. */
    if (!size && r->instances_before_kills) {
        r->instances = r->instances_before_kills;
        r->has_instance_ids = r->has_instance_ids_before_kills;
        r->instance_ids = r->instance_ids_before_kills;
        r->n_instance_ids = r->n_instance_ids_before_kills;
    }
    record_store(s, r);
}

void record_stopped(struct sched *s, const struct api_job_key *key, const struct api_job_configuration *job)
{
    struct api_job_record *r = edit_record(s, key);
    record_set_goal(r, r->kind, API_JOB_GOAL_STOPPED, s->wall_ms);
    r->stopped = (struct api_job_configuration *)job;
    record_store(s, r);
}

void record_scaled_to_zero(struct sched *s, const struct api_job_key *key)
{
    struct api_job_record *r = edit_record(s, key);
    if (r->goal != API_JOB_GOAL_STOPPED) return;
    THRIFT_SET(r, scaled_to_zero, true);
    record_store(s, r);
}

/* ---------------- cron templates ---------------- */

void record_scheduled(struct sched *s, const struct api_job_configuration *template, struct deployed_version version)
{
    if (version.to_store) version_store(s, version.to_store);
    struct api_job_record *r = edit_record(s, template->key);
    record_set_goal(r, API_JOB_KIND_CRON, API_JOB_GOAL_RUNNING, s->wall_ms);
    version_adopt(r, version.number, s->wall_ms);
    record_set_count(r, template->instance_count);
    r->has_per_agent = r->per_agent = false;
    record_store(s, r);
}

void record_descheduled(struct sched *s, const struct api_job_key *key)
{
    struct api_job_record *r = edit_record(s, key);
    if (!r->has_goal) return;
    record_set_goal(r, API_JOB_KIND_CRON, API_JOB_GOAL_ENDED, s->wall_ms);
    record_store(s, r);
}

/* ---------------- updates ---------------- */

static void adopt_service(struct sched *s, struct api_job_record *r, int32_t instances, const struct instance_set *kept,
                          struct deployed_version version)
{
    if (version.to_store) version_store(s, version.to_store);
    record_set_goal(r, API_JOB_KIND_SERVICE, API_JOB_GOAL_RUNNING, s->wall_ms);
    version_adopt(r, version.number, s->wall_ms);
    record_set_count(r, instances);
    forget_kills(r);
    record_set_per_agent(s, r);
    if (kept) record_set_instances(r, *kept);
}

void record_update_began(struct sched *s, const struct api_job_key *key, int32_t instances,
                         const struct instance_set *kept, struct deployed_version version)
{
    struct api_job_record *r = edit_record(s, key);
    struct api_idle_job idle = { .has_goal = true,
                                 .goal = r->goal,
                                 .has_kind = true,
                                 .kind = r->kind,
                                 .release = r->release,
                                 .instances = r->instances,
                                 .has_instance_ids = r->has_instance_ids,
                                 .n_instance_ids = r->n_instance_ids,
                                 .instance_ids = r->instance_ids,
                                 .stopped = r->stopped };
    r->before_update = r->has_goal && r->goal != API_JOB_GOAL_RUNNING ? &idle : NULL;
    r->has_update_keeps_size = r->update_keeps_size = r->has_release_watch = false;
    r->release_watch = API_RELEASE_WATCH_NO_RELEASE;
    adopt_service(s, r, instances, kept, version);
    record_store(s, r);
}

void record_update_keeps_size(struct sched *s, const struct api_job_key *key)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    THRIFT_SET(r, update_keeps_size, true);
    record_store(s, r);
}

void record_update_is_released(struct sched *s, const struct api_job_key *key, enum api_release_watch watch)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    THRIFT_SET(r, release_watch, watch);
    record_store(s, r);
}

void record_size_chosen(struct sched *s, const struct api_job_key *key, int32_t instances)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    if (!r->has_goal || r->chosen_instances == instances) return;
    THRIFT_SET(r, chosen_instances, instances);
    record_store(s, r);
}

void record_settings_changed(struct sched *s, const struct api_job_key *key, struct deployed_version version)
{
    if (!version.to_store) return;
    version_store(s, version.to_store);
    struct api_job_record *r = edit_record(s, key);
    if (record_is_at_zero(r))
        r->stopped = version.to_store->job;
    else if (version_was_available(r, r->release))
        version_set_available(r, version.number);
    version_adopt(r, version.number, s->wall_ms);
    record_store(s, r);
}

void record_undo_update(const struct sched *s, struct api_job_record *r)
{
    const struct api_idle_job *idle = r->before_update;
    assert(idle);
    r->before_update = NULL;
    record_set_goal(r, idle->kind, idle->goal, s->wall_ms);
    r->release = store_job_version(s->store, r->key, idle->release) ? idle->release : 0;
    r->instances = idle->instances;
    r->has_instance_ids = idle->has_instance_ids;
    r->n_instance_ids = idle->n_instance_ids;
    r->instance_ids = idle->instance_ids;
    r->stopped = idle->stopped;
    record_set_per_agent(s, r);
}

/* It is like an update that has no instance to restart. */
void record_deployed_per_agent(struct sched *s, const struct api_job_key *key, const struct instance_set *kept,
                               struct deployed_version version)
{
    struct api_job_record *r = edit_record(s, key);
    adopt_service(s, r, 1, kept, version);
    THRIFT_SET(r, converges, true);
    record_store(s, r);
}

/* Such a job goes on even if no agent is eligible, so its tasks do not tell which version is left. */
static void settle_per_agent(struct sched *s, struct api_job_record *r, enum api_job_update_status status)
{
    bool has_succeeded = status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
    THRIFT_SET(r, converges, has_succeeded || status == API_JOB_UPDATE_STATUS_ROLLED_BACK);
    if (has_succeeded)
        (void)version_prove(s, r, PROOF_SO_FAR, NULL);
    else
        version_leave_failed(s, r);
    record_store(s, r);
}

/* Marks the version of an update that has terminated without success. */
static void mark_failed_version(struct sched *s, const struct api_job_update_key *update,
                                enum api_job_update_status how)
{
    struct job_versions all = store_job_versions(s->store, update->job);
    if (!all.n || !str_eq(all.v[0]->info->update_id, update->id)) return;

    struct api_stored_job_version failed = *all.v[0];
    struct api_job_version info = *failed.info;
    THRIFT_SET(&info, failure, how);
    failed.info = &info;
    s->step.bytes += store_job_version_bytes(s->store, &failed);
    version_store(s, &failed);
}

/* An update may cover some instances only, or end halfway. What it leaves behind is the wanted state from then on. */
void record_update_changed(struct sched *s, const struct api_job_update_details *d)
{
    const struct api_job_update_key *update = d->update->summary->key;
    enum api_job_update_status status = d->update->summary->state->status;
    const struct job *j = store_job(s->store, update->job);
    if (j->active_update) {
        job_changed(s, update->job);
        return;
    }
    bool has_succeeded = status == API_JOB_UPDATE_STATUS_ROLLED_FORWARD;
    if (!has_succeeded) mark_failed_version(s, update, status);

    struct api_job_record *r = record_load(s, update->job, &s->step.scratch);
    if (!r->has_goal || r->kind != API_JOB_KIND_SERVICE || r->goal == API_JOB_GOAL_STOPPED) return;

    /* A job that was stopped, and has no instance now either, is as it was. */
    int32_t size = job_size(s, j);
    if (r->before_update && !size && !has_succeeded) {
        record_undo_update(s, r);
        record_store(s, r);
        return;
    }
    r->before_update = NULL;

    if (r->per_agent) {
        settle_per_agent(s, r, status);
        return;
    }
    if (size)
        record_set_instances(r, job_instances(s, j, &s->step.scratch));
    else
        record_set_goal(r, r->kind, API_JOB_GOAL_ENDED, s->wall_ms);

    if (has_succeeded) {
        (void)version_prove(s, r, PROOF_SO_FAR, NULL);
    } else if (size) {
        struct job_versions all = store_job_versions(s->store, update->job);
        r->release = version_of_tasks(s, j, &all);
    }
    record_store(s, r);
}
