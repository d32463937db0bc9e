#include "admin/client/jobfile/aurora/deploy.h"

#include "admin/client/jobfile/aurora/config.h"
#include "admin/client/jobfile/aurora/registry.h"
#include "admin/client/lib/rpc.h"
#include "core/thrift/command_task.h"
#include "core/thrift/job_key.h"

static bool tier_is(const struct api_tier_config *tier, const char *setting)
{
    for (uint32_t i = 0; i < tier->n_settings; i++)
        if (str_eq(tier->settings_keys[i], str_c(setting))) return str_eq(tier->settings[i], STR("true"));
    return false;
}

/* Without a tier, `production` selects one of the cluster's: the default tier if it fits, otherwise the first. */
static enum status choose_tier(struct cluster *c, struct api_task_config *task)
{
    struct api_get_tier_configs_args args = { 0 };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_GET_TIER_CONFIGS, &args, RPC_REPEAT, &client.arena, &r);
    const struct api_get_tier_config_result *all = st ? NULL : r->result->get_tier_config_result;

    task->tier = (struct str){ 0 };
    for (uint32_t i = 0; all && i < all->n_tiers; i++) {
        const struct api_tier_config *tier = &all->tiers[i];
        if (tier_is(tier, "revocable") || tier_is(tier, "preemptible") == task->production) continue;
        if (!task->tier.p || str_eq(tier->name, all->default_tier_name)) task->tier = tier->name;
    }
    return st;
}

/* Clients differ in key order, in the defaults that they write, and in the owner. Returns whether that is all. */
static bool adopt(struct api_job_configuration *job, const struct api_task_config *deployed)
{
    struct api_executor_config *ours = job->task_config->executor_config;
    const struct api_executor_config *theirs = deployed ? deployed->executor_config : NULL;
    if (!theirs || !str_eq(ours->name, theirs->name)) return false;
    struct str our_data = executor_data(ours, &client.arena), their_data = executor_data(theirs, &client.arena);
    if (!str_eq(our_data, their_data) &&
        !(str_eq(ours->name, STR(THERMOS_EXECUTOR)) && thermos_data_equivalent(our_data, their_data)))
        return false;

    ours->data = theirs->data;
    if (deployed->owner) job->owner = job->task_config->owner = deployed->owner;
    return true;
}

static enum status adopt_deployed(struct cluster *c, struct api_job_configuration *job)
{
    struct api_response *r;
    struct api_get_jobs_args cron = { .owner_role = job->key->role, .job = job->key };
    struct api_get_config_summary_args other = { job->key };
    enum status st = job->cron_schedule.p
                         ? rpc_ask(c, API_METHOD_GET_JOBS, &cron, RPC_REPEAT, &client.arena, &r)
                         : rpc_ask(c, API_METHOD_GET_CONFIG_SUMMARY, &other, RPC_REPEAT, &client.arena, &r);
    if (st) return st;

    const struct api_get_jobs_result *templates = r->result->get_jobs_result;
    for (uint32_t i = 0; templates && i < templates->n_configs; i++)
        if (job_key_eq(templates->configs[i].key, job->key)) adopt(job, templates->configs[i].task_config);

    const struct api_config_summary_result *running = r->result->config_summary_result;
    for (uint32_t i = 0; running && running->summary && i < running->summary->n_groups; i++)
        if (adopt(job, running->summary->groups[i].config)) break;
    return STATUS_OK;
}

enum status aurora_job_prepare(struct cluster *c, struct job *job)
{
    if (!job->is_aurora) return STATUS_OK;

    struct api_job_configuration *j = job->description;
    enum status st = registry_resolve_images(c, j->task_config);
    if (!st && job->needs_tier) st = choose_tier(c, j->task_config);
    if (!st) st = adopt_deployed(c, j);
    return st ? STATUS_CONFIG : STATUS_OK;
}
