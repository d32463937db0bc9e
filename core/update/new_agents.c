#include "core/update/request.h"

#include "core/base/limits.h"
#include "core/base/order.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/filter.h"
#include "core/quota/quota.h"
#include "core/record/record.h"

struct search {
    const struct sched *s;
    const struct job *job;
    const struct api_task_config *before, *after;
    struct new_agents found;
    int64_t most;
    int32_t next_number;
    struct arena *a;
};

/* Lowers *n to the number of tasks that fit into `left`. */
static void limit_by(int64_t *n, int64_t left, int64_t each)
{
    if (each > 0 && left / each < *n) *n = left / each;
}

static int64_t most_additions(const struct sched *s, const struct job *j, const struct config *config,
                              const struct diff *d)
{
    int64_t size = s->config.max_tasks_per_job;
    if (config->quota_class == QUOTA_PROD_SHARED) {
        struct usage left = quota_amount(store_quota(s->store, j->key.role));
        usage_add(&left, quota_used(s, j->key.role, QUOTA_PROD_SHARED), -1);
        usage_add(&left, j->used[QUOTA_PROD_SHARED], 1);
        limit_by(&size, left.cpus, config->usage.cpus);
        limit_by(&size, left.ram_mb, config->usage.ram_mb);
        limit_by(&size, left.disk_mb, config->usage.disk_mb);
    }

    /* A job that would be left with nothing asks for one instance, so that the quota rejects the update. */
    int64_t staying = (int64_t)d->changed.n + d->unchanged.n + d->n_left_pending;
    if (!staying && size < 1) return 1;
    return size - staying < LIMIT_STEP_CHANGED_TASKS ? size - staying : LIMIT_STEP_CHANGED_TASKS;
}

static bool examine_host(const struct api_host_attributes *host, void *arg)
{
    struct search *x = arg;
    const struct task *t = roster_task_on(x->job, host);
    if (t && task_is_instance(x->s, t)) return true;

    /* An agent that was eligible before lacks its instance for another reason, such as the quota. */
    if (filter_host(host, x->before) || !roster_wants(x->s, x->after, host)) return true;

    x->found.hosts[x->found.n] = arena_str(x->a, host->host);
    x->found.numbers[x->found.n++] = host_number(host) >= 0 ? host_number(host) : x->next_number++;
    return x->found.n < x->most;
}

struct new_agents new_agents_find(const struct sched *s, const struct config *config, const struct diff *d,
                                  struct arena *a)
{
    const struct job *j = store_job(s->store, config->api->job);
    if (!config->is_per_agent || !j || !job_follows_agents(j)) return (struct new_agents){ 0 };

    struct search x = { .s = s,
                        .job = j,
                        .before = record_job(s, j->record).task_config,
                        .after = config->api,
                        .most = most_additions(s, j, config, d),
                        .next_number = store_next_agent_number(s->store),
                        .a = a };
    if (!x.before || x.most < 1) return x.found;

    x.found.hosts = ARENA_ARRAY(a, struct str, (size_t)x.most);
    x.found.numbers = ARENA_ARRAY(a, int32_t, (size_t)x.most);
    store_each_host(s->store, examine_host, &x);
    qsort(x.found.numbers, x.found.n, sizeof(*x.found.numbers), compare_i32);
    return x.found;
}

void new_agents_number(struct sched *s, const struct new_agents *agents)
{
    for (uint32_t i = 0; i < agents->n; i++) (void)roster_number(s, store_host(s->store, agents->hosts[i]));
}
