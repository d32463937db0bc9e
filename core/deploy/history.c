/* getJobHistory and revertJob. */
#include "core/deploy/deploy.h"
#include "core/deploy/deployment.h"
#include "core/deploy/openings.h"
#include "core/replace/surge.h"
#include "core/jobs/checks.h"
#include "core/jobs/kept_paths.h"
#include "core/jobspec/jobspec.h"
#include "core/record/images.h"
#include "core/record/record.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_backup.h"
#include "core/thrift/task_data.h"
#include "core/thrift/update_watch.h"

/* ---------------- what a revert keeps ---------------- */

static bool keeps_backup(const struct api_task_config *earlier, const struct api_task_config *present)
{
    if (!task_option(present, OPTION_DATA_BACKUP).p || !task_data_mb(earlier)) return false;

    /* The policy of a batch job is not valid for a service. */
    return present->is_service == earlier->is_service;
}

static struct api_job_configuration with_kept_options(struct sched *s, const struct api_job_configuration *earlier,
                                                      struct arena *a)
{
    struct api_job_configuration job = *earlier;
    const struct api_task_config *present = record_job(s, record_load(s, job.key, a)).task_config;
    bool has_backup = keeps_backup(job.task_config, present);
    if (!has_backup && !task_option(job.task_config, OPTION_ALLOW).p) return job;

    job.task_config = thrift_clone(&api_task_config_desc, job.task_config, a);
    task_set_option(job.task_config, OPTION_ALLOW, allow_of_both(earlier->task_config, present, a), a);
    if (has_backup) task_set_option(job.task_config, OPTION_DATA_BACKUP, task_option(present, OPTION_DATA_BACKUP), a);

    /* The time zone of a cron job belongs to its schedule, which does go back. */
    if (has_backup && !job.cron_schedule.p)
        task_set_option(job.task_config, OPTION_TIME_ZONE, task_option(present, OPTION_TIME_ZONE), a);
    thrift_normalize(&api_task_config_desc, job.task_config, a);
    return job;
}

struct api_job_configuration job_as_reverted(struct sched *s, const struct api_job_configuration *earlier,
                                             struct arena *a)
{
    struct api_job_configuration job = with_kept_options(s, earlier, a);
    const struct api_task_config *present = record_job(s, record_load(s, job.key, a)).task_config;
    job.task_config = kept_paths_add_later(s->store, job.task_config, present, a);
    return job;
}

/* ---------------- the default of a revert ---------------- */

static bool has_failed_run(const struct api_job_record *r, int32_t version)
{
    for (uint32_t i = 0; i < r->n_runs; i++)
        if (r->runs[i].release == version && r->runs[i].outcome == API_JOB_REASON_RUN_FAILED) return true;
    return false;
}

/* Whether deploying the version would restart or start anything. */
static bool would_change_job(struct sched *s, const struct api_job_record *r, const struct api_stored_job_version *v)
{
    const struct job *j = store_job(s->store, r->key);
    struct api_job_configuration job = record_job(s, r);
    if (r->kind != API_JOB_KIND_BATCH && r->goal == API_JOB_GOAL_ENDED) return true;
    struct api_job_configuration restored = with_kept_options(s, v->job, &s->step.scratch);
    if (!version_matches(&(struct api_stored_job_version){ .job = &restored }, &job)) return true;

    /* After a failed or aborted update, some instances are not the job's version. */
    const struct config *first = NULL;
    const struct task *t = j && r->kind == API_JOB_KIND_SERVICE ? store_job_previous(j, NULL) : NULL;
    for (; t; t = store_job_previous(j, t)) {
        if (task_is_leaving(t) || t->is_extra) continue;
        if (first && t->config != first) return true;
        first = t->config;
    }
    return false;
}

/* The newest version that became available, whose update and release did not fail, and that would change the job. A
 * cron or batch job has no healthy instance to lose, so failing that, it may return to a version that has never been
 * tried. */
static const struct api_stored_job_version *previous_version(struct sched *s, const struct api_job_record *r,
                                                             const struct job_versions *all)
{
    const struct api_stored_job_version *untried = NULL;
    for (uint32_t i = 0; i < all->n; i++) {
        const struct api_stored_job_version *v = all->v[i];
        bool has_run = version_was_available(r, v->info->number);
        bool is_untried = !untried && r->kind != API_JOB_KIND_SERVICE && !has_failed_run(r, v->info->number);
        if (version_is_bad(r, v) || !(has_run || is_untried) || !would_change_job(s, r, v)) continue;
        if (has_run) return v;
        untried = v;
    }
    return untried;
}

/* With the present version as it would count if it were replaced now. */
static const struct api_job_record *load_settled_record(struct command *c, const struct api_job_key *key)
{
    struct api_job_record *r = record_load(c->s, key, c->a);
    (void)version_prove(c->s, r, PROOF_SO_FAR, NULL);
    return r;
}

/* ---------------- getJobHistory ---------------- */

/* What was running when all->v[at] was deployed, or NULL. Versions of earlier releases do not say. */
static const struct api_stored_job_version *replaced_version(const struct job_versions *all, uint32_t at)
{
    int32_t replaced = all->v[at]->replaced;
    while (++at < all->n) {
        const struct api_job_version *info = all->v[at]->info;
        if (replaced ? info->number == replaced : info->failure != API_JOB_UPDATE_STATUS_ROLLED_BACK) return all->v[at];
    }
    return NULL;
}

static void add_changes(struct api_job_version *to, const struct api_job_configuration *before,
                        const struct api_job_configuration *after, struct arena *a)
{
    struct api_job_diff diff = jobspec_diff(before, after, a);
    THRIFT_SET(to, changes, diff.fields);
    for (const struct api_field_diff *f = diff.fields; f < diff.fields + diff.n_fields; f++)
        if (!f->before.p || !f->after.p || !str_eq(f->before, f->after)) to->changes[to->n_changes++] = *f;
}

void cmd_get_job_history(struct command *c)
{
    const struct api_job_key *key = ((const struct api_get_job_history_args *)c->args)->job;
    if (!job_is_known(c, key)) return;

    struct job_versions all = store_job_versions(c->s->store, key);
    const struct api_job_record *record = load_settled_record(c, key);
    struct api_job_history_result *result = ARENA_NEW(c->a, struct api_job_history_result);
    THRIFT_SET(result, versions, ARENA_ARRAY(c->a, struct api_job_version, all.n));
    size_t budget = all.n ? jobspec_diff_budget(all.v[0]->job->task_config) : 0;
    for (uint32_t i = 0; i < all.n; i++) {
        struct api_job_version *shown = &result->versions[result->n_versions++];
        *shown = *(struct api_job_version *)thrift_clone(&api_job_version_desc, all.v[i]->info, c->a);
        shown->has_changes = false;
        shown->n_changes = 0;
        if (version_release_has_failed(record, shown->number)) THRIFT_SET(shown, release_has_failed, true);

        /* The record knows a scaling of release 0.2.0 by the version that was scaled. */
        int32_t scaled = all.v[version_before_scaling(&all, i)]->info->number;
        THRIFT_SET(shown, available,
                   version_was_available(record, shown->number) || version_was_available(record, scaled));

        const struct api_stored_job_version *replaced = replaced_version(&all, i);
        if (!replaced) continue;

        size_t bytes = store_job_version_bytes(c->s->store, all.v[i]) + store_job_version_bytes(c->s->store, replaced);
        if (bytes > budget) {
            command_warn(c, STR("some changes are not shown, because the job's configurations are too large"));
            continue;
        }
        budget -= bytes;
        struct api_job_configuration before = *replaced->job;
        if (all.v[i]->replaced_instances) before.instance_count = all.v[i]->replaced_instances;
        add_changes(shown, &before, all.v[i]->job, c->a);
        if (shown->n_changes || shown->update_id.p) continue;

        /* The version may have changed only `update`. */
        THRIFT_SET(shown, changes, ARENA_NEW(c->a, struct api_field_diff));
        *shown->changes = update_settings_diff(replaced, all.v[i], c->a);
        shown->n_changes = shown->changes->field.p != NULL;
    }

    const struct api_stored_job_version *previous = previous_version(c->s, record, &all);
    if (record->release) THRIFT_SET(result, current, version_shown(c->s, record));
    if (previous) THRIFT_SET(result, previous, previous->info->number);
    command_result(c)->job_history_result = result;
}

/* ---------------- revertJob ---------------- */

/* Returns NULL after an error. */
static const struct api_stored_job_version *choose_version(struct command *c, const struct api_revert_job_args *args,
                                                           const struct api_job_record *record)
{
    struct job_versions all = store_job_versions(c->s->store, args->job);
    for (uint32_t i = 0; i < all.n; i++)
        if (all.v[i]->info->number == args->version) return all.v[i];
    if (args->version && all.n) {
        REJECT(c, "version must be from %d to %d (got %d).", all.v[all.n - 1]->info->number, all.v[0]->info->number,
               args->version);
        return NULL;
    }

    const struct api_stored_job_version *previous = previous_version(c->s, record, &all);
    if (!previous)
        REJECT(c, "Job %s has no earlier version to revert to.%s", job_key_text(args->job, c->a).p,
               all.n > 1 ? " No other one has become available; give a number to choose one anyway." : "");
    return previous;
}

/* A copy that keeps the pace of the version's own update, but covers all instances and waits for no user. */
static struct api_job_update_settings *unattended_settings(const struct api_job_update_settings *own, struct arena *a)
{
    struct api_job_update_settings *settings = thrift_clone(&api_job_update_settings_desc, own, a);
    settings->n_update_only_these_instances = 0;
    settings->block_if_no_pulses_after_ms = 0;
    struct api_job_update_strategy *strategy = settings->update_strategy;
    if (strategy && strategy->batch_strategy) strategy->batch_strategy->autopause_after_batch = false;
    if (strategy && strategy->var_batch_strategy) strategy->var_batch_strategy->autopause_after_batch = false;
    return settings;
}

/* A service that has surge now must not go down for a revert to a version from before that. */
static struct str surge_to_keep(struct command *c, const struct api_job_configuration *job,
                                const struct api_stored_job_version *version)
{
    struct str own =
        metadata_value(version ? version->metadata : NULL, version ? version->n_metadata : 0, STR(OPTION_SURGE));
    if (own.p) return arena_str(c->a, own);
    return surge_to_inherit(c, job->task_config);
}

/* Only a service has ids of its own, and those of a job with one instance per agent mean something else. */
static bool can_keep_ids(const struct api_job_record *r, const struct api_job_configuration *job)
{
    if (r->kind != API_JOB_KIND_SERVICE || !job->task_config->is_service || job->cron_schedule.n) return false;
    return r->per_agent == task_is_per_agent(job->task_config);
}

void deployment_of_version(struct command *c, struct redeployment what)
{
    const struct api_stored_job_version *version = what.version;
    struct api_job_configuration job = what.job;
    struct change_terms terms = { .is_without_file = true };
    struct instance_set kept = { 0 };
    terms.image = version ? version_image(version, c->a) : NULL;
    terms.has_image = terms.image != NULL;
    if (what.like) job.instance_count = what.like->instances;
    if (what.like && can_keep_ids(what.like, &job)) {
        kept = record_instances(what.like, c->a);
        job.instance_count = kept.count;
        terms.kept = &kept;
    }
    if (version && what.is_revert) terms.reverts_to = version->info->number;
    if (version && !what.is_revert && version_matches(version, &job)) terms.kept_version = version->info->number;

    /* Everything is copied, because the deployment may replace what the store has. */
    struct api_deploy_request request = { .description = thrift_clone(&api_job_configuration_desc, &job, c->a),
                                          .message = what.message,
                                          .even_if_blocked = what.even_if_blocked };
    if (what.stays_at_zero) THRIFT_SET(&request, stays_at_zero, true);
    if (task_is_per_agent(job.task_config)) request.description->instance_count = 1;
    if (version && version->settings) request.settings = unattended_settings(version->settings, c->a);

    const struct str own_options[] = { STR(OPTION_PROGRESS_DEADLINE), STR(OPTION_WATCH) };
    enum { OWN_OPTIONS = sizeof(own_options) / sizeof(*own_options) };
    THRIFT_SET(&request, metadata, ARENA_ARRAY(c->a, struct api_metadata, OWN_OPTIONS + 1));
    for (int i = 0; version && i < OWN_OPTIONS; i++) {
        struct str value = metadata_value(version->metadata, version->n_metadata, own_options[i]);
        if (!value.p) continue;
        request.metadata[request.n_metadata++] = (struct api_metadata){ own_options[i], arena_str(c->a, value) };
    }
    struct api_metadata surge = { STR(OPTION_SURGE), surge_to_keep(c, &job, version) };
    if (surge.value.p) request.metadata[request.n_metadata++] = surge;
    deployment_apply(c, &request, terms);
}

void cmd_revert_job(struct command *c)
{
    const struct api_revert_job_args *args = c->args;
    if (!job_is_known(c, args->job) || !deployment_may_begin(c, args->job)) return;
    const struct api_job_record *record = load_settled_record(c, args->job);
    const struct api_stored_job_version *v = choose_version(c, args, record);
    if (!v) return;
    struct api_job_configuration job = job_as_reverted(c->s, v->job, c->a);
    if (!kept_paths_admit(c, job.task_config, PATHS_REVERT)) return;
    warn_of_kept_access(c, v->job->task_config);

    bool keeps_size = !args->version && record->instances;
    struct str message = arena_strf(c->a, REVERT_MESSAGE "%d%s%.*s", v->info->number, args->message.n ? ": " : "",
                                    STR_ARG(args->message));
    /* The whole limit is the user's, so the prefix gives way. */
    if (message.n > LIMIT_AUDIT_MESSAGE) message = arena_str(c->a, args->message);
    deployment_of_version(c, (struct redeployment){ .job = job,
                                                    .version = v,
                                                    .like = keeps_size ? record : NULL,
                                                    .message = message,
                                                    .is_revert = true,
                                                    .even_if_blocked = args->even_if_blocked });
}
