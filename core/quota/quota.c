#include "core/quota/quota.h"

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/tasks/creation.h"
#include "core/tasks/update_configs.h"
#include "core/volumes/volumes.h"

/* Examining a stopping task takes about as long as writing so many bytes of a step. */
enum { BYTES_PER_STOPPING_TASK = 256 };

/* ---------------- amounts ---------------- */

struct usage quota_amount(const struct api_resource_aggregate *a)
{
    if (!a) return (struct usage){ 0 };
    return config_usage(&(struct api_task_config){ .n_resources = a->n_resources, .resources = a->resources });
}

/* The amount by which a exceeds b, for each resource. */
static struct usage usage_above(struct usage a, struct usage b)
{
    a = usage_max(a, b);
    usage_add(&a, b, -1);
    return a;
}

/* How much more quota an instance needs with the second config. NULL stands for no task. */
static struct usage growth(const struct api_task_config *from, const struct api_task_config *to)
{
    return usage_above(config_usage_of(to, config_quota_class(to) == QUOTA_PROD_SHARED),
                       config_usage_of(from, config_quota_class(from) == QUOTA_PROD_SHARED));
}

/* The job's tasks, with the replacements that updates owe to those that they have killed. It follows from the store, so
 * it holds through pauses, aborts and failovers. */
static struct usage job_commitment(const struct sched *s, const struct job *j)
{
    struct usage sum = j->used[QUOTA_PROD_SHARED];
    uint32_t left = j->active_update || j->n_ended_updates ? j->n_in[API_SCHEDULE_STATUS_KILLING] : 0;
    for (const struct task *t = NULL; left && (t = store_job_previous(j, t));) {
        if (t->status != API_SCHEDULE_STATUS_KILLING) continue;
        left--;
        const struct api_task_config *next = replacement_config(s, t);
        if (next) usage_add(&sum, growth(t->config->api, next), 1);
    }
    return sum;
}

struct promises {
    const struct sched *s;
    struct usage sum;
};

static bool add_promises(const struct job *j, void *arg)
{
    struct promises *p = arg;
    if (j->n_in[API_SCHEDULE_STATUS_KILLING])
        usage_add(&p->sum, usage_above(job_commitment(p->s, j), store_job_quota_usage(j, QUOTA_PROD_SHARED)), 1);
    return true;
}

/* The same sum from the tasks that are being killed, for a role with more jobs than that. */
static void add_promises_by_task(struct promises *p, struct str role)
{
    struct arena a = { 0 };
    struct map seen = { 0 };
    struct task_list killing = store_status_tasks(p->s->store, ST(KILLING), &a);
    for (uint32_t i = 0; i < killing.n; i++) {
        if (!str_eq(task_job(killing.v[i])->role, role)) continue;
        const struct job *j = store_job(p->s->store, task_job(killing.v[i]));
        if (map_find(&seen, j->text)) continue;
        map_add(&seen, ARENA_NEW(&a, struct map_link), j->text);
        (void)add_promises(j, p);
    }
    map_clear(&seen);
    arena_release(&a);
}

/* What the store does not count: jobs that are being created, replacements, and idle volumes. */
static struct usage promised(const struct sched *s, struct str role, enum quota_class class)
{
    struct promises p = { s, creations_usage(s, role, class) };
    p.sum.disk_mb += volumes_quota_mb(s, role, class);
    const struct role *r = store_role(s->store, role);
    uint32_t n_killing = store_status_count(s->store, API_SCHEDULE_STATUS_KILLING);
    if (class != QUOTA_PROD_SHARED || !r || !n_killing) return p.sum;
    if (n_killing < r->n_jobs)
        add_promises_by_task(&p, role);
    else
        store_each_job(s->store, role, add_promises, &p);
    return p.sum;
}

struct usage quota_used(const struct sched *s, struct str role, enum quota_class class)
{
    const struct role *r = store_role(s->store, role);
    struct usage sum = promised(s, role, class);
    if (r) usage_add(&sum, r->used[class], 1);
    return sum;
}

/* ---------------- volumes ---------------- */

/* What the quota counts for the volume, apart from the configs of this class. */
static int64_t counted_mb(const struct sched *s, const struct api_persistent_volume *v, enum quota_class class)
{
    if (volume_needs_quota(s, volume_quota_class(v))) return v->size_mb;
    if (volume_quota_class(v) != QUOTA_PROD_SHARED) return 0;
    if (class != QUOTA_PROD_SHARED) return v->size_mb;
    return store_volume_uncovered_mb(s->store, v);
}

struct usage idle_volumes_reused(const struct sched *s, const struct api_task_config *task,
                                 const struct api_range *instances, uint32_t n)
{
    struct usage sum = { 0 };
    if (!task_data_mb(task)) return sum;
    enum quota_class class = config_quota_class(task);
    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, task->job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        if (!ranges_have(instances, n, v->instance) || store_instance_volume(s->store, v->job, v->instance) != v)
            continue;
        sum.disk_mb += counted_mb(s, v, class);
        if (v->size_mb > task_data_mb(task)) sum.disk_mb -= v->size_mb - task_data_mb(task);
    }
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

/* The plan of one of several jobs names the sum, which no other output shows. `more` is what the job adds to it. */
static void add_sum(struct buf *text, struct usage sum, struct usage quota, struct usage more)
{
    static const char lead[] = "with the jobs before it in the file, the role would use";
    if (more.cpus && sum.cpus > quota.cpus)
        buf_addf(text, "%s %g of %g CPU", lead, (double)sum.cpus / 1000, (double)quota.cpus / 1000);
    else if (more.ram_mb && sum.ram_mb > quota.ram_mb)
        buf_addf(text, "%s %lld of %lld MB of RAM", lead, (long long)sum.ram_mb, (long long)quota.ram_mb);
    else if (more.disk_mb && sum.disk_mb > quota.disk_mb)
        buf_addf(text, "%s %lld of %lld MB of disk", lead, (long long)sum.disk_mb, (long long)quota.disk_mb);
}

static bool usage_is_zero(struct usage u)
{
    return !u.cpus && !u.ram_mb && !u.disk_mb;
}

/* `wanted` is what the role would use of its quota. A role that is above its quota, as one may be after an upgrade, can
 * still make changes that need no more. */
static bool suffices(struct command *c, struct str role, struct usage wanted)
{
    struct buf text = { 0 };
    struct usage more = usage_above(wanted, quota_used(c->s, role, QUOTA_PROD_SHARED));
    struct usage quota = quota_amount(store_quota(c->s->store, role));
    if (usage_is_zero(c->quota_taken)) {
        usage_add(&wanted, quota, -1);
        if (more.ram_mb) add_excess(&text, "RAM", wanted.ram_mb, 1, "MB");
        if (more.cpus) add_excess(&text, "CPU", wanted.cpus, 1000, "core(s)");
        if (more.disk_mb) add_excess(&text, "disk", wanted.disk_mb, 1, "MB");
    } else {
        usage_add(&wanted, c->quota_taken, 1);
        add_sum(&text, wanted, quota, more);
    }

    bool ok = !text.len || REJECT(c, "Insufficient resource quota: %s", buf_cstr(&text));
    buf_release(&text);
    return ok;
}

/* For instances of a tier that needs quota at most for its volumes. */
static bool allows_volumes(struct command *c, const struct api_task_config *task, const struct api_range *ids,
                           uint32_t n_ids)
{
    if (!task_data_mb(task) || !volume_needs_quota(c->s, config_quota_class(task))) return true;
    struct usage wanted = quota_used(c->s, task->job->role, QUOTA_PROD_SHARED);
    for (uint32_t i = 0; i < n_ids; i++)
        wanted.disk_mb += ((int64_t)ids[i].last - ids[i].first + 1) * task_data_mb(task);
    usage_add(&wanted, idle_volumes_reused(c->s, task, ids, n_ids), -1);
    return suffices(c, task->job->role, wanted);
}

bool quota_allows_instances(struct command *c, const struct api_task_config *task, int64_t n,
                            const struct api_range *ids, uint32_t n_ids)
{
    if (config_quota_class(task) != QUOTA_PROD_SHARED) return allows_volumes(c, task, ids, n_ids);
    struct usage wanted = quota_used(c->s, task->job->role, QUOTA_PROD_SHARED);
    usage_add(&wanted, config_usage_of(task, n), 1);
    usage_add(&wanted, idle_volumes_reused(c->s, task, ids, n_ids), -1);
    return suffices(c, task->job->role, wanted);
}

static int64_t group_disk_mb(const struct api_instance_task_config *group)
{
    if (config_quota_class(group->task) != QUOTA_PROD_SHARED) return 0;
    int64_t n = 0;
    for (uint32_t i = 0; i < group->n_instances; i++)
        n += (int64_t)group->instances[i].last - group->instances[i].first + 1;
    return config_usage_of(group->task, n).disk_mb;
}

/* By how much the update lowers the disk of its job's configs. */
static int64_t disk_freed_mb(const struct api_job_update_instructions *in)
{
    int64_t mb = -group_disk_mb(in->desired_state);
    for (uint32_t i = 0; i < in->n_initial_state; i++) mb += group_disk_mb(&in->initial_state[i]);
    return mb > 0 ? mb : 0;
}

bool quota_allows_update(struct command *c, const struct api_job_update *update)
{
    const struct api_instance_task_config *desired = update->instructions->desired_state;
    if (!desired) return true;
    if (config_quota_class(desired->task) != QUOTA_PROD_SHARED)
        return allows_volumes(c, desired->task, desired->instances, desired->n_instances);
    struct str role = update->summary->key->job->role;
    struct usage wanted = store_usage_with(c->s->store, update, QUOTA_PROD_SHARED);
    usage_add(&wanted, promised(c->s, role, QUOTA_PROD_SHARED), 1);

    /* Volumes keep their size if `data.size` is lowered. `wanted` has the old configs, which may include that. */
    struct usage reused = idle_volumes_reused(c->s, desired->task, desired->instances, desired->n_instances);
    if (reused.disk_mb < 0) {
        reused.disk_mb += disk_freed_mb(update->instructions);
        if (reused.disk_mb > 0) reused.disk_mb = 0;
    }
    usage_add(&wanted, reused, -1);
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
    struct api_range all = { .last = job->instance_count - 1 };
    if (config_quota_class(job->task_config) != QUOTA_PROD_SHARED) return allows_volumes(c, job->task_config, &all, 1);
    struct usage wanted = quota_used(c->s, job->key->role, QUOTA_PROD_SHARED);
    /* The tasks of a run that is in progress keep their resources, whatever the new template says. */
    const struct job *stored = store_job(c->s->store, job->key);
    struct usage running = stored ? stored->used[QUOTA_PROD_SHARED] : (struct usage){ 0 };
    struct usage next = config_usage_of(job->task_config, job->instance_count);
    usage_add(&next, idle_volumes_reused(c->s, job->task_config, &all, 1), -1);
    usage_add(&wanted, usage_max(running, next), 1);
    usage_add(&wanted, usage_max(running, template_usage(c->s, job->key)), -1);
    return suffices(c, job->key->role, wanted);
}

bool quota_allows_step(struct sched *s, const struct job *j, const struct task *present, const struct config *target)
{
    if (!target || target->quota_class != QUOTA_PROD_SHARED) return true;
    struct usage wanted = growth(present ? present->config->api : NULL, target->api);
    if (usage_is_zero(wanted)) return true;
    s->step.bytes += (size_t)j->n_in[API_SCHEDULE_STATUS_KILLING] * BYTES_PER_STOPPING_TASK;

    /* First from what the update has claimed and does not use, then from what the role has left. */
    wanted = usage_above(wanted, usage_above(store_job_quota_usage(j, QUOTA_PROD_SHARED), job_commitment(s, j)));
    if (usage_is_zero(wanted)) return true;
    struct usage left =
        usage_above(quota_amount(store_quota(s->store, j->key.role)), quota_used(s, j->key.role, QUOTA_PROD_SHARED));
    return usage_is_zero(usage_above(wanted, left));
}

bool quota_has_room(const struct sched *s, const struct config *config, int64_t n)
{
    return quota_has_room_beside(s, config, n, (struct usage){ 0 });
}

bool quota_has_room_beside(const struct sched *s, const struct config *config, int64_t n, struct usage taken)
{
    if (config->quota_class != QUOTA_PROD_SHARED) return true;
    struct str role = config->api->job->role;
    struct usage left = usage_above(quota_amount(store_quota(s->store, role)), quota_used(s, role, QUOTA_PROD_SHARED));
    usage_add(&taken, config_usage_of(config->api, n), 1);
    return usage_is_zero(usage_above(taken, left));
}
