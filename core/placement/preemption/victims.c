/* Which tasks on an agent have to go so that a pending one fits. As in Aurora, a task may take the place of
 *   - tasks of a preemptible tier, if its own tier is not preemptible,
 *   - tasks of its role with a lower priority, if both tiers are preemptible or both are not.
 * The cheapest ones go (cost.h), and none that is not needed. A task that has been preempted already costs nothing, so
 * a new leader does not preempt a second time. Other tasks that are being killed do not count, nor do those on an agent
 * that Mesos cannot reach: preempting them makes no room. */
#include "core/base/limits.h"
#include "core/placement/black_holes.h"
#include "core/placement/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/brake.h"

#include <assert.h>

/* ---------------- what there is ---------------- */

/* What Mesos gets back when the task ends: the overhead of the executor only for kinds that the task asks for, see
 * bag_take(). */
static milli frees(const struct request *r, int kind)
{
    return r->task[kind] ? r->total[kind] : 0;
}

/* Revocable resources are not offered to tasks that need others, nor the other way round. */
milli victim_frees(const struct sched *s, const struct request *victim, int kind, bool revocable)
{
    bool differs = resource_is_revocable((enum resource_kind)kind, &s->config) && victim->revocable != revocable;
    return differs ? 0 : frees(victim, kind);
}

struct preemption_cost victim_cost(const struct task *t, const struct request *r)
{
    if (t->status == API_SCHEDULE_STATUS_PREEMPTING) return (struct preemption_cost){ 0 };
    int64_t tier = r->preemptible ? 1 : 2;
    return (struct preemption_cost){ { [COST_PRODUCTION] = !r->preemptible,
                                       [COST_PINNED] = config_is_pinned(t->config),
                                       [COST_RANK] = (tier << 32) + t->config->api->priority,
                                       [COST_TASKS] = 1,
                                       [COST_CPUS] = r->total[RES_CPUS],
                                       [COST_RAM] = r->total[RES_RAM_MB] } };
}

static bool goes_before(const struct sched *s, const struct victim *a, const struct victim *b)
{
    for (int i = 0; i <= COST_RANK; i++)
        if (a->cost.v[i] != b->cost.v[i]) return a->cost.v[i] < b->cost.v[i];
    for (int k = 0; k < RES_KINDS; k++) {
        milli x = victim_frees(s, &a->request, k, false), y = victim_frees(s, &b->request, k, false);
        if (x != y) return x > y;
    }
    return false;
}

/* The insertion keeps the order of equal ones. */
static void insert(const struct sched *s, struct victims *all, const struct victim *v)
{
    uint32_t i = all->n++;
    for (; i && goes_before(s, v, &all->v[i - 1]); i--) all->v[i] = all->v[i - 1];
    all->v[i] = *v;
}

static bool can_be_preempted(const struct sched *s, const struct task *t)
{
    return status_in(t->status, PREEMPTIBLE_STATES) && !brake_doubts(s, t->id);
}

void victims_list(struct sched *s, const struct api_host_attributes *host, struct str agent_id, struct task_list tasks,
                  struct victims *ret)
{
    struct arena *a = &s->step.scratch;
    *ret = (struct victims){ .agent_id = agent_id,
                             .host = host,
                             .offer = offers_find_agent(s, agent_id),
                             .v = ARENA_ARRAY(a, struct victim, tasks.n),
                             .chosen = ARENA_ARRAY(a, const struct victim *, tasks.n) };
    if (ret->offer && ret->offer->n_launches) return; /* what the step in progress launches cannot be killed yet */
    for (uint32_t i = 0; i < tasks.n; i++) {
        struct victim v = { .task = tasks.v[i] };
        if (!str_eq(v.task->slave_id, agent_id) || !can_be_preempted(s, v.task)) continue;
        request_init(&v.request, v.task->config->api, &s->config);
        v.cost = victim_cost(v.task, &v.request);
        insert(s, ret, &v);
    }
}

/* ---------------- who goes ---------------- */

bool is_more_important(const struct api_task_config *config, const struct request *r,
                       const struct api_task_config *other, const struct request *other_request)
{
    if (r->preemptible != other_request->preemptible) return other_request->preemptible;
    return config->priority > other->priority && str_eq(config->job->role, other->job->role);
}

bool victim_may_go(const struct victim *v, const struct api_task_config *config, const struct request *r)
{
    return is_more_important(config, r, v->task->config->api, &v->request);
}

struct balance {
    milli missing[RES_KINDS]; /* not above 0: there is enough */
    int64_t fixed_ports;
};

static bool suffices(const struct balance *b)
{
    for (int k = 0; k < RES_KINDS; k++)
        if (b->missing[k] > 0) return false;
    return b->fixed_ports <= 0;
}

static struct balance without_victims(const struct victims *all, const struct request *r)
{
    struct balance b = { .fixed_ports = all->lacking_ports };
    for (int k = 0; k < RES_KINDS; k++) {
        b.missing[k] = r->total[k];
        if (r->total[k]) b.missing[k] += all->claimed[k];
        if (all->offer) b.missing[k] -= all->offer->traits.free[r->revocable][k];
    }
    return b;
}

/* Adds what the victim frees, or takes it away again (sign -1). */
static struct balance with(const struct sched *s, struct balance b, const struct victim *v, const struct request *r,
                           int sign)
{
    for (int k = 0; k < RES_KINDS; k++) b.missing[k] -= sign * victim_frees(s, &v->request, k, r->revocable);
    b.fixed_ports -= sign * (int64_t)v->fixed_ports;
    return b;
}

/* A port that is not in the offer must come from a victim. Otherwise the agent may not have it at all, and the victims
 * would go in vain. */
static void count_fixed_ports(struct victims *all, const struct config *config)
{
    all->lacking_ports = 0;
    for (uint32_t i = 0; i < all->n; i++) all->v[i].fixed_ports = 0;
    if (!config_fixed_ports(config)) return;

    bool lacks[LIMIT_TASK_PORT_DETAILS] = { false };
    for (uint32_t i = 0; i < config->ports->n_fixed; i++) {
        lacks[i] = !offer_has_port(all->offer, config->ports->fixed[i].number);
        all->lacking_ports += lacks[i];
    }
    for (struct victim *v = all->v; v < all->v + all->n; v++)
        for (uint32_t k = 0; k < v->task->n_ports; k++) {
            int32_t at = config_fixed_port_index(config, v->task->ports[k].port);
            if (at < 0 || !lacks[at]) continue;
            lacks[at] = false;
            v->fixed_ports++;
        }
}

/* The balance after the first n of the chosen victims have gone. */
static struct balance with_chosen(const struct sched *s, const struct victims *all, const struct request *r, uint32_t n)
{
    struct balance b = without_victims(all, r);
    for (uint32_t i = 0; i < n; i++) b = with(s, b, all->chosen[i], r, 1);
    return b;
}

/* Victims that are not needed after all stay, the most important first. */
static void spare(const struct sched *s, struct victims *all, const struct request *r)
{
    struct balance b = with_chosen(s, all, r, all->n_chosen);
    for (uint32_t i = all->n_chosen; i--;) {
        struct balance less = with(s, b, all->chosen[i], r, -1);
        if (!suffices(&less)) continue;
        b = less;
        all->n_chosen--;
        memmove(&all->chosen[i], &all->chosen[i + 1], (all->n_chosen - i) * sizeof(struct victim *));
    }
}

/* Taking the largest first keeps the victims few, but may overshoot. Replaces the chosen ones from `from` on by the
 * cheapest single task that is enough in their place. */
static void exchange_tail(const struct sched *s, struct victims *all, const struct group *g, uint32_t from)
{
    struct balance b = with_chosen(s, all, &g->request, from);
    struct preemption_cost cost = { 0 };
    for (uint32_t i = from; i < all->n_chosen; i++) cost_add(&cost, &all->chosen[i]->cost, 1);

    for (const struct victim *v = from ? all->chosen[from - 1] + 1 : all->v; v < all->v + all->n; v++) {
        if (cost_cmp(&v->cost, &cost) >= 0 || !victim_may_go(v, g->config->api, &g->request)) continue;
        struct balance instead = with(s, b, v, &g->request, 1);
        if (!suffices(&instead)) continue;
        cost = v->cost;
        all->chosen[from] = v;
        all->n_chosen = from + 1;
    }
}

bool victims_host_suits(struct sched *s, const struct api_host_attributes *host, const struct held_offer *offer,
                        struct group *g)
{
    struct bag_entry entries[RES_KINDS];
    struct bag enough = bag_of_amounts(g->request.total, g->request.revocable, entries);
    struct filter_offer f = { &enough, host, offer ? offer->offer.unavailable_from_ms : -1 };
    struct vetoes v;
    return filter_offer(&f, g->config->api, &g->request, group_aggregate(s, g), &s->config, s->wall_ms, &v);
}

bool victims_choose(struct sched *s, struct victims *all, struct group *g)
{
    struct contender who = { g->config, &g->request, g->claim, .overrides = true };
    struct claimed claimed = claims_beyond_bookings(s, &who, all->host->host, all->agent_id, all->offer);
    memcpy(all->claimed, claimed.amount, sizeof(all->claimed));
    count_fixed_ports(all, g->config);
    struct balance b = without_victims(all, &g->request);
    all->n_chosen = 0;
    if (suffices(&b) || claimed.port || fixed_port_booked(g->config, all->offer)) return false;
    if (!g->data.is_pinned && !data_volume_capacity(all->offer, g->data.size)) return false;
    for (uint32_t i = 0; i < all->n && !suffices(&b); i++) {
        if (!victim_may_go(&all->v[i], g->config->api, &g->request)) continue;
        b = with(s, b, &all->v[i], &g->request, 1);
        all->chosen[all->n_chosen++] = &all->v[i];
    }
    if (!suffices(&b) || !victims_host_suits(s, all->host, all->offer, g)) return false;

    spare(s, all, &g->request);
    exchange_tail(s, all, g, all->n_chosen - 1);
    if (all->n_chosen > 1) exchange_tail(s, all, g, 0);
    spare(s, all, &g->request);

    all->cost = (struct preemption_cost){ 0 };
    for (uint32_t i = 0; i < all->n_chosen; i++) cost_add(&all->cost, &all->chosen[i]->cost, 1);
    bool leaves =
        all->host->mode != API_MAINTENANCE_MODE_NONE || (all->offer && all->offer->offer.unavailable_from_ms >= 0);
    all->cost.v[COST_AGENT] = all->cost.v[COST_TASKS] && (leaves || agent_trust(s, all->agent_id) != AGENT_TRUSTED);
    return true;
}
