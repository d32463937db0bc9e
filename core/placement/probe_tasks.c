#include "core/placement/probe_tasks.h"

#include "core/placement/placement_impl.h"

#include <assert.h>

enum { EXAMINED_TASKS = 16, EXAMINED_OFFERS = 200 };

static bool has_room(const struct sched *s, const struct held_offer *o, const struct request *r)
{
    return o && o->is_held && bag_available(&o->bag, RES_RAM_MB, r->revocable, &s->config) >= r->total[RES_RAM_MB];
}

const struct offer *probe_find_offer(struct sched *s, const struct config *probe)
{
    struct request r;
    request_init(&r, probe->api, &s->config);

    /* The job's own agents are the likeliest to have its images, and to start its next tasks. */
    const struct job *j = store_job(s->store, probe->api->job);
    const struct task *t = NULL;
    bool has_agent = false;
    for (int i = 0; j && i < EXAMINED_TASKS && (t = store_job_previous(j, t)); i++) {
        const struct held_offer *o = t->slave_id.p ? offer_of_agent(s, t->slave_id) : NULL;
        if (has_room(s, o, &r)) return &o->offer;
        has_agent |= t->slave_id.p != NULL;
    }
    if (has_agent) return NULL;

    const struct offers *all = &s->placement->offers;
    for (uint32_t i = 0; i < offers_end(all) && i < EXAMINED_OFFERS; i++) {
        struct held_offer *o = offers_at(all, i);
        if (has_room(s, o, &r) && o->rank == OFFER_PLAIN && filter_host(offer_host(s, o), probe->api)) return &o->offer;
    }
    return NULL;
}

void probe_launch(struct sched *s, struct operation *op, const struct task *probe, struct secret_list secrets)
{
    struct request r;
    request_init(&r, probe->config->api, &s->config);
    struct held_offer *o = offer_of_agent(s, probe->slave_id);
    assert(has_room(s, o, &r));

    /* It needs no free CPU, since an agent gives each executor a small share. */
    if (bag_available(&o->bag, RES_CPUS, r.revocable, &s->config) < r.total[RES_CPUS])
        r.task[RES_CPUS] = r.total[RES_CPUS] = 0;

    struct carves taken = { 0 }, of_executor = { 0 };
    bag_take(&o->bag, &r, NULL, 0, &s->config, &o->arena, &taken, &of_executor);

    struct api_operation_task stored = { .id = probe->id, .agent_id = probe->slave_id, .host = probe->slave_host };
    THRIFT_SET(&stored, milli_cpus, r.task[RES_CPUS]);
    THRIFT_SET(&stored, ram_mb, r.task[RES_RAM_MB] / MILLI);
    operation_add_task(s, op, &stored);

    offer_use(s, o,
              &(struct launch_task){ .task = probe,
                                     .tier = r.tier,
                                     .secrets = secret_list_copy(secrets, &o->arena),
                                     .task_resources = taken.v,
                                     .n_task_resources = taken.n });
    offer_launch(s, o);
}
