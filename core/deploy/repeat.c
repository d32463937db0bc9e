/* Recognizes a deployment that is requested again while its update is under way, as by a CI step that is retried. */
#include "core/deploy/deployment.h"
#include "core/jobspec/jobspec.h"
#include "core/store/job_versions.h"

enum { MAX_OPTIONS = 32 }; /* bounds the comparison; a job file gives only a few */

static bool has_same_options(const struct api_stored_job_version *v, const struct api_deploy_request *request)
{
    if (v->n_metadata != request->n_metadata || v->n_metadata > MAX_OPTIONS) return false;
    for (const struct api_metadata *m = v->metadata; m && m < v->metadata + v->n_metadata; m++)
        if (!str_eq(m->value, metadata_value(request->metadata, request->n_metadata, m->key))) return false;
    return true;
}

struct api_job_update_key *deployment_find_own_update(const struct deployment *d, struct command *c)
{
    const struct job *j = store_job(c->s->store, d->job->key);
    if (!j || !j->active_update || d->job->cron_schedule.p) return NULL;

    /* The update's instructions have only the instances that it changes. Its version has the whole request. */
    const struct api_job_update_key *key = j->active_update->update->summary->key;
    struct job_versions all = store_job_versions(c->s->store, d->job->key);
    if (!all.n || !str_eq(all.v[0]->info->update_id, key->id)) return NULL;
    const struct api_stored_job_version *v = all.v[0];

    if (!d->config->is_per_agent && v->job->instance_count != d->job->instance_count) return NULL;
    if (!jobspec_task_equivalent(v->job->task_config, d->config->api)) return NULL;

    /* A request for a canary or another pace would not get it. */
    if (!v->settings || !has_same_options(v, d->request)) return NULL;
    const struct tdesc *desc = &api_job_update_settings_desc;
    if (thrift_compare(desc, command_normal(c, desc, v->settings), command_normal(c, desc, d->update.api->settings)))
        return NULL;
    return thrift_clone(&api_job_update_key_desc, key, c->a);
}
