#include "core/placement/probe_tasks.h"

#include "core/placement/fit/wakeups.h"
#include "core/placement/placement_impl.h"

#include <assert.h>

enum { EXAMINED_TASKS = 16, EXAMINED_OFFERS = 200 };

/* A task must have some resource, but the probe needs none: an agent gives each executor a small share. So it takes a
 * trifle of one kind, which no successor will miss. Returns false if the offer has nothing to give. */
static bool choose_resources(const struct sched *s, const struct held_offer *o, struct request *r)
{
    static const struct {
        int kind;
        milli amount;
    } trifles[] = { { RES_DISK_MB, MILLI }, { RES_CPUS, 10 }, { RES_RAM_MB, 32 * MILLI } };
    memset(r->task, 0, sizeof(r->task));
    for (size_t i = 0; o && o->is_held && i < sizeof(trifles) / sizeof(*trifles); i++) {
        if (bag_available(&o->bag, trifles[i].kind, r->revocable, &s->config) < trifles[i].amount) continue;
        r->task[trifles[i].kind] = trifles[i].amount;
        return true;
    }
    return false;
}

static const struct offer *find_offer_of(struct sched *s, struct str agent_id, struct request *r, bool *is_coming)
{
    const struct held_offer *o = offers_find_agent(s, agent_id);
    if (choose_resources(s, o, r)) return &o->offer;
    *is_coming |= (o && !o->is_held) || wakeups_awaits_offer(s, agent_id);
    return NULL;
}

const struct offer *probe_find_offer(struct sched *s, const struct config *probe, struct str agent_id,
                                     bool *ret_is_coming)
{
    struct request r = request_of(probe->api, &s->config);
    *ret_is_coming = !fit_offers_are_in(s);
    if (agent_id.p) return find_offer_of(s, agent_id, &r, ret_is_coming);

    /* The job's own agents are the likeliest to have its images, and to start its next tasks. */
    const struct job *j = store_job(s->store, probe->api->job);
    const struct task *t = NULL;
    bool has_agent = false;
    for (int i = 0; j && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        const struct api_host_attributes *host = t->slave_id.p ? store_host(s->store, t->slave_host) : NULL;
        if (!host || !filter_host(host, probe->api)) continue;
        const struct offer *o = find_offer_of(s, t->slave_id, &r, ret_is_coming);
        if (o) return o;
        has_agent = true;
    }
    if (has_agent && *ret_is_coming) return NULL;
    *ret_is_coming = !has_agent;

    /* As for the job's tasks, postponed offers come last, but count. */
    const struct offers *all = &s->placement->offers;
    for (uint32_t i = 0; i < offers_end(all) && i < EXAMINED_OFFERS; i++) {
        struct held_offer *o = offers_at(all, i);
        if (choose_resources(s, o, &r) && filter_host(offer_host(s, o), probe->api)) return &o->offer;
    }
    return NULL;
}

void probe_launch(struct sched *s, struct operation *op, struct launch_task probe)
{
    const struct task *t = probe.task;
    struct request r = request_of(t->config->api, &s->config);
    struct held_offer *o = offer_of_agent(s, t->slave_id);
    bool fits = choose_resources(s, o, &r);
    assert(fits);

    struct carves taken = { 0 }, of_executor = { 0 };
    bag_take(&o->bag, &r, NULL, 0, &s->config, &o->arena, &taken, &of_executor);

    struct api_operation_task stored = { .id = t->id, .agent_id = t->slave_id, .host = t->slave_host };
    THRIFT_SET(&stored, milli_cpus, r.task[RES_CPUS]);
    THRIFT_SET(&stored, ram_mb, r.task[RES_RAM_MB] / MILLI);
    THRIFT_SET(&stored, disk_mb, r.task[RES_DISK_MB] / MILLI);
    operation_add_task(s, op, &stored);

    probe.tier = r.tier;
    probe.image =
        (struct launch_image){ arena_str(&o->arena, probe.image.reference), arena_str(&o->arena, probe.image.id) };
    probe.secrets = secret_list_copy(probe.secrets, &o->arena);
    probe.task_resources = taken.v;
    probe.n_task_resources = taken.n;
    offer_use(s, o, &probe);
    offer_launch(s, o);
}
