/* The pending instances of jobs with one per agent (roster.h).
 *
 * Each has a group of its own. It looks at its agent alone and is woken through its claim by that agent's offers alone,
 * so 10,000 of them cost no more per offer than one. */
#include "core/placement/assignment.h"
#include "core/thrift/task_data.h"

bool config_is_pinned(const struct config *config)
{
    return config->is_per_agent || task_data_mb(config->api);
}

/* A task whose number no host has is pinned to a name that no host has, until core/per_agent removes it. */
void pinned_init(struct sched *s, struct group *g, const struct task *t)
{
    const struct api_host_attributes *host = store_numbered_host(s->store, t->instance_id);
    g->pinned_host = host ? arena_str(&g->arena, host->host) : STR("");
    g->counts_hosts = false;
}

/* An agent without an offer has nothing free, so the vetoes name all that the task needs. */
static void record_shortage(struct sched *s, struct group *g, const struct api_host_attributes *host,
                            const struct held_offer *o)
{
    milli available[RES_KINDS];
    struct bag_entry entries[RES_KINDS];
    outlook_free(o, &g->request, available);
    struct bag bag = bag_of_amounts(available, g->request.revocable, entries);
    struct filter_offer f = { &bag, host, o ? o->offer.unavailable_from_ms : -1 };
    (void)filter_offer(&f, g->config->api, &g->request, group_aggregate(s, g), &s->config, s->wall_ms,
                       &g->nearest.vetoes);
}

struct choice pinned_choose(struct assignment *as)
{
    enum { EVALUATION_LOOKS = 10 }; /* with what surrounds it, in runs of the filter */
    struct sched *s = as->s;
    struct group *g = as->group;
    as->looks += EVALUATION_LOOKS;
    g->nearest = (struct nearest_fit){ .since_ms = s->mono_ms };
    const struct api_host_attributes *host = store_host(s->store, g->pinned_host);
    if (!host) return (struct choice){ 0 };

    struct held_offer *o = offers_find_agent(s, host->slave_id);
    bool is_reserved_for_it = o && o->rank == OFFER_RESERVED && g->reservation;
    bool is_open = o && o->rank != OFFER_RESTING && !is_reserved_for_it && reservation_admits(s, host->slave_id, g);
    enum fit fit = is_open || is_reserved_for_it ? assignment_fit(as, o) : FITS_NOT;
    if (fit == FITS_NOW || (fit == FITS_SOON && is_open)) return (struct choice){ o, fit };
    if (fit == FITS_SOON) offer_exchange(s, o);

    /* A held offer knows more than the outlook, such as which ports are free. */
    if (!o || !o->is_held || group_fits_offer(s, g, o, &g->nearest.vetoes)) record_shortage(s, g, host, o);
    return (struct choice){ 0 };
}
