/* The versions of a job: when one is recorded, and when it counts as available. */
#include "core/record/record_impl.h"

#include "core/sched/long_command.h"
#include "core/tasks/availability.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/field_limits.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/update_watch.h"
#include "core/tokens/tokens.h"
#include "core/usage/rows.h"

#include <assert.h>

enum {
    MIN_WATCH_MS = 1000,     /* a watch of 0 must not prove a command that exits immediately */
    SAMPLED_INSTANCES = 100, /* of a larger job, those that changed last decide whether its version is available */
    MAX_CONFIGS = 8,         /* of one job that are compared with its versions */
};

/* ---------------- comparing ---------------- */

bool version_has_config(const struct api_stored_job_version *v, const struct api_task_config *task)
{
    return thrift_compare(&api_task_config_desc, v->job->task_config, task) == 0;
}

bool version_matches(const struct api_stored_job_version *v, const struct api_job_configuration *job)
{
    if (!job->task_config || v->job->cron_schedule.n != job->cron_schedule.n) return false;
    if (job->cron_schedule.n) {
        if (!str_eq(v->job->cron_schedule, job->cron_schedule)) return false;
        if (v->job->cron_collision_policy != job->cron_collision_policy) return false;
    }
    return version_has_config(v, job->task_config);
}

uint32_t version_before_scaling(const struct job_versions *all, uint32_t at)
{
    assert(at < all->n);
    for (uint32_t before = at + 1; before < all->n; before++) {
        /* A scaling had no update, and the releases that stored one did not note what a version replaced. */
        const struct api_stored_job_version *v = all->v[at];
        if (v->info->update_id.p || v->replaced) break;

        if (all->v[before]->info->has_failure) continue;
        if (!version_matches(all->v[before], v->job)) break;
        at = before;
    }
    return at;
}

int32_t version_shown(const struct sched *s, const struct api_job_record *r)
{
    if (r->release == r->newest_release) return r->release;
    struct job_versions all = store_job_versions(s->store, r->key);
    for (uint32_t i = 0; i < all.n && all.v[i]->info->number > r->release; i++)
        if (all.v[version_before_scaling(&all, i)]->info->number == r->release) return all.v[i]->info->number;
    return r->release;
}

int32_t version_of_tasks(const struct sched *s, const struct job *j, const struct job_versions *all)
{
    const struct config *configs[MAX_CONFIGS];
    uint32_t n = 0, looks = LIMIT_RECORD_LOOKS;
    for (const struct task *t = store_job_previous(j, NULL); t && looks--; t = store_job_previous(j, t)) {
        uint32_t i = 0;
        while (i < n && configs[i] != t->config) i++;
        if (i == n && n < MAX_CONFIGS && task_is_instance(s, t)) configs[n++] = t->config;
    }

    int32_t failed = 0;
    for (uint32_t v = 0; v < all->n; v++)
        for (uint32_t i = 0; i < n; i++) {
            if (all->v[v]->job->cron_schedule.n || !version_has_config(all->v[v], configs[i]->api)) continue;
            if (!all->v[v]->info->has_failure) return all->v[v]->info->number;
            if (!failed) failed = all->v[v]->info->number;
        }
    return failed;
}

static bool is_good_per_agent(const struct api_stored_job_version *v)
{
    return v && !v->info->has_failure && task_is_per_agent(v->job->task_config);
}

/* Whether the version's update has failed, and was not rolled back because the version before it was down. */
static bool has_replaced_broken_version(const struct sched *s, const struct api_stored_job_version *v)
{
    if (v->info->failure != API_JOB_UPDATE_STATUS_FAILED || !v->settings || !v->settings->rollback_on_failure)
        return false;

    /* Once the update has been pruned, only a revert is known to have had a reason. */
    struct api_job_update_key key = { .job = v->job->key, .id = v->info->update_id };
    const struct api_job_update_details *d = key.id.p ? store_update(s->store, &key) : NULL;
    return d ? !update_turned_back(d) : v->origin == API_VERSION_ORIGIN_REVERT;
}

void version_leave_failed(const struct sched *s, struct api_job_record *r)
{
    assert(r->per_agent);
    const struct api_stored_job_version *own = store_job_version(s->store, r->key, r->release);
    if (!own || !own->info->has_failure || has_replaced_broken_version(s, own)) return;

    const struct api_stored_job_version *good = store_job_version(s->store, r->key, own->replaced);
    struct job_versions all = store_job_versions(s->store, r->key);
    for (uint32_t i = 0; i < all.n && !is_good_per_agent(good); i++) good = all.v[i];
    if (is_good_per_agent(good)) r->release = good->info->number;
}

/* ---------------- availability ---------------- */

int32_t version_watch_ms(const struct api_stored_job_version *v)
{
    return v && v->settings ? v->settings->min_wait_in_instance_running_ms : AURORA_WATCH_MS;
}

int32_t version_start_watch_ms(const struct api_stored_job_version *v)
{
    return v ? watch_of_start_ms(v->settings, v->metadata, v->n_metadata) : STARTUP_WATCH_MS;
}

int64_t version_proof_ms(const struct api_stored_job_version *v)
{
    return version_watch_ms(v) > MIN_WATCH_MS ? version_watch_ms(v) : MIN_WATCH_MS;
}

bool version_was_available(const struct api_job_record *r, int32_t number)
{
    for (uint32_t i = 0; i < r->n_available_releases; i++)
        if (r->available_releases[i] == number) return true;
    return false;
}

/* A version takes the place of the one that it has displaced in the ring of versions. */
void version_set_available(struct api_job_record *r, int32_t number)
{
    if (number < 1) return;
    uint32_t i = 0;
    while (i < r->n_available_releases && (r->available_releases[i] - number) % LIMIT_JOB_VERSIONS) i++;
    assert(i < LIMIT_JOB_VERSIONS);
    if (i == r->n_available_releases) r->available_releases[r->n_available_releases++] = number;
    if (r->available_releases[i] < number) r->available_releases[i] = number;
}

bool version_release_has_failed(const struct api_job_record *r, int32_t number)
{
    for (uint32_t i = 0; i < r->n_failed_versions; i++)
        if (r->failed_versions[i] == number) return true;
    return false;
}

void version_set_release_outcome(struct sched *s, const struct api_job_key *key, int32_t number, bool has_failed)
{
    struct api_job_record *r = record_load(s, key, &s->step.scratch);
    if (version_release_has_failed(r, number) == has_failed || !store_job_version(s->store, key, number)) return;

    /* Drop the numbers of versions that are no longer stored, which bounds the set. */
    int32_t *failed = ARENA_ARRAY(&s->step.scratch, int32_t, r->n_failed_versions + 1);
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->n_failed_versions; i++) {
        int32_t other = r->failed_versions[i];
        if (other != number && store_job_version(s->store, key, other)) failed[n++] = other;
    }
    if (has_failed) failed[n++] = number;
    THRIFT_SET(r, failed_versions, failed);
    r->n_failed_versions = n;
    record_store(s, r);
}

static bool has_never_failed(const struct sched *s, const struct task *t)
{
    const struct task *ancestor = t->ancestor_id.p ? store_task(s->store, t->ancestor_id) : NULL;
    return !t->failure_count && !(ancestor && task_has_failed(ancestor));
}

bool version_prove(const struct sched *s, struct api_job_record *r, enum proof proof, int64_t *ret_wait_ms)
{
    if (r->kind != API_JOB_KIND_SERVICE || version_was_available(r, r->release)) return false;
    const struct job *j = store_job(s->store, r->key);
    if (!j || j->active_update || !j->n_in[API_SCHEDULE_STATUS_RUNNING]) return false;
    const struct api_stored_job_version *v = store_job_version(s->store, r->key, r->release);
    if (!v) return false;

    /* No instance has been watched for longer than the version exists. This spares a large launch most of the looks. */
    int64_t watch_ms = version_proof_ms(v), age_ms = s->wall_ms - v->info->timestamp_ms, longest_wait_ms = 0;
    if (proof == PROOF_WATCHED && age_ms >= 0 && age_ms < watch_ms) {
        if (ret_wait_ms) *ret_wait_ms = watch_ms - age_ms;
        return false;
    }

    /* Instances that have found no agent say nothing about the version. */
    const struct config *compared = NULL;
    bool is_of_version = false;
    uint32_t tried = 0, good = 0, looks = SAMPLED_INSTANCES;
    const struct task *t = store_job_previous(j, NULL);
    for (uint32_t i = 0; t && looks && i < LIMIT_RECORD_LOOKS; t = store_job_previous(j, t), i++) {
        if (t->is_extra || (t->status == API_SCHEDULE_STATUS_PENDING && !t->ancestor_id.p)) continue;
        if (t->config != compared) is_of_version = version_has_config(v, t->config->api);
        compared = t->config;
        looks--;
        if (!is_of_version || status_in(t->status, TASKS_STOPPING)) continue;

        tried++;
        if (!task_is_available(s, t)) continue;
        int64_t wait_ms = watch_ms - task_age_ms(s, t);
        good += wait_ms <= 0 || (proof == PROOF_SO_FAR && has_never_failed(s, t));
        if (wait_ms > longest_wait_ms) longest_wait_ms = wait_ms;
    }

    assert(good <= tried);
    if (2 * good > tried) {
        version_set_available(r, r->release);
        return true;
    }
    if (ret_wait_ms) *ret_wait_ms = longest_wait_ms;
    return false;
}

void version_settle(struct sched *s, const struct api_job_key *key)
{
    record_check(s, key);
    struct api_job_record *r = record_as_stored(s, key, &s->step.scratch);
    if (r->has_goal && version_prove(s, r, PROOF_SO_FAR, NULL)) record_store(s, r);
}

/* ---------------- recording ---------------- */

/* An empty RemoveTasks carries a version, as it does a record. */
void version_store(struct sched *s, const struct api_stored_job_version *v)
{
    struct api_remove_tasks carrier = { .job_version = (struct api_stored_job_version *)v };
    step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
}

void version_remove(struct sched *s, const struct api_stored_job_version *v)
{
    struct api_job_configuration only_key = { .key = v->job->key };
    version_store(s, &(struct api_stored_job_version){ .info = v->info, .job = &only_key });
}

void version_adopt(struct api_job_record *r, int32_t number, int64_t now_ms)
{
    r->release = number;
    if (number <= r->newest_release) return;
    r->newest_release = number;
    if (r->newest_release_ms < now_ms) r->newest_release_ms = now_ms;
}

/* Only an update validates its settings, and a union cannot be stored unless it has exactly one member. */
static bool settings_can_be_stored(const struct api_job_update_settings *settings)
{
    const struct api_job_update_strategy *how = settings->update_strategy;
    if (!how) return true;
    return !!how->queue_strategy + !!how->batch_strategy + !!how->var_batch_strategy == 1;
}

bool command_is_confined(const struct command *c)
{
    return !c->deploys_whole_role && c->user.p && token_find(c->s->store, c->user);
}

/* The rollback of a release acts for the whole role, so a revert also keeps the limit of the version it restores. */
static bool draft_is_confined(const struct command *c, const struct api_job_key *key, const struct change_terms *terms)
{
    if (command_is_confined(c)) return true;
    if (!terms->reverts_to) return false;
    const struct api_stored_job_version *restored = store_job_version(c->s->store, key, terms->reverts_to);
    return restored && restored->is_confined;
}

bool job_is_confined(const struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (!j || !j->record) return false;
    const struct api_stored_job_version *v = store_job_version(s->store, key, j->record->release);
    return v && v->is_confined;
}

struct api_stored_job_version *version_draft(struct command *c, struct api_job_configuration job,
                                             const struct change_terms *terms)
{
    struct api_stored_job_version *v = ARENA_NEW(c->a, struct api_stored_job_version);
    v->job = ARENA_COPY(c->a, &job);
    v->info = ARENA_NEW(c->a, struct api_job_version);
    THRIFT_SET(v->info, timestamp_ms, c->s->wall_ms);
    THRIFT_SET(v, origin, terms->reverts_to ? API_VERSION_ORIGIN_REVERT : API_VERSION_ORIGIN_DEPLOYMENT);
    v->info->user = command_author(c);
    if (draft_is_confined(c, job.key, terms)) THRIFT_SET(v, is_confined, true);

    v->info->message = terms->message;
    v->info->source = terms->source;
    if (terms->file_digest) THRIFT_SET(v->info, file_digest, terms->file_digest);
    v->image = terms->image;
    v->n_metadata = terms->n_metadata;
    if (terms->n_metadata) THRIFT_SET(v, metadata, terms->metadata);
    if (terms->settings && settings_can_be_stored(terms->settings)) v->settings = terms->settings;
    return v;
}

/* Gives the draft the next number. Returns false if it cannot be stored. */
static bool number_draft(const struct sched *s, struct api_stored_job_version *draft)
{
    if (!job_key_valid(draft->job->key) || draft->job->instance_count < 1) return false;
    /* Scaling down is allowed in a full state, and must not enlarge it. */
    if (!state_has_room(s, thrift_estimate_size(&api_stored_job_version_desc, draft, LIMIT_STEP_BYTES))) return false;

    struct job_versions all = store_job_versions(s->store, draft->job->key);
    THRIFT_SET(draft->info, number, all.n ? all.v[0]->info->number % INT32_MAX + 1 : 1);
    return true;
}

int32_t version_ensure(struct sched *s, const struct api_job_key *key)
{
    version_settle(s, key);
    struct api_job_record *r = record_as_stored(s, key, &s->step.scratch);
    const struct job *j = store_job(s->store, key);
    bool is_there = j && (j->cron || j->n_tasks > j->n_terminal || r->stopped || job_follows_agents(j));
    if (!r->has_goal || !is_there) return r->release;

    /* After a series of failed deployments, the next version would displace the one that is running. */
    struct api_job_configuration job = record_job(s, r);
    const struct api_stored_job_version *present = store_job_version(s->store, key, r->release);
    if (present && r->newest_release - r->release < LIMIT_JOB_VERSIONS - 1) return r->release;

    struct api_stored_job_version baseline = present ? *present : (struct api_stored_job_version){ 0 };
    baseline.info = &(struct api_job_version){ .message = STR("State of the job before the next version") };
    baseline.job = &job;
    THRIFT_SET(baseline.info, timestamp_ms, s->wall_ms);
    if (!number_draft(s, &baseline)) return r->release;
    version_store(s, &baseline);

    if (version_was_available(r, r->release)) version_set_available(r, baseline.info->number);
    version_adopt(r, baseline.info->number, s->wall_ms);
    (void)version_prove(s, r, PROOF_SO_FAR, NULL);
    record_store(s, r);
    return baseline.info->number;
}

void version_set_source(struct sched *s, const struct api_job_key *key, struct api_job_source *source)
{
    int32_t number = record_load(s, key, &s->step.scratch)->release;
    const struct api_stored_job_version *stored = store_job_version(s->store, key, number);
    if (!stored || !state_has_room(s, thrift_estimate_size(&api_job_source_desc, source, LIMIT_STEP_BYTES))) return;
    if (stored->info->source && thrift_compare(&api_job_source_desc, stored->info->source, source) == 0) return;

    struct api_stored_job_version v = *stored;
    struct api_job_version info = *stored->info;
    info.source = source;
    v.info = &info;
    s->step.bytes += store_job_version_bytes(s->store, stored);
    version_store(s, &v);
}

struct deployed_version version_begin(struct sched *s, struct api_stored_job_version *draft,
                                      const struct change_terms *terms)
{
    const struct api_job_key *key = draft->job->key;
    if (terms->kept_version) {
        record_check(s, key);
        return (struct deployed_version){ .number = terms->kept_version };
    }

    THRIFT_SET(draft, replaced, version_ensure(s, key));
    const struct job *j = store_job(s->store, key);
    THRIFT_SET(draft, replaced_instances, j && j->record ? j->record->instances : 0);

    /* Tools schedule an unchanged cron job again and again. */
    const struct api_stored_job_version *present = store_job_version(s->store, key, draft->replaced);
    if (present && draft->job->cron_schedule.p && draft->job->instance_count == draft->replaced_instances &&
        version_matches(present, draft->job))
        return (struct deployed_version){ .number = draft->replaced };

    usage_count(s, job_key_text(key, &s->step.scratch), (struct str){ 0 }, &(struct usage_row){ .releases = 1 });
    if (!number_draft(s, draft)) return (struct deployed_version){ 0 };
    return (struct deployed_version){ draft->info->number, draft };
}
