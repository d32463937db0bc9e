/* Which tasks on an agent have to go so that a pending one fits. As in Aurora, a task may take the place of
 *   - tasks of a preemptible tier, if its own tier is not preemptible,
 *   - tasks of its role with a lower priority, if both tiers are preemptible or both are not.
 * The largest ones go first. Aurora may preempt more tasks than are needed; here each one is. Tasks that are already
 * being killed do not count, nor do those on an agent that Mesos cannot reach: preempting them makes no room. */
#include "core/placement/placement_impl.h"
#include "core/sched/brake.h"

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

static bool is_larger(const struct sched *s, const struct request *a, const struct request *b)
{
    for (int k = 0; k < RES_KINDS; k++) {
        milli x = victim_frees(s, a, k, false), y = victim_frees(s, b, k, false);
        if (x != y) return x > y;
    }
    return false;
}

/* The insertion keeps the order of equal ones. */
static void insert(const struct sched *s, struct victims *all, const struct victim *v)
{
    uint32_t i = all->n++;
    for (; i && is_larger(s, &v->request, &all->v[i - 1].request); i--) all->v[i] = all->v[i - 1];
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
                             .offer = offer_of_agent(s, agent_id),
                             .v = ARENA_ARRAY(a, struct victim, tasks.n),
                             .chosen = ARENA_ARRAY(a, const struct victim *, tasks.n) };
    if (ret->offer && ret->offer->n_launches) return; /* what the step in progress launches cannot be killed yet */
    for (uint32_t i = 0; i < tasks.n; i++) {
        struct victim v = { .task = tasks.v[i] };
        if (!str_eq(v.task->slave_id, agent_id) || !can_be_preempted(s, v.task)) continue;
        request_init(&v.request, v.task->config->api, &s->config);
        insert(s, ret, &v);
    }
}

/* ---------------- who goes ---------------- */

bool victim_may_go(const struct victim *v, const struct api_task_config *config, const struct request *r)
{
    const struct api_task_config *other = v->task->config->api;
    if (r->preemptible != v->request.preemptible) return v->request.preemptible;
    return config->priority > other->priority && str_eq(config->job->role, other->job->role);
}

struct balance {
    milli missing[RES_KINDS]; /* not above 0: there is enough */
};

static bool suffices(const struct balance *b)
{
    for (int k = 0; k < RES_KINDS; k++)
        if (b->missing[k] > 0) return false;
    return true;
}

static struct balance without_victims(const struct sched *s, const struct victims *all, const struct request *r)
{
    struct balance b;
    for (int k = 0; k < RES_KINDS; k++) {
        b.missing[k] = r->total[k];
        if (all->offer)
            b.missing[k] -= bag_available(&all->offer->bag, (enum resource_kind)k, r->revocable, &s->config);
    }
    return b;
}

/* Adds what the victim frees, or takes it away again (sign -1). */
static struct balance with(const struct sched *s, struct balance b, const struct victim *v, const struct request *r,
                           int sign)
{
    for (int k = 0; k < RES_KINDS; k++) b.missing[k] -= sign * victim_frees(s, &v->request, k, r->revocable);
    return b;
}

/* Those that could stay because of later ones do stay. */
static void spare(const struct sched *s, struct victims *all, struct balance b, const struct request *r)
{
    uint32_t n = all->n_chosen;
    all->n_chosen = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct balance less = with(s, b, all->chosen[i], r, -1);
        if (suffices(&less))
            b = less;
        else
            all->chosen[all->n_chosen++] = all->chosen[i];
    }
}

bool victims_host_suits(struct sched *s, const struct api_host_attributes *host, const struct held_offer *offer,
                        struct group *g)
{
    struct bag_entry entries[RES_KINDS];
    struct bag enough = { .v = entries, .n = RES_KINDS };
    for (int k = 0; k < RES_KINDS; k++)
        entries[k] = (struct bag_entry){
            .res = { .kind = (enum resource_kind)k, .revocable = g->request.revocable, .amount = g->request.total[k] }
        };
    struct filter_offer f = { &enough, host, offer ? offer->offer.unavailable_from_ms : -1 };
    struct vetoes v;
    return filter_offer(&f, g->config->api, &g->request, group_aggregate(s, g), &s->config, s->wall_ms, &v);
}

bool victims_choose(struct sched *s, struct victims *all, struct group *g)
{
    struct balance b = without_victims(s, all, &g->request);
    all->n_chosen = 0;
    if (suffices(&b)) return false;
    for (uint32_t i = 0; i < all->n && !suffices(&b); i++) {
        if (!victim_may_go(&all->v[i], g->config->api, &g->request)) continue;
        b = with(s, b, &all->v[i], &g->request, 1);
        all->chosen[all->n_chosen++] = &all->v[i];
    }
    if (!suffices(&b) || !victims_host_suits(s, all->host, all->offer, g)) return false;
    spare(s, all, b, &g->request);
    return true;
}
