/* A volume keeps its instance on one agent for good. So a new one must respect the job's limit constraints and fixed
 * ports together with the volumes of its siblings, also of those that are not running now. */
#include "core/placement/placement_impl.h"
#include "core/record/instances.h"
#include "core/store/config_ports.h"
#include "core/thrift/job_key.h"
#include "core/volumes/volumes.h"

/* Volumes that were left behind by scaling down do not count. */
static bool is_wanted(const struct store *store, const struct job *j, const struct api_persistent_volume *v)
{
    return job_key_eq(v->job, &j->key) && store_instance_volume(store, v->job, v->instance) == v &&
           (store_job_instance(j, v->instance) || (j->record && record_has_instance(j->record, v->instance)));
}

static const struct sibling_volumes *count_siblings(struct sched *s, struct group *g, const struct job *j)
{
    struct sibling_volumes *all = &s->placement->sibling_volumes;
    if (all->config == g->config && all->version == store_volume_version(s->store)) return all;

    sibling_volumes_forget(s);
    all->config = config_ref(g->config);
    all->version = store_volume_version(s->store);
    all->has_limits = config_has_limit_constraint(g->config->api);
    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_ROLE, j->key.role);
    for (; v && all->has_limits; v = store_next_volume(s->store, VOLUMES_OF_ROLE, v)) {
        const struct api_host_attributes *host = is_wanted(s->store, j, v) ? store_host(s->store, v->host) : NULL;
        if (host) aggregate_add(&all->hosts, host, 1);
        s->placement->pending.looks_in_step++;
    }
    return all;
}

bool sibling_volumes_allow(struct sched *s, struct group *g, struct held_offer *o, struct vetoes *ret)
{
    const struct job *j = store_job(s->store, g->config->api->job);
    if (!j) return true;
    const struct sibling_volumes *all = count_siblings(s, g, j);

    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_HOST, o->offer.hostname);
    for (; v && config_fixed_ports(g->config); v = store_next_volume(s->store, VOLUMES_OF_HOST, v)) {
        if (!is_wanted(s->store, j, v) || !str_eq(v->agent_id, o->offer.agent_id)) continue;
        *ret = (struct vetoes){ { { VETO_INSUFFICIENT_RESOURCES, STR("ports"), 1 } }, 1 };
        return false;
    }

    struct filter_offer offer = { &o->bag, offer_host(s, o), o->offer.unavailable_from_ms };
    return !all->has_limits ||
           filter_offer(&offer, g->config->api, &g->request, &all->hosts, &s->config, s->wall_ms, ret);
}

void sibling_volumes_forget(struct sched *s)
{
    struct sibling_volumes *all = &s->placement->sibling_volumes;
    if (!all->config) return;
    config_unref(all->config);
    aggregate_release(&all->hosts);
    *all = (struct sibling_volumes){ 0 };
}
