#include "core/placement/explain/blockers.h"

#include "core/base/limits.h"
#include "core/placement/black_holes.h"
#include "core/placement/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* One search stops when it has examined this many tasks on hosts, counting a run of the filter as FILTER_LOOKS. */
enum { SEARCH_LOOKS = 1000, FILTER_LOOKS = 20 };

struct search {
    const struct api_task_config *config; /* of the pending task */
    const struct config *stored;
    struct request request;
    struct aggregate staying; /* the job's other tasks, for limit constraints */
    blocker_fn will_stop;
    void *arg;
    uint32_t looks;
};

bool blockers_hold_back(const struct sched *s, const struct task *pending)
{
    const struct pending_task *p = pending_find(s, pending->id);
    if (!p || p->booking) return false;
    const struct group *g = p->group;
    return g->state != GROUP_DELAYED && !g->secrets.error.p && !(g->reservation && !g->reservation->instance.p);
}

static bool is_stopping_sibling(const struct task *t, void *search)
{
    const struct search *x = search;
    return job_key_eq(task_job(t), x->config->job) && t->slave_host.p && x->will_stop(t, x->arg);
}

/* Whether the pending task passes the filter on the agent of `on`, with the resources of the tasks that will stop. */
static bool would_fit_instead(struct sched *s, struct search *x, const struct task *on)
{
    const struct api_host_attributes *host = store_host(s->store, on->slave_host);
    x->looks += FILTER_LOOKS * filter_cost(x->config);
    if (!host || agent_trust(s, on->slave_id) == AGENT_RESTS) return false;

    const struct held_offer *offer = offers_find_agent(s, on->slave_id);
    if (fixed_port_obstacle(s, x->stored, offer, on->slave_host, on->slave_id, is_stopping_sibling, x, &x->looks).port)
        return false;

    milli available[RES_KINDS];
    outlook_free(offer, &x->request, available);
    struct task_list tasks = store_host_current_tasks(s->store, on->slave_host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    x->looks += tasks.n;
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        if (!job_key_eq(task_job(t), x->config->job) || !str_eq(t->slave_id, on->slave_id) || !x->will_stop(t, x->arg))
            continue;
        struct request used;
        request_init(&used, t->config->api, &s->config);
        for (int k = 0; k < RES_KINDS; k++) available[k] += victim_frees(s, &used, k, x->request.revocable);
    }

    /* An empty offer passes if nothing is missing. */
    static const struct bag nothing = { 0 };
    struct filter_offer empty = { &nothing, host, offer ? offer->offer.unavailable_from_ms : -1 };
    struct request missing = x->request;
    for (int k = 0; k < RES_KINDS; k++)
        missing.total[k] = missing.total[k] > available[k] ? missing.total[k] - available[k] : 0;
    struct vetoes vetoes;
    return filter_offer(&empty, x->config, &missing, &x->staying, &s->config, s->wall_ms, &vetoes);
}

const struct task *blockers_find(struct sched *s, const struct task *pending, blocker_fn will_stop, void *arg)
{
    assert(pending->status == API_SCHEDULE_STATUS_PENDING);
    struct search x = { .config = pending->config->api, .stored = pending->config, .will_stop = will_stop, .arg = arg };
    request_init(&x.request, x.config, &s->config);

    bool has_limits = config_has_limit_constraint(x.config);
    struct task_list all = store_job_current_tasks(s->store, x.config->job, &s->step.scratch), stopping = { all.v, 0 };
    for (uint32_t i = 0; i < all.n; i++) {
        const struct task *t = all.v[i];
        if (!t->slave_host.p) continue;
        const struct api_host_attributes *host = has_limits ? store_host(s->store, t->slave_host) : NULL;
        if (will_stop(t, arg))
            stopping.v[stopping.n++] = t;
        else if (host)
            aggregate_add(&x.staying, host, 1);
    }

    const struct task *found = NULL;
    uint64_t first = stopping.n ? rng_below(&s->rng, stopping.n) : 0;
    for (uint32_t i = 0; i < stopping.n && !found && x.looks < SEARCH_LOOKS; i++) {
        const struct task *t = stopping.v[(first + i) % stopping.n];
        if (would_fit_instead(s, &x, t)) found = t;
    }
    s->step.sla_looks += all.n + x.looks;
    aggregate_release(&x.staying);
    return found;
}

bool blockers_reserve(struct sched *s, const struct task *pending, const struct task *blocker)
{
    struct group *g = pending_find(s, pending->id)->group;
    if (g->reservation || !preemption_may_use(s, blocker->slave_id)) return false;
    reserve_for_group(s, g, blocker->slave_id, blocker->slave_host);
    return true;
}
