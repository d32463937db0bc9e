#include "core/quota/quota.h"

#include "core/base/buf.h"
#include "core/sched/long_command.h"

/* ---------------- amounts ---------------- */

struct usage quota_amount(const struct api_resource_aggregate *a)
{
    if (!a) return (struct usage){ 0 };
    return config_usage(&(struct api_task_config){ .n_resources = a->n_resources, .resources = a->resources });
}

struct usage quota_used(const struct sched *s, struct str role, enum quota_class class)
{
    const struct role *r = store_role(s->store, role);
    struct usage sum = creations_usage(s, role, class);
    if (r) usage_add(&sum, r->used[class], 1);
    return sum;
}

/* ---------------- checks ---------------- */

/* `scale` parts of the amount are one unit. */
static void add_excess(struct buf *text, const char *resource, int64_t excess, int64_t scale, const char *unit)
{
    if (excess <= 0) return;
    int64_t hundredths = (excess * 100 + scale / 2) / scale;
    buf_addf(text, "%s%s quota exceeded by %lld.%02lld %s", text->len ? "; " : "", resource,
             (long long)(hundredths / 100), (long long)(hundredths % 100), unit);
}

/* `wanted` is what the role would use of its quota. */
static bool suffices(struct command *c, struct str role, struct usage wanted)
{
    struct buf text = { 0 };
    usage_add(&wanted, quota_amount(store_quota(c->s->store, role)), -1);
    add_excess(&text, "RAM", wanted.ram_mb, 1, "MB");
    add_excess(&text, "CPU", wanted.cpus, 1000, "core(s)");
    add_excess(&text, "disk", wanted.disk_mb, 1, "MB");
    bool ok = !text.len ||
              command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "Insufficient resource quota: %s", buf_cstr(&text));
    buf_release(&text);
    return ok;
}

bool quota_allows_instances(struct command *c, const struct api_task_config *task, int64_t n)
{
    if (config_quota_class(task) != QUOTA_PROD_SHARED) return true;
    struct usage wanted = quota_used(c->s, task->job->role, QUOTA_PROD_SHARED);
    usage_add(&wanted, config_usage_of(task, n), 1);
    return suffices(c, task->job->role, wanted);
}

bool quota_allows_update(struct command *c, const struct api_job_update *update)
{
    const struct api_instance_task_config *desired = update->instructions->desired_state;
    if (!desired || config_quota_class(desired->task) != QUOTA_PROD_SHARED) return true;
    struct str role = update->summary->key->job->role;
    struct usage wanted = store_usage_with(c->s->store, update, QUOTA_PROD_SHARED);
    usage_add(&wanted, creations_usage(c->s, role, QUOTA_PROD_SHARED), 1);
    return suffices(c, role, wanted);
}

/* What the present template of the job takes of the quota. */
static struct usage template_usage(const struct sched *s, const struct api_job_key *key)
{
    const struct api_job_configuration *job = store_cron_job(s->store, key);
    if (!job || config_quota_class(job->task_config) != QUOTA_PROD_SHARED) return (struct usage){ 0 };
    return config_usage_of(job->task_config, job->instance_count);
}

bool quota_allows_cron(struct command *c, const struct api_job_configuration *job)
{
    if (config_quota_class(job->task_config) != QUOTA_PROD_SHARED) return true;
    struct usage wanted = quota_used(c->s, job->key->role, QUOTA_PROD_SHARED);
    /* The tasks of a run that is in progress keep their resources, whatever the new template says. */
    const struct job *stored = store_job(c->s->store, job->key);
    struct usage running = stored ? stored->used[QUOTA_PROD_SHARED] : (struct usage){ 0 };
    usage_add(&wanted, usage_max(running, config_usage_of(job->task_config, job->instance_count)), 1);
    usage_add(&wanted, usage_max(running, template_usage(c->s, job->key)), -1);
    return suffices(c, job->key->role, wanted);
}
