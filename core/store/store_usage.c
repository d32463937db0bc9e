/* What jobs use of the quota of their role. */
#include "core/base/order.h"
#include "core/store/store_impl.h"
#include "core/thrift/task_data.h"

#include <math.h>

/* ---------------- amounts ---------------- */

/* More than any cluster has. The sums of 2^63 / 10^12 tasks cannot overflow, whatever users ask for. */
#define USAGE_MAX INT64_C(1000000000000)

static int64_t bounded(double amount)
{
    if (!(amount > 0)) return 0;
    return amount < (double)USAGE_MAX ? llround(amount) : USAGE_MAX;
}

struct usage config_usage(const struct api_task_config *c)
{
    double cpus = 0, ram_mb = 0, disk_mb = task_data_mb(c);
    for (uint32_t i = 0; c && i < c->n_resources; i++) {
        const struct api_resource *r = &c->resources[i];
        if (r->has_num_cpus) cpus += r->num_cpus;
        if (r->has_ram_mb) ram_mb += (double)r->ram_mb;
        if (r->has_disk_mb) disk_mb += (double)r->disk_mb;
    }
    return (struct usage){ bounded(cpus * 1000), bounded(ram_mb), bounded(disk_mb) };
}

struct usage config_usage_of(const struct api_task_config *c, int64_t n)
{
    struct usage one = config_usage(c);
    double times = n > 0 ? (double)n : 0;
    return (struct usage){ bounded((double)one.cpus * times), bounded((double)one.ram_mb * times),
                           bounded((double)one.disk_mb * times) };
}

bool config_is_dedicated(const struct api_task_config *c)
{
    for (uint32_t i = 0; c && i < c->n_constraints; i++) {
        const struct api_task_constraint *rule = c->constraints[i].constraint;
        bool negated = rule && rule->value && rule->value->negated;
        if (!negated && str_eq(c->constraints[i].name, STR("dedicated"))) return true;
    }
    return false;
}

enum quota_class config_quota_class(const struct api_task_config *c)
{
    bool dedicated = config_is_dedicated(c);
    if (c && c->production) return dedicated ? QUOTA_PROD_DEDICATED : QUOTA_PROD_SHARED;
    return dedicated ? QUOTA_NON_PROD_DEDICATED : QUOTA_NON_PROD_SHARED;
}

void usage_add(struct usage *sum, struct usage u, int sign)
{
    sum->cpus += sign * u.cpus;
    sum->ram_mb += sign * u.ram_mb;
    sum->disk_mb += sign * u.disk_mb;
}

struct usage usage_max(struct usage a, struct usage b)
{
    return (struct usage){ max_i64(a.cpus, b.cpus), max_i64(a.ram_mb, b.ram_mb), max_i64(a.disk_mb, b.disk_mb) };
}

/* ---------------- the claim of an update ---------------- */

static void add_state(struct usage sums[QUOTA_CLASSES], const struct api_instance_task_config *state)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < state->n_instances; i++)
        n += (int64_t)state->instances[i].last - state->instances[i].first + 1;
    usage_add(&sums[config_quota_class(state->task)], config_usage_of(state->task, n), 1);
}

static int by_first(const void *a, const void *b)
{
    const struct api_range *x = a, *y = b;
    return (x->first > y->first) - (x->first < y->first);
}

/* Sorts n ranges and joins those that touch each other. Returns how many are left. */
static uint32_t join_ranges(struct api_range *v, uint32_t n)
{
    uint32_t kept = 0;
    if (n) qsort(v, n, sizeof(*v), by_first);
    for (uint32_t i = 0; i < n; i++) {
        if (kept && (int64_t)v[kept - 1].last + 1 >= v[i].first) {
            if (v[i].last > v[kept - 1].last) v[kept - 1].last = v[i].last;
        } else {
            v[kept++] = v[i];
        }
    }
    return kept;
}

struct update_claim update_claim(const struct api_job_update_instructions *in, struct arena *a)
{
    struct update_claim c = { 0 };
    struct usage desired[QUOTA_CLASSES] = { 0 };
    uint32_t n = in->desired_state ? in->desired_state->n_instances : 0, at = 0;
    for (uint32_t i = 0; i < in->n_initial_state; i++) n += in->initial_state[i].n_instances;
    struct api_range *ranges = ARENA_ARRAY(a, struct api_range, n);
    for (uint32_t i = 0; i <= in->n_initial_state; i++) {
        const struct api_instance_task_config *state =
            i < in->n_initial_state ? &in->initial_state[i] : in->desired_state;
        if (!state) continue;
        add_state(state == in->desired_state ? desired : c.most, state);
        memcpy(ranges + at, state->instances, state->n_instances * sizeof(*ranges));
        at += state->n_instances;
    }
    for (int i = 0; i < QUOTA_CLASSES; i++) c.most[i] = usage_max(c.most[i], desired[i]);
    c.instances = ranges;
    c.n_instances = join_ranges(ranges, n);
    return c;
}

static bool claims(const struct update_claim *c, int32_t instance)
{
    uint32_t from = 0, to = c->n_instances;
    while (from < to) {
        uint32_t mid = from + (to - from) / 2;
        if (c->instances[mid].last < instance)
            from = mid + 1;
        else
            to = mid;
    }
    return from < c->n_instances && c->instances[from].first <= instance;
}

static void sum_claimed(const struct job_entry *j, const struct update_claim *c, struct usage sums[QUOTA_CLASSES])
{
    for (const struct slot *slot = j->current.head; slot; slot = slot->link[BY_JOB].next)
        if (claims(c, slot->task->instance_id))
            usage_add(&sums[slot->task->config->quota_class], slot->task->config->usage, 1);
}

/* ---------------- jobs and roles ---------------- */

/* What the job uses of the role's quota. */
static struct usage quota_usage(const struct job_entry *j, const struct update_claim *claim,
                                const struct usage claimed[QUOTA_CLASSES], enum quota_class class)
{
    const struct api_job_configuration *cron = j->pub.cron;
    struct usage sum = j->pub.used[class];
    if (cron && config_quota_class(cron->task_config) == class)
        sum = usage_max(sum, config_usage_of(cron->task_config, cron->instance_count));
    if (!claim) return sum;
    if (!cron) usage_add(&sum, claimed[class], -1);
    usage_add(&sum, usage_max(claim->most[class], claimed[class]), 1);
    return sum;
}

static void count_in_role(struct job_entry *j, int sign)
{
    for (int i = 0; i < QUOTA_CLASSES; i++)
        usage_add(&j->role->pub.used[i], quota_usage(j, j->claim, j->claimed, (enum quota_class)i), sign);
}

void job_leave_quota(struct job_entry *j)
{
    if (!j->out_of_quota++) count_in_role(j, -1);
}

void job_enter_quota(struct job_entry *j)
{
    if (!--j->out_of_quota) count_in_role(j, 1);
}

void job_set_update(struct job_entry *j, const struct update_entry *active)
{
    const struct update_claim *claim = active ? &active->claim : NULL;
    j->pub.active_update = active ? &active->pub : NULL;
    if (claim == j->claim) return;
    job_leave_quota(j);
    j->claim = claim;
    memset(j->claimed, 0, sizeof(j->claimed));
    if (claim) sum_claimed(j, claim, j->claimed);
    job_enter_quota(j);
    store_recount_job_volumes(j->role->store, &j->pub.key);
}

void job_count_usage(struct job_entry *j, const struct task *t, int sign)
{
    enum quota_class class = t->config->quota_class;
    bool plain = !j->pub.cron && !j->claim && !j->out_of_quota;
    if (!plain) job_leave_quota(j);
    usage_add(&j->pub.used[class], t->config->usage, sign);
    usage_add(&j->role->pub.active[class], t->config->usage, sign);
    if (j->claim && claims(j->claim, t->instance_id)) usage_add(&j->claimed[class], t->config->usage, sign);
    if (plain)
        usage_add(&j->role->pub.used[class], t->config->usage, sign);
    else
        job_enter_quota(j);
}

struct usage store_usage_with(const struct store *s, const struct api_job_update *update, enum quota_class class)
{
    struct arena a = { 0 };
    struct update_claim claim = update_claim(update->instructions, &a);
    const struct role_entry *r = store_role_entry(s, update->summary->key->job->role);
    const struct job_entry *j = store_job_entry(s, update->summary->key->job);
    struct usage sum = r ? r->pub.used[class] : (struct usage){ 0 };
    if (j) {
        struct usage claimed[QUOTA_CLASSES] = { 0 };
        sum_claimed(j, &claim, claimed);
        usage_add(&sum, quota_usage(j, j->claim, j->claimed, class), -1);
        usage_add(&sum, quota_usage(j, &claim, claimed, class), 1);
    } else {
        usage_add(&sum, claim.most[class], 1);
    }
    arena_release(&a);
    return sum;
}

struct usage store_job_quota_usage(const struct job *job, enum quota_class class)
{
    const struct job_entry *j = container_of(job, struct job_entry, pub);
    return quota_usage(j, j->claim, j->claimed, class);
}
