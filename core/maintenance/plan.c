#include "core/maintenance/plan.h"

#include "core/base/limits.h"
#include "core/base/order.h"
#include "core/replace/surge.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/assign/policy.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/placement/fit/holds.h"
#include "core/tasks/tasks.h"
#include "core/thrift/task_data.h"
#include "core/volumes/copies.h"

#include <assert.h>
#include <utlist.h>

enum {
    COMPARED_HOSTS = 16, /* after the first one that fits */
    PROMOTIONS = 2,      /* of one group, before it does without its places */
    RETRY_WORK = 500000, /* after which no group is promoted any more */
    TASK_LOOKS = 5,      /* what gathering or measuring a task counts in step.sla_looks */
    FIT_LOOKS = 25,      /* and a run of the filter */
};

/* What an attempt has put on a host. */
struct target_host {
    struct map_link by_name; /* first member */
    struct api_agent_claim taken;
    const struct leaving_group *last; /* that has got places there */
    int32_t n_of_last;
};

struct place {
    const struct leaving_group *group;
    const struct target_host *host;
    bool needs_preemption;
    struct place *prev, *next, *next_of_group;
};

/* The search for the places of one group and one purpose. */
struct search {
    struct leaving_group *group; /* NULL: there is none */
    enum place_purpose purpose;
    struct policy policy;
    struct aggregate siblings;

    /* For the next place. */
    uint32_t n_unseen;    /* hosts */
    struct buf best_host; /* empty: none fits so far */
    struct points best;
};

struct drain_plan {
    struct arena arena;
    struct map hosts, groups;
    bool has_begun, packs;
    int64_t n_promotions, work;
    struct search search;
    struct buf last_host; /* each search goes on where the last one has ended */

    /* The present attempt. */
    struct arena attempt;
    struct map_link *unqueued; /* the next group that is not in the queue yet */
    struct timers queue;       /* the groups that have yet to get their places */
    struct map_link *unspared; /* the next group that may get spare ones */
    struct map targets;
    struct place *places; /* that are not held yet */
    uint32_t n_held;
    bool is_partial;
};

/* ---------------- what must move ---------------- */

/* A fit_leaves_fn. */
static bool is_leaving(const struct task *t, void *plan)
{
    return map_find(&((struct drain_plan *)plan)->hosts, t->slave_host) != NULL;
}

static bool has_place_elsewhere(struct sched *s, const struct task *t)
{
    const struct hold *h = hold_of(s, task_job(t), t->instance_id);
    return h && hold_is_promise(h) && !str_eq(h->agent_id, t->slave_id);
}

static bool needs_place(struct sched *s, const struct task *t)
{
    /* An extra cannot leave while it stands in for a pending instance. */
    if (t->is_extra) return store_job_of(t)->n_in[API_SCHEDULE_STATUS_PENDING] && !status_in(t->status, TASKS_STOPPING);

    /* A move of its volume has found the instance a place already. */
    if (transfer_is_moving(s, task_job(t), t->instance_id)) return false;

    /* A cron run that is being killed for the next one leaves its need of a place to that one. */
    bool moves = task_moves_if_drained(t) || task_was_stopped_for(t, API_STOP_CAUSE_CRON);
    return moves && !has_place_elsewhere(s, t);
}

static struct leaving_group *group_of_task(struct drain_plan *plan, const struct task *t)
{
    struct str key = { (const char *)&t->config, sizeof(struct config *) };
    struct leaving_group *g = (struct leaving_group *)map_find(&plan->groups, key);
    if (g) return g;

    g = ARENA_NEW(&plan->arena, struct leaving_group);
    g->config = config_ref(t->config);
    map_add(&plan->groups, &g->by_config, (struct str){ (const char *)&g->config, key.n });
    return g;
}

void drain_plan_add_host(struct sched *s, struct drain_plan *plan, struct str host)
{
    assert(!plan->has_begun);
    host = arena_str(&plan->arena, host);
    map_add(&plan->hosts, ARENA_NEW(&plan->arena, struct map_link), host);

    struct task_list l = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += TASK_LOOKS * (2 + l.n);
    for (uint32_t i = 0; i < l.n; i++) {
        if (!needs_place(s, l.v[i])) continue;
        struct leaving_group *g = group_of_task(plan, l.v[i]);
        struct leaving_task *leaving = ARENA_NEW(&plan->arena, struct leaving_task);
        *leaving = (struct leaving_task){ l.v[i]->instance_id, host, g->tasks };
        g->tasks = leaving;
        g->n_tasks++;
    }
}

static void count_wanted(struct sched *s, struct drain_plan *plan, struct leaving_group *g)
{
    const struct job *j = store_job(s->store, g->config->api->job);
    int32_t surge = j && surge_applies(g->config->api) ? surge_of_job(s, j) : 0;
    if (surge > g->n_tasks) surge = g->n_tasks;

    /* Extras that stay have their places. Instances that are pending behind them must get theirs first. */
    int32_t extras = 0, pending = 0;
    bool has_others = j && surge && (j->n_extra || j->n_in[API_SCHEDULE_STATUS_PENDING]);
    for (const struct task *t = NULL; has_others && (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (t->config != g->config || status_in(t->status, TASKS_STOPPING)) continue;
        if (t->is_extra)
            extras += t->slave_id.p && !is_leaving(t, plan);
        else
            pending += t->status == API_SCHEDULE_STATUS_PENDING && !has_place_elsewhere(s, t);
    }
    g->wanted[FOR_EXTRAS] = (int32_t)max_i64(surge - extras, 0);
    g->wanted[FOR_INSTANCES] = (int32_t)max_i64(g->n_tasks + pending - extras, 0) - g->wanted[FOR_EXTRAS];

    /* One spare place will do, since each instance that starts frees an extra. An extra that gives way would not
     * wait. */
    g->wanted[FOR_SPARES] = surge_may_never_end(g->config) ? surge : surge > 0;
}

/* Instances may have places that the extras could not use. */
static int32_t count_missing(const struct leaving_group *g, enum place_purpose purpose)
{
    int32_t n = g->wanted[purpose] - g->outcome.found[purpose];
    return purpose == FOR_INSTANCES ? n + g->wanted[FOR_EXTRAS] - g->outcome.found[FOR_EXTRAS] : n;
}

int32_t group_unplaced(const struct leaving_group *g)
{
    int32_t n = count_missing(g, FOR_INSTANCES);
    return n < g->n_tasks ? n : g->n_tasks;
}

/* ---------------- one place ---------------- */

/* `taken` may be NULL. */
static struct fit_question question_for(struct sched *s, struct drain_plan *plan, const struct api_agent_claim *taken)
{
    struct fit_question q = claim_question(s, taken, plan->search.group->config, -1);
    q.is_drain = true;
    q.leaves = is_leaving;
    q.arg = plan;
    q.siblings = &plan->search.siblings;
    return q;
}

static void begin_place(const struct sched *s, struct search *search)
{
    search->n_unseen = store_table_size(s->store, STORE_HOSTS) + 1; /* the walk has a gap at its end */
    buf_reset(&search->best_host);
}

static int32_t count_siblings_on(struct sched *s, const struct leaving_group *g, struct str host)
{
    int32_t n = 0;
    struct task_list l = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += l.n;
    for (uint32_t i = 0; i < l.n; i++) n += l.v[i]->config == g->config;
    return n;
}

enum { PREEMPTION_POINTS = 2 }; /* in POINT_POSTPONED */

/* `target` may be NULL. */
static struct points points_of(struct sched *s, const struct drain_plan *plan, const struct fit_answer *a,
                               const struct target_host *target)
{
    const struct search *search = &plan->search;
    struct points p = { .v = { [POINT_POLICY] = a->spare[RES_CPUS], [POINT_SIBLINGS] = a->spare[RES_RAM_MB] } };
    if (!plan->packs) {
        int32_t siblings = count_siblings_on(s, search->group, a->agent.host->host);
        if (target && target->last == search->group) siblings += target->n_of_last;
        p = policy_spread_points(&search->policy, a->agent.host, siblings, &search->siblings, &(struct aggregate){ 0 });
        p.v[POINT_POSTPONED] = roster_is_last_choice(s, a->agent.host);
    }
    if (a->needs_preemption) p.v[POINT_POSTPONED] = PREEMPTION_POINTS;
    return p;
}

static void try_host(struct sched *s, struct drain_plan *plan, const struct api_host_attributes *host)
{
    struct search *search = &plan->search;
    struct group_outcome *outcome = &search->group->outcome;
    const struct target_host *target = (const struct target_host *)map_find(&plan->targets, host->host);
    const struct api_agent_claim *taken = target ? &target->taken : NULL;

    struct fit_question q = question_for(s, plan, taken);
    struct fit_answer a;
    (void)fit_on_agent(s, &q, fit_agent_of(s, host, host->slave_id), &a);
    s->step.sla_looks += TASK_LOOKS * a.looks + FIT_LOOKS * filter_cost(q.config->api);

    bool lacks_port = a.verdict == FIT_YES && claim_taken_port(taken, q.config);
    bool lacks_room = lacks_port || fit_is_shortage(&a);
    outcome->is_limited |= a.vetoes.n && a.vetoes.v[0].type == VETO_LIMIT_NOT_SATISFIED;
    outcome->lacks_room |= lacks_room;
    outcome->is_crowded |= target && (lacks_room || a.needs_preemption);
    if (a.verdict != FIT_YES || lacks_port) return;

    /* Only all hosts can show that a preemption is needed. */
    if ((!a.needs_preemption || outcome->needs_preemption) && search->n_unseen > COMPARED_HOSTS)
        search->n_unseen = COMPARED_HOSTS;

    struct points p = points_of(s, plan, &a, target);
    if (search->best_host.len && points_cmp(&p, &search->best) >= 0) return;
    search->best = p;
    buf_set(&search->best_host, host->host);
    if (points_none(&p)) search->n_unseen = 0;
}

static void take_place(struct sched *s, struct drain_plan *plan, const struct api_host_attributes *host)
{
    struct search *search = &plan->search;
    struct leaving_group *g = search->group;
    struct target_host *target = (struct target_host *)map_find(&plan->targets, host->host);
    if (!target) {
        target = ARENA_NEW(&plan->attempt, struct target_host);
        map_add(&plan->targets, &target->by_name, arena_str(&plan->attempt, host->host));
    }
    claim_add(s, &target->taken, g->config, NULL, 1, &plan->attempt);
    target->n_of_last = target->last == g ? target->n_of_last + 1 : 1;
    target->last = g;
    if (config_has_limit_constraint(g->config->api)) aggregate_add(&search->siblings, host, 1);

    struct place *place = ARENA_NEW(&plan->attempt, struct place);
    *place = (struct place){ .group = g,
                             .host = target,
                             .needs_preemption = search->best.v[POINT_POSTPONED] == PREEMPTION_POINTS,
                             .next_of_group = g->outcome.places };
    DL_APPEND(plan->places, place);
    g->outcome.places = place;
    g->outcome.needs_preemption |= place->needs_preemption;
    g->outcome.found[search->purpose]++;
    s->step.sla_looks += FIT_LOOKS;
}

/* Does a small part of the search. Returns whether it has ended. */
static bool search_on(struct sched *s, struct drain_plan *plan)
{
    struct search *search = &plan->search;
    if (!count_missing(search->group, search->purpose) || task_data_mb(search->group->config->api)) return true;

    if (search->n_unseen) {
        search->n_unseen--;
        const struct api_host_attributes *host = fit_next_host(s, &plan->last_host);
        if (host && !map_find(&plan->hosts, host->host)) try_host(s, plan, host);
        return false;
    }

    const struct api_host_attributes *best = store_host(s->store, str_c(buf_cstr(&search->best_host)));
    if (!best) return true;
    take_place(s, plan, best);
    begin_place(s, search);
    return false;
}

static void begin_search(struct sched *s, struct drain_plan *plan, struct leaving_group *g, enum place_purpose purpose)
{
    struct search *search = &plan->search;
    search->group = g;
    search->purpose = purpose;
    if (!count_missing(g, purpose)) return;

    policy_init(&search->policy, g->config->api, &s->config, &plan->attempt);
    begin_place(s, search);
    aggregate_release(&search->siblings);
    if (!config_has_limit_constraint(g->config->api)) return;

    struct fit_question q = question_for(s, plan, NULL);
    if (purpose == FOR_EXTRAS) q.leaves = NULL;
    s->step.sla_looks += TASK_LOOKS * fit_count_siblings(s, &q, &search->siblings);
    for (const struct place *p = g->outcome.places; p; p = p->next_of_group) {
        const struct api_host_attributes *host = store_host(s->store, p->host->by_name.key);
        if (host) aggregate_add(&search->siblings, host, 1);
    }
}

/* ---------------- attempts ---------------- */

static void begin_attempt(struct drain_plan *plan)
{
    map_clear(&plan->targets);
    arena_release(&plan->attempt);
    plan->places = NULL;
    plan->is_partial = false;
    plan->search.group = NULL;
    plan->unqueued = plan->unspared = plan->groups.first;
    buf_reset(&plan->last_host);
}

/* The lowest goes first. */
static int64_t rank_of(const struct sched *s, const struct leaving_group *g)
{
    enum { RAM_BITS = 32, CPU_BITS = 24 };
    const int64_t sizes = INT64_C(1) << (RAM_BITS + CPU_BITS);
    struct request request = request_of(g->config->api, &s->config);

    int64_t rank = request.preemptible ? 2 * sizes : 0;
    if (g->promotion) return rank - sizes - g->promotion;
    rank -= min_i64(g->config->usage.cpus, (INT64_C(1) << CPU_BITS) - 1) << RAM_BITS;
    return rank - min_i64(g->config->usage.ram_mb, (INT64_C(1) << RAM_BITS) - 1);
}

static void enqueue(struct sched *s, struct drain_plan *plan, struct leaving_group *g)
{
    g->outcome = (struct group_outcome){ 0 };
    count_wanted(s, plan, g);
    timers_set(&plan->queue, &g->turn, rank_of(s, g));
    s->step.sla_looks += FIT_LOOKS;
}

/* Whether another attempt may do better for the group, which has had its turn. Prepares that attempt. */
static bool deserves_retry(struct drain_plan *plan, struct leaving_group *g)
{
    bool has_all = !group_unplaced(g) && !group_lacks(g, FOR_EXTRAS) && !g->outcome.needs_preemption;
    if (has_all || !g->outcome.is_crowded) return false;
    if (!plan->packs) {
        plan->packs = true;
        return true;
    }
    if (g->n_failures > PROMOTIONS || plan->work > RETRY_WORK) return false;

    /* A group that fails in spite of its promotions returns to its rank, since it would only displace others. */
    g->promotion = ++g->n_failures <= PROMOTIONS ? ++plan->n_promotions : 0;
    return true;
}

static void end_search(struct sched *s, struct drain_plan *plan)
{
    struct leaving_group *g = plan->search.group;
    plan->search.group = NULL;
    if (plan->search.purpose == FOR_SPARES) return;

    if (plan->search.purpose == FOR_EXTRAS)
        begin_search(s, plan, g, FOR_INSTANCES);
    else if (deserves_retry(plan, g))
        begin_attempt(plan);
    else if (!task_data_mb(g->config->api))
        plan->is_partial |= group_unplaced(g) || group_lacks(g, FOR_EXTRAS);
}

/* Does a small part of the plan. Returns whether it is finished. */
static bool go_on(struct sched *s, struct drain_plan *plan)
{
    if (plan->unqueued) {
        enqueue(s, plan, (struct leaving_group *)plan->unqueued);
        plan->unqueued = plan->unqueued->next;
        return false;
    }
    if (plan->search.group) {
        if (search_on(s, plan)) end_search(s, plan);
        return false;
    }

    struct timer *next = timers_pop(&plan->queue, INT64_MAX);
    if (next) {
        begin_search(s, plan, container_of(next, struct leaving_group, turn), FOR_EXTRAS);
        return false;
    }

    struct leaving_group *g = (struct leaving_group *)plan->unspared;
    if (!g) return true;
    plan->unspared = plan->unspared->next;
    if (!group_unplaced(g) && !group_lacks(g, FOR_EXTRAS)) begin_search(s, plan, g, FOR_SPARES);
    return false;
}

bool drain_plan_advance(struct sched *s, struct drain_plan *plan)
{
    if (!plan->has_begun) begin_attempt(plan);
    plan->has_begun = true;

    bool is_finished = false;
    uint32_t looks_before = s->step.sla_looks;
    for (; !is_finished && step_has_capacity(&s->step); s->step.sla_looks += TASK_LOOKS) is_finished = go_on(s, plan);
    plan->work += s->step.sla_looks - looks_before;
    return is_finished;
}

/* ---------------- the result ---------------- */

const struct leaving_group *drain_plan_groups(const struct drain_plan *plan)
{
    return (const struct leaving_group *)plan->groups.first;
}

bool drain_plan_is_full(const struct drain_plan *plan)
{
    return !plan->is_partial;
}

bool drain_plan_hold(struct sched *s, struct drain_plan *plan, struct planned_places *held)
{
    for (; plan->places && plan->n_held < LIMIT_DRAIN_PLACES; plan->places = plan->places->next) {
        if (!step_has_capacity(&s->step)) return false;
        s->step.sla_looks += FIT_LOOKS;

        const struct place *p = plan->places;

        const struct task *t = store_instance(s->store, p->group->config->api->job, p->group->tasks->instance);
        const struct api_host_attributes *host = store_host(s->store, p->host->by_name.key);
        if (!t || !host) continue;
        planned_add(s, held, t, host);
        plan->n_held++;
    }
    return true;
}

struct drain_plan *drain_plan_new(void)
{
    return xcalloc(1, sizeof(struct drain_plan));
}

void drain_plan_free(struct drain_plan *plan)
{
    if (!plan) return;
    for (struct map_link *l = plan->groups.first; l; l = l->next) config_unref(((struct leaving_group *)l)->config);
    map_clear(&plan->groups);
    map_clear(&plan->hosts);
    map_clear(&plan->targets);
    timers_release(&plan->queue);
    aggregate_release(&plan->search.siblings);
    buf_release(&plan->search.best_host);
    buf_release(&plan->last_host);
    arena_release(&plan->attempt);
    arena_release(&plan->arena);
    free(plan);
}
