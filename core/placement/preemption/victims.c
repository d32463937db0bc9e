/* Which tasks on an agent have to go so that a pending one fits. As in Aurora, a task may take the place of
 *   - tasks of a preemptible tier, if its own tier is not preemptible,
 *   - tasks of its role with a lower priority, if both tiers are preemptible or both are not.
 * The cheapest ones go (cost.h), and none that is not needed. A task that has been preempted already costs nothing, so
 * a new leader does not preempt a second time. Other tasks that are being killed do not count, nor do those on an agent
 * that Mesos cannot reach: preempting them makes no room. */
#include "core/base/limits.h"
#include "core/operation/migrations.h"
#include "core/placement/agents/black_holes.h"
#include "core/placement/assign/assignment.h"
#include "core/placement/fit/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/record/record.h"
#include "core/placement/preemption/victims.h"
#include "core/tasks/availability.h"
#include "core/tasks/brake.h"
#include "core/thrift/job_key.h"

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

bool can_be_preempted(const struct sched *s, const struct task *t)
{
    return status_in(t->status, PREEMPTIBLE_STATES) && !brake_doubts(s, t->id) && !migration_delays_preemption(s, t);
}

/* The tasks of its job that are listed already would go first. */
static bool exceeds_budget(struct sched *s, const struct victims *all, const struct task *t)
{
    if (!s->placement->budget || t->status == API_SCHEDULE_STATUS_PREEMPTING) return false;
    int64_t left = s->placement->budget(s, t);
    for (uint32_t i = 0; i < all->n && left > 0 && left <= all->n; i++)
        left -= task_runs_healthy(all->v[i].task) && store_job_of(all->v[i].task) == store_job_of(t);
    return left <= 0;
}

/* A task counts with the importance of its successor once that has preempted others to take the task's place. */
static bool is_about_to_rise(const struct sched *s, const struct fit_question *q, const struct task *t)
{
    if (!store_job_of(t)->active_update) return false;
    for (const struct hold *h = holds_on(s, t->slave_host); h; h = h->next)
        if (h->wait && h->wait->has_preempted && h->instance == t->instance_id &&
            job_key_eq(h->config->api->job, task_job(t)))
            return is_more_important(s, h->config->api, &h->request, q->config->api, q->request);
    return false;
}

/* The tasks that the asking one may preempt, in scratch memory. */
static void list_victims(struct sched *s, const struct fit_question *q, struct victims *all)
{
    struct arena *a = &s->step.scratch;
    struct task_list tasks = store_host_current_tasks(s->store, all->agent.host->host, LIMIT_HOST_VICTIMS, a);
    all->v = ARENA_ARRAY(a, struct victim, tasks.n);
    all->chosen = ARENA_ARRAY(a, const struct victim *, tasks.n);
    all->looks = tasks.n;
    for (uint32_t i = 0; i < tasks.n; i++) {
        struct victim v = { .task = tasks.v[i] };
        if (!str_eq(v.task->slave_id, all->agent.id) || !can_be_preempted(s, v.task)) continue;
        request_init(&v.request, v.task->config->api, &s->config);
        if (!may_displace(s, q, v.task, &v.request) || is_about_to_rise(s, q, v.task)) continue;

        /* Its room counts as free already. */
        if (q->horizon == FIT_SETTLED && v.task->status == API_SCHEDULE_STATUS_PREEMPTING) continue;

        v.cost = victim_cost(v.task, &v.request);
        v.cost.v[COST_BUDGET] = exceeds_budget(s, all, v.task);
        v.has_port = task_has_fixed_port(v.task, q->config);
        all->port_holders += v.has_port;
        insert(s, all, &v);
    }
}

/* ---------------- who goes ---------------- */

static bool outranks(const struct api_task_config *config, const struct request *r, const struct api_task_config *other,
                     const struct request *other_request)
{
    if (r->preemptible != other_request->preemptible) return other_request->preemptible;
    return config->priority > other->priority && str_eq(config->job->role, other->job->role);
}

bool is_more_important(const struct sched *s, const struct api_task_config *config, const struct request *r,
                       const struct api_task_config *other, const struct request *other_request)
{
    if (!outranks(config, r, other, other_request)) return false;

    /* What a token of one environment has deployed has precedence only there. */
    const struct api_job_key *own = config->job, *foreign = other->job;
    if (job_keys_share_environment(own, foreign)) return true;
    return !job_is_confined(s, own);
}

bool may_displace(const struct sched *s, const struct fit_question *q, const struct task *t, const struct request *used)
{
    if (!is_more_important(s, q->config->api, q->request, t->config->api, used)) return false;

    /* An update that raises the priority must not get around the job's budget by preempting the old version. */
    return !job_key_eq(task_job(t), q->config->api->job);
}

struct balance {
    milli missing[RES_KINDS]; /* not above 0: there is enough */
    int64_t port_holders;
};

static bool suffices(const struct balance *b)
{
    for (int k = 0; k < RES_KINDS; k++)
        if (b->missing[k] > 0) return false;
    return b->port_holders <= 0;
}

static struct balance without_victims(const struct victims *all, const struct request *r)
{
    struct balance b = { .port_holders = all->port_holders };
    for (int k = 0; k < RES_KINDS; k++)
        if (r->total[k]) b.missing[k] = r->total[k] - all->spare[k];
    return b;
}

/* Adds what the victim frees, or takes it away again (sign -1). */
static struct balance with(const struct sched *s, struct balance b, const struct victim *v, const struct request *r,
                           int sign)
{
    for (int k = 0; k < RES_KINDS; k++) b.missing[k] -= sign * victim_frees(s, &v->request, k, r->revocable);
    b.port_holders -= sign * (int64_t)v->has_port;
    return b;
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
static void exchange_tail(const struct sched *s, struct victims *all, const struct request *r, uint32_t from)
{
    struct balance b = with_chosen(s, all, r, from);
    struct preemption_cost cost = { 0 };
    for (uint32_t i = from; i < all->n_chosen; i++) cost_add(&cost, &all->chosen[i]->cost, 1);

    for (const struct victim *v = from ? all->chosen[from - 1] + 1 : all->v; v < all->v + all->n; v++) {
        if (cost_cmp(&v->cost, &cost) >= 0) continue;
        struct balance instead = with(s, b, v, r, 1);
        if (!suffices(&instead)) continue;
        cost = v->cost;
        all->chosen[from] = v;
        all->n_chosen = from + 1;
    }
}

static bool is_chosen(const struct task *t, void *victims)
{
    const struct victims *all = victims;
    for (uint32_t i = 0; i < all->n_chosen; i++)
        if (all->chosen[i]->task == t) return true;
    return false;
}

/* Chooses victims for what all->spare lacks. Returns whether the task fits without them. */
static bool choose_enough(struct sched *s, struct fit_question q, struct victims *all)
{
    all->n_chosen = 0;
    struct balance b = without_victims(all, q.request);
    for (uint32_t i = 0; i < all->n && !suffices(&b); i++) {
        b = with(s, b, &all->v[i], q.request, 1);
        all->chosen[all->n_chosen++] = &all->v[i];
    }
    if (!all->n_chosen || !suffices(&b)) return false;

    spare(s, all, q.request);
    exchange_tail(s, all, q.request, all->n_chosen - 1);
    if (all->n_chosen > 1) exchange_tail(s, all, q.request, 0);
    spare(s, all, q.request);

    /* The balance only guides the choice. */
    q.leaves = is_chosen;
    q.has_victims = true;
    q.arg = all;
    struct fit_answer a;
    return fit_on_agent(s, &q, all->agent, &a) == FIT_YES && !a.port.is_unseen;
}

bool victims_choose_for(struct sched *s, struct fit_question q, struct fit_agent agent, struct victims *all)
{
    *all = (struct victims){ .agent = agent };

    /* What the step in progress launches cannot be killed yet. */
    if (!agent.host || (agent.offer && agent.offer->n_launches) || !preemption_may_use(s, agent)) return false;

    struct fit_answer a;
    q.may_preempt = false;
    if (fit_on_agent(s, &q, agent, &a) == FIT_YES || !fit_is_shortage(&a)) return false;

    list_victims(s, &q, all);

    /* Holds that lack room themselves get no victims from this task, unless it could not start otherwise. */
    bool has_deficit = false;
    for (int k = 0; k < RES_KINDS; k++) {
        has_deficit |= a.spare[k] < 0;
        all->spare[k] = a.spare[k] < 0 ? 0 : a.spare[k];
    }
    if (!choose_enough(s, q, all)) {
        memcpy(all->spare, a.spare, sizeof(all->spare));
        if (!has_deficit || !choose_enough(s, q, all)) return false;
    }

    for (uint32_t i = 0; i < all->n_chosen; i++) cost_add(&all->cost, &all->chosen[i]->cost, 1);
    bool leaves =
        agent.host->mode != API_MAINTENANCE_MODE_NONE || (agent.offer && agent.offer->offer.unavailable_from_ms >= 0);
    all->cost.v[COST_AGENT] = all->cost.v[COST_TASKS] && (leaves || agent_trust(s, agent.id) != AGENT_TRUSTED);
    return true;
}

bool victims_choose(struct sched *s, struct group *g, struct fit_agent agent, struct victims *all)
{
    struct fit_question q = group_question(s, g, FIT_DUE);
    q.force = preemption_force(s, g);
    return victims_choose_for(s, q, agent, all);
}
