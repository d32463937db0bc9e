/* exportJob and exportJobVersion: a version, a cron template, the active tasks of a job, or else what its record says,
 * as a job file. */
#include "core/deploy/deploy.h"
#include "core/replace/surge.h"
#include "core/jobs/checks.h"
#include "core/jobs/ranges.h"
#include "core/jobspec/jobspec.h"
#include "core/record/record.h"
#include "core/thrift/job_key.h"
#include "core/thrift/update_watch.h"

/* A file has one config and consecutive instances. For any other job, a warning says what applying it would change. */
static struct api_job_configuration describe_active_job(struct command *c, struct task_list active, int32_t batch_size)
{
    struct config_groups groups = config_groups(active, c->a);
    const struct task *typical = active.v[0];
    uint64_t most = 0;
    for (uint32_t i = 0; i < groups.n; i++) {
        uint64_t count = ranges_count(&(struct ranges){ .v = groups.v[i].instances, .n = groups.v[i].n_instances });
        if (count <= most) continue;
        most = count;
        typical = groups.first[i];
    }
    if (groups.n > 1)
        WARN(c,
             "the instances have %u different configurations; this is that of instance %d, "
             "and applying it updates the others",
             groups.n, typical->instance_id);

    if (!typical->config->api->is_service) return job_of_tasks(typical->config->api, batch_size);
    if (active.v[active.n - 1]->instance_id != (int32_t)active.n - 1)
        WARN(c,
             "the instance numbers have gaps; applying this file replaces the instances "
             "above %u with the missing ones",
             active.n - 1);
    return job_of_tasks(typical->config->api, (int32_t)active.n);
}

static bool is_revert(struct command *c, const struct api_stored_job_version *v)
{
    if (v->origin != API_VERSION_ORIGIN_UNKNOWN) return v->origin == API_VERSION_ORIGIN_REVERT;

    /* Of a version that an earlier release stored, only the message tells. It must be exactly that of revertJob. */
    int32_t number = version_reverted_to(v);
    if (!number) return false;
    const struct api_stored_job_version *restored = store_job_version(c->s->store, v->job->key, number);
    return !restored || version_matches(restored, v->job);
}

/* The stored version whose update settings are the job's, or NULL. A revert runs without canaries and pauses, so the
 * settings of the version that it restored take the place of its own. */
static const struct api_stored_job_version *version_with_settings(struct command *c, const struct api_job_key *key,
                                                                  int32_t number)
{
    const struct api_stored_job_version *own = store_job_version(c->s->store, key, number);
    struct job_versions all = store_job_versions(c->s->store, key);
    for (uint32_t i = 0; own && i < all.n; i++) {
        const struct api_stored_job_version *v = all.v[i];
        if (v->info->number <= number && !is_revert(c, v) && version_matches(v, own->job)) return v;
    }
    return own;
}

static void write_with_update(struct command *c, struct api_job_configuration *job, int32_t number,
                              enum jobspec_format format, struct buf *file)
{
    const struct api_stored_job_version *own = store_job_version(c->s->store, job->key, number);
    const struct api_stored_job_version *v = version_with_settings(c, job->key, number);
    if (!v || !job->task_config->is_service) {
        jobspec_write(file, job, format);
        return;
    }

    /* The first entry of a key counts: a revert keeps options that the job has gained since. */
    struct jobspec spec = { .job = job,
                            .settings = v->settings ? v->settings : jobspec_default_settings(c->a),
                            .update_metadata = ARENA_EXTEND(c->a, own->metadata, own->n_metadata, v->n_metadata),
                            .n_update_metadata = own->n_metadata };
    for (uint32_t i = 0; i < v->n_metadata; i++) spec.update_metadata[spec.n_update_metadata++] = v->metadata[i];
    jobspec_write_with_update(file, &spec, format);

    if (update_has_options(spec.update_metadata, spec.n_update_metadata) && format == JOBSPEC_LONG)
        command_warn(c, STR("this format has no canary, surge or progress_deadline; applying the file drops them"));
}

/* The job as it is now. Returns false after an error. */
static bool describe_job(struct command *c, const struct api_job_record *record, struct api_job_configuration *ret)
{
    const struct api_job_key *key = record->key;
    struct task_list active = job_instance_tasks(c->s, key);
    *ret = record_job(c->s, record);
    if (!ret->task_config && !active.n) return REJECT(c, "Job %s does not exist.", job_key_text(key, c->a).p);

    if (!active.n && record->n_instance_ids && !record->per_agent)
        command_warn(c, STR("the instance numbers have gaps; 'aurora job start' keeps them, but this file does not"));
    if (record->goal == API_JOB_GOAL_STOPPED)
        command_warn(c, STR("the job is stopped; applying this file starts it again"));
    else if (record->per_agent && record->goal == API_JOB_GOAL_RUNNING)
        ret->instance_count = 1; /* its version is what new agents get, whichever instances there are */
    else if (!active.n && !store_cron_job(c->s->store, key))
        command_warn(c, STR("the job has no active tasks; applying this file starts it again"));
    else if (!store_cron_job(c->s->store, key))
        *ret = describe_active_job(c, active, record->instances);
    return true;
}

/* Returns false after an error. */
static bool describe_version(struct command *c, const struct api_job_key *key, int32_t number,
                             struct api_job_configuration *ret)
{
    const struct api_stored_job_version *v = store_job_version(c->s->store, key, number);
    if (!v) return REJECT(c, "version must be one that getJobHistory lists (got %d).", number);
    *ret = *v->job;
    return true;
}

/* `version` is 0 for the job as it is now. */
static void export_job(struct command *c, const struct api_job_key *key, int32_t version, bool with_update)
{
    if (!job_is_known(c, key)) return;

    const struct api_job_record *record = record_load(c->s, key, c->a);
    struct api_job_configuration job;
    if (!(version ? describe_version(c, key, version, &job) : describe_job(c, record, &job))) return;

    bool omits_update = !with_update && job_instance_tasks(c->s, key).n;
    int32_t surge = omits_update ? surge_given_to_job(c->s, store_job(c->s->store, key)) : 0;
    if (surge) WARN(c, "an export has no \"update\"; add \"update\": {\"surge\": %d} to keep it", surge);

    enum jobspec_format format = jobspec_best_format(&job);
    if (format == JOBSPEC_LONG && !jobspec_is_lossless(&job, format))
        command_warn(c, STR("the job has values that JSON cannot represent; applying this file changes them"));

    struct buf file = { 0 };
    if (with_update)
        write_with_update(c, &job, version ? version : record->release, format, &file);
    else
        jobspec_write(&file, &job, format);
    struct api_export_job_result *result = ARENA_NEW(c->a, struct api_export_job_result);
    result->file = buf_take(&file, c->a);
    result->description = thrift_clone(&api_job_configuration_desc, &job, c->a);
    command_result(c)->export_job_result = result;
}

void cmd_export_job(struct command *c)
{
    export_job(c, ((const struct api_export_job_args *)c->args)->job, 0, false);
}

void cmd_export_job_version(struct command *c)
{
    const struct api_export_job_version_args *args = c->args;
    export_job(c, args->job, args->version, true);
}
