/* Reads and writes job records. */
#include "core/record/record_impl.h"

#include "core/sched/group_support.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_options.h"

#include <assert.h>

/* ---------------- the job ---------------- */

struct api_job_configuration job_of_tasks(const struct api_task_config *task, int32_t n)
{
    return (struct api_job_configuration){ .key = task->job,
                                           .owner = task->owner,
                                           .task_config = (struct api_task_config *)task,
                                           .has_instance_count = true,
                                           .instance_count = task_is_per_agent(task) ? 1 : n };
}

struct api_job_configuration record_job(const struct sched *s, const struct api_job_record *r)
{
    const struct job *j = store_job(s->store, r->key);
    const struct api_stored_job_version *version = store_job_version(s->store, r->key, r->release);
    struct api_job_configuration job = { 0 };
    if (j && j->cron)
        job = *j->cron;
    else if (r->stopped)
        job = *r->stopped;
    else if (version)
        job = *version->job;
    else if (j && j->n_tasks)
        job = job_of_tasks(store_job_latest_task(j)->config->api, 0);
    THRIFT_SET(&job, instance_count, r->instances);
    return job;
}

/* ---------------- reading ---------------- */

struct api_job_record *record_as_stored(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct job *j = store_job(s->store, key);
    const struct api_job_record blank = { 0 }, *stored = j && j->record ? j->record : &blank;
    struct api_job_record *r = ARENA_COPY(a, stored);
    r->key = thrift_clone(&api_job_key_desc, key, a);

    /* The lists get their full capacity, so that nothing else has to allocate. */
    r->has_runs = r->has_available_releases = true;
    if (r->n_runs > LIMIT_JOB_RUNS) r->n_runs = LIMIT_JOB_RUNS;
    r->runs = ARENA_EXTEND(a, stored->runs, r->n_runs, LIMIT_JOB_RUNS - r->n_runs);
    r->n_available_releases = 0;
    r->available_releases = ARENA_ARRAY(a, int32_t, LIMIT_JOB_VERSIONS);
    for (uint32_t i = 0; i < stored->n_available_releases; i++) version_set_available(r, stored->available_releases[i]);
    return r;
}

struct api_job_record *record_load(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct job *j = store_job(s->store, key);
    struct api_job_record *r = record_as_stored(s, key, a);
    if (!j || !j->record || !j->record_is_checked) record_derive(s, r, true, a);
    return r;
}

/* ---------------- writing ---------------- */

void record_set_goal(struct api_job_record *r, enum api_job_kind kind, enum api_job_goal goal, int64_t now_ms)
{
    if (!r->has_goal || r->goal != goal || r->kind != kind) r->changed_ms = now_ms;
    THRIFT_SET(r, kind, kind);
    THRIFT_SET(r, goal, goal);
    if (goal != API_JOB_GOAL_STOPPED) {
        r->stopped = NULL;
        r->has_scaled_to_zero = r->scaled_to_zero = false;
    }
    if (kind == API_JOB_KIND_SERVICE) r->n_runs = 0;
}

void record_set_per_agent(const struct sched *s, struct api_job_record *r)
{
    r->has_per_agent = r->per_agent = task_is_per_agent(record_job(s, r).task_config);
    if (r->per_agent)
        r->instances = 1;
    else
        r->has_converges = r->converges = false;
}

/* Java Aurora accepts no new kind of operation, but skips unknown fields. So an empty RemoveTasks is the carrier. */
static void append_record(struct sched *s, const struct api_job_record *r, struct str announcement)
{
    /* Events are numbered within their log entry. A scheduler that skips this one would misnumber the others. */
    struct api_save_job_record save = { .record = (struct api_job_record *)r };
    if (!sched_group_is_mixed(s)) save.announcement = announcement;
    THRIFT_SET(&save, timestamp_ms, s->wall_ms);
    if (r->stopped || r->before_update || r->n_instance_ids || r->n_instance_ids_before_kills || r->n_restarts)
        s->step.bytes += tbinary_size(&api_job_record_desc, r); /* the rest is small */
    step_record(&s->step, &(struct api_op){ .remove_tasks = &(struct api_remove_tasks){ .job_record = &save } });
}

static void note_record_true(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (j) store_note_record_checked(j);
    job_changed(s, key);
}

void record_save(struct sched *s, const struct api_job_record *r, struct str announcement)
{
    assert(s->leading);
    assert(r->has_goal);

    /* In a full state a job gets no record, and readers go on deriving one. */
    const struct job *j = store_job(s->store, r->key);
    if ((j && j->record) || state_has_room(s, tbinary_size(&api_job_record_desc, r))) append_record(s, r, announcement);
    note_record_true(s, r->key);
}

void record_store(struct sched *s, const struct api_job_record *r)
{
    record_save(s, r, (struct str){ 0 });
}

/* Compares in the storage form, in which every number is set and the set is sorted. */
static bool equals_stored_record(const struct job *j, const struct api_job_record *r, struct arena *a)
{
    if (!j || !j->record || r->stopped != j->record->stopped || r->before_update != j->record->before_update)
        return false;
    struct api_job_record stored = *j->record, derived = *r;
    stored.stopped = derived.stopped = NULL; /* it may have megabytes */
    stored.before_update = derived.before_update = NULL;
    struct api_job_record *copy = thrift_clone(&api_job_record_desc, &derived, a);
    thrift_normalize(&api_job_record_desc, copy, a);
    return thrift_compare(&api_job_record_desc, &stored, copy) == 0;
}

static void check_record(struct sched *s, const struct api_job_key *key, bool may_close_run)
{
    const struct job *j = store_job(s->store, key);
    if (j && j->record && j->record_is_checked) return;

    struct api_job_record *r = record_as_stored(s, key, &s->step.scratch);
    record_derive(s, r, may_close_run, &s->step.scratch);
    if (equals_stored_record(j, r, &s->step.scratch))
        note_record_true(s, r->key);
    else if (r->has_goal)
        record_store(s, r);
}

void record_check(struct sched *s, const struct api_job_key *key)
{
    check_record(s, key, true);
}

bool records_are_checked(const struct sched *s)
{
    return s->records->has_checked_all;
}

/* The run stays open: the change itself will tell how it ends. */
void record_check_during_change(struct sched *s, const struct job *j)
{
    if (!j->record_is_checked) check_record(s, &j->key, false);
}

void record_remove_job(struct sched *s, const struct api_job_key *job)
{
    struct api_job_key *key = thrift_clone(&api_job_key_desc, job, &s->step.scratch); /* `job` may be the store's */
    struct job_versions all = store_job_versions(s->store, key);
    for (uint32_t i = 0; i < all.n; i++) version_remove(s, all.v[i]);

    const struct job *j = store_job(s->store, key);
    if (j && j->record) append_record(s, &(struct api_job_record){ .key = key }, STR(""));
    job_changed(s, key);
}

/* ---------------- the feature ---------------- */

static void release(struct sched *s)
{
    arena_release(&s->records->arena);
}

const struct sched_feature record_feature = {
    .state = FEATURE_STATE(records),
    .release = release,
    .on_leading = sweep_on_leading,
    .on_task_changed = runs_on_task_changed,
    .on_instances_created = record_on_instances_created,
    .on_step_end = runs_on_step_end,
};
