#include "core/placement/explain/stranded.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/volumes/volumes.h"

enum { MAX_NAMED = 5 };

static int compare_instance(const void *instance, const void *task)
{
    int32_t x = *(const int32_t *)instance, y = (*(const struct task *const *)task)->instance_id;
    return (x > y) - (x < y);
}

/* What the instances that have been planned on a host need beyond their present tasks. */
struct growth {
    struct map_link by_host; /* first member */
    struct api_agent_claim claim;
};

static struct api_agent_claim *growth_on(struct sched *s, struct map *all, struct str host)
{
    struct growth *g = (struct growth *)map_find(all, host);
    if (!g) {
        g = ARENA_NEW(&s->step.scratch, struct growth);
        map_add(all, &g->by_host, host);
    }
    return &g->claim;
}

/* The next run of a cron job on the agent may be larger than its present one. Large jobs get a sample. */
static void warn_of_cron_run(struct command *c, const struct fit_question *q, const struct fit_answer *a)
{
    struct sched *s = c->s;
    if (a->fits_in_place || q->instance >= MAX_NAMED) return;

    struct task_list tasks =
        store_host_current_tasks(s->store, a->agent.host->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct job *j = store_job_of(tasks.v[i]);
        if (!j->cron) continue;

        struct request now, next;
        request_init(&now, tasks.v[i]->config->api, &s->config);
        request_init(&next, j->cron->task_config, &s->config);
        for (int k = 0; k < RES_KINDS; k++) {
            milli more = next.total[k] - now.total[k];
            if (!q->request->total[k] || more > a->spare[k] || more <= a->spare[k] - q->request->total[k]) continue;
            WARN(c, "the next run of %.*s is larger, and may take the room of instance %d", STR_ARG(j->text),
                 q->instance);
            return;
        }
    }
}

/* Appends why a task with this config cannot start at the volume, after the instance's present task has stopped. If it
 * can, adds to the host's growth. */
static void add_obstacle(struct command *c, const struct config *config, const struct api_persistent_volume *v,
                         const struct aggregate *siblings, struct api_agent_claim *growth, struct buf *out)
{
    struct sched *s = c->s;
    struct fit_question q = claim_question(s, growth, config, v->instance);
    struct fit_agent home = { 0 };
    struct fit_answer a;
    q.may_preempt = false;
    q.siblings = siblings;
    (void)fit_home(s, config, v->instance, &home);
    if (fit_on_agent(s, &q, home, &a) == FIT_YES) {
        warn_of_cron_run(c, &q, &a);
        claim_add(s, growth, config, q.request, 1, &s->step.scratch);
        if (q.present && q.present->slave_id.p) claim_add(s, growth, q.present->config, NULL, -1, &s->step.scratch);
        return;
    }

    fit_write_obstacle(s, &a, out);
    if (home.host && !filter_host(home.host, config->api))
        buf_adds(out, "; once this is deployed, 'aurora volume move' takes the instance to a host that suits");
}

struct pinned_starts stranded_check(struct command *c, const struct config *config, int32_t instance_count,
                                    struct task_list unchanged)
{
    struct sched *s = c->s;
    const struct api_job_key *job = config->api->job;
    struct pinned_starts starts = { 0 };
    struct aggregate siblings = { 0 };
    struct map growths = { 0 };
    struct buf why = { 0 };
    uint32_t n_left_behind = 0;
    if (!task_data_mb(config->api)) instance_count = 0;

    for (const struct api_persistent_volume *v = store_first_job_volume(s->store, job); v;
         v = store_next_volume(s->store, VOLUMES_OF_JOB, v)) {
        if (store_instance_volume(s->store, job, v->instance) != v) continue;
        if (v->instance >= instance_count) {
            n_left_behind += volume_is_wanted(s->store, v);
            continue;
        }

        const struct task *const *stays =
            unchanged.n ? bsearch(&v->instance, unchanged.v, unchanged.n, sizeof(struct task *), compare_instance)
                        : NULL;
        if (!stays || !(*stays)->slave_host.p) {
            buf_reset(&why);
            add_obstacle(c, config, v, &siblings, growth_on(s, &growths, v->host), &why);
            starts.needed++;
            starts.placeable += !why.len;
            if (why.len && starts.needed - starts.placeable <= MAX_NAMED)
                WARN(c, "instance %d cannot start now on %.*s, where its volume is: %s", v->instance, STR_ARG(v->host),
                     buf_cstr(&why));
        }
        const struct api_host_attributes *host = store_host(s->store, v->host);
        if (host && config_has_limit_constraint(config->api)) aggregate_add(&siblings, host, 1);
    }

    if (starts.needed - starts.placeable > MAX_NAMED)
        WARN(c, "%d instances in all cannot start now where their volumes are", starts.needed - starts.placeable);
    if (n_left_behind)
        WARN(c, "%s will be unused, and kept until 'aurora volume delete'", command_count(c, n_left_behind, "volume"));
    map_clear(&growths);
    aggregate_release(&siblings);
    buf_release(&why);
    return starts;
}
