/* Questions about an instance that involve more than one agent. */
#include "core/base/limits.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/volumes/volumes.h"

/* The budget of one call, and the cost of one run of the filter, both counted in tasks examined. */
enum { SEARCH_LOOKS = 1500, FILTER_LOOKS = 10 };

bool fit_home(const struct sched *s, const struct config *config, int32_t instance, struct fit_agent *ret)
{
    if (config->is_per_agent) {
        *ret = fit_agent_of(s, store_numbered_host(s->store, instance), (struct str){ 0 });
        return true;
    }
    if (!task_data_mb(config->api)) return false;
    const struct api_persistent_volume *v = store_instance_volume(s->store, config->api->job, instance);
    if (!v) return false;
    const struct held_offer *o = data_agent(s, v);
    *ret = fit_agent_of(s, store_host(s->store, v->host), o ? o->offer.agent_id : v->agent_id);
    return true;
}

struct fit_agent fit_agent_of_task(const struct sched *s, const struct task *t)
{
    return fit_agent_of(s, store_host(s->store, t->slave_host), t->slave_id);
}

const struct api_host_attributes *fit_next_host(const struct sched *s, struct buf *last)
{
    const struct api_host_attributes *host = store_next_host(s->store, buf_str_or_unset(last));
    buf_reset(last);
    if (host) buf_add_str(last, host->host);
    return host;
}

uint32_t fit_count_siblings(struct sched *s, struct fit_question *q, struct aggregate *ret)
{
    q->siblings = ret;
    if (!config_has_limit_constraint(q->config->api)) return 0;
    struct task_list all = store_job_current_tasks(s->store, q->config->api->job, &s->step.scratch);
    for (uint32_t i = 0; i < all.n; i++) {
        const struct task *t = all.v[i];
        if (t == q->present || (t->slave_id.p && q->leaves && q->leaves(t, q->arg))) continue;

        /* An instance that is between two tasks counts where it has been promised room. */
        const struct api_host_attributes *host = NULL;
        if (q->horizon == FIT_SETTLED && (!t->slave_id.p || status_in(t->status, TASKS_STOPPING))) {
            const struct hold *h = hold_of(s, task_job(t), t->instance_id);
            if (h && hold_is_promise(h)) host = hold_agent(s, h).host;
        } else if (t->slave_id.p) {
            host = store_host(s->store, t->slave_host);
        }
        if (host) aggregate_add(ret, host, 1);
    }
    s->step.sla_looks += all.n;
    return all.n;
}

static enum fit_verdict ask(struct sched *s, const struct fit_question *q, struct fit_agent agent,
                            struct fit_answer *ret)
{
    (void)fit_on_agent(s, q, agent, ret);
    s->step.sla_looks += ROOM_LOOKS * ret->looks + FILTER_LOOKS * filter_cost(q->config->api);
    return ret->verdict;
}

/* ---------------- the best agent ---------------- */

/* Whether `a` lets the task start sooner than `b`, or with cheaper victims. The task fits on both agents. */
static bool fits_sooner(const struct fit_answer *a, const struct fit_answer *b)
{
    if (a->needs_preemption != b->needs_preemption) return b->needs_preemption;
    if (a->needs_preemption) return cost_cmp(&a->cost, &b->cost) < 0;
    if (a->needs_stops != b->needs_stops) return b->needs_stops;
    return b->needs_offer && !a->needs_offer;
}

static bool is_better(const struct fit_answer *a, const struct fit_answer *b)
{
    if (!b->agent.host) return true;
    if (a->verdict == FIT_YES) return b->verdict != FIT_YES || fits_sooner(a, b);
    if (b->verdict == FIT_YES) return false;

    /* A wait moves its hold only to an agent on which it is closer to complete. */
    if (a->can_collect != b->can_collect) return a->can_collect;
    if (a->can_collect) return a->collected > b->collected;

    if (a->verdict != b->verdict) return a->verdict < b->verdict;
    if (fit_is_withheld(a) != fit_is_withheld(b)) return fit_is_withheld(a);
    return vetoes_score(&a->vetoes) < vetoes_score(&b->vetoes);
}

/* Asks the agent, and keeps the better answer in *best. Returns whether the search can stop. */
static bool try_agent(struct sched *s, const struct fit_question *q, struct fit_agent agent, struct fit_answer *best)
{
    struct fit_answer a;
    if (ask(s, q, agent, &a) == FIT_YES && a.needs_preemption && q->wait) {
        struct victims all;
        a.cost.v[COST_PRODUCTION] = INT64_MAX; /* the last choice, if nothing can be preempted there now */
        if (victims_choose_for(s, *q, agent, &all)) a.cost = all.cost;
        s->step.sla_looks += 3 * ROOM_LOOKS * all.looks;
    }
    a.has_silent_obstacle = best->has_silent_obstacle |= a.has_silent_obstacle;
    if (is_better(&a, best)) *best = a;
    if (q->wait) return fit_is_immediate(best);
    return best->verdict == FIT_YES && !best->needs_preemption;
}

/* Tries the instance's target, its home, the agents it holds, and its task's agent. Returns whether that decides. */
static bool try_own_agents(struct sched *s, const struct fit_question *q, struct fit_answer *best)
{
    const struct task *t = q->present;
    if (q->target.p) {
        (void)ask(s, q, fit_agent_of(s, store_host(s->store, q->target), (struct str){ 0 }), best);
        return true;
    }
    struct fit_agent home;
    if (fit_home(s, q->config, q->instance, &home)) {
        /* Prefer the agent of the instance's task, since test clusters have several agents on a host. */
        if (t && home.host && str_eq(t->slave_host, home.host->host)) home = fit_agent_of_task(s, t);
        (void)ask(s, q, home, best);
        return true;
    }
    if (q->wait && q->wait->hold->state != HOLD_QUEUED && try_agent(s, q, hold_agent(s, q->wait->hold), best))
        return true;
    const struct hold *h = hold_of(s, q->config->api->job, q->instance);
    if (h && try_agent(s, q, hold_agent(s, h), best)) return true;
    return t && t->slave_id.p && try_agent(s, q, fit_agent_of_task(s, t), best);
}

/* Tries the agents that have enough free, for SEARCH_LOOKS at most. Returns whether the search can stop. */
static bool try_offers(struct sched *s, const struct fit_question *q, struct fit_answer *best)
{
    struct offers *all = &s->placement->offers;
    struct offer_need need;
    offer_need_init(&need, q->request, q->config->api);
    for (uint32_t at = all->plain.first, end = s->step.sla_looks + SEARCH_LOOKS; s->step.sla_looks < end; at++) {
        at = offer_index_next(&all->index, at, all->plain.n, traits_may_fit_soon, &need, &s->step.sla_looks);
        if (at >= all->plain.n) break;
        if (try_agent(s, q, offer_agent(s, offers_at(all, at)), best)) return true;
    }
    return false;
}

/* Goes on until step.sla_looks reaches `end`, but tries at least one host. Returns whether the search is complete. */
static bool try_next_hosts(struct sched *s, const struct fit_question *q, struct fit_search *search, uint32_t end,
                           struct fit_answer *best)
{
    const struct api_host_attributes *host = store_host(s->store, str_c(buf_cstr(&search->best_host)));
    if (host && try_agent(s, q, fit_agent_of(s, host, host->slave_id), best)) return true;

    for (bool is_first = true; is_first || s->step.sla_looks < end; is_first = false, s->step.sla_looks++) {
        host = fit_next_host(s, &search->last_host);
        if (!host) {
            if (best->verdict != FIT_YES && !fit_offers_are_in(s)) best->verdict = FIT_UNKNOWN;
            return true;
        }
        struct fit_agent agent = fit_agent_of(s, host, host->slave_id);
        if (fit_agent_is_known(s, agent) && try_agent(s, q, agent, best)) return true;
    }

    /* Accept victims that are not production and break no budget. The free agents have been tried first, so a longer
     * search would hardly avoid the preemption; it could only find victims that do less harm. */
    if (best->verdict == FIT_YES && !best->cost.v[COST_PRODUCTION] && !best->cost.v[COST_BUDGET]) return true;
    buf_reset(&search->best_host);
    if (best->agent.host) buf_add_str(&search->best_host, best->agent.host->host);
    return false;
}

/* Answers without counting the job's tasks, if possible. Counting would make the update of a large job quadratic. */
static bool has_its_place(struct sched *s, const struct fit_question *q, struct fit_answer *ret)
{
    const struct task *t = q->present;
    if (!t) return false;
    if (!t->slave_id.p) {
        const struct pending_task *p = pending_find(s, t->id);
        if (!p || !p->booking || t->config != q->config) return false;
        *ret = (struct fit_answer){ .verdict = FIT_YES, .agent = offer_agent(s, p->booking->offer) };
        return true;
    }

    /* A successor with the same limits, on the same agent, changes none of the counts. */
    const struct job *j = store_job_of(t);
    if (j->n_tasks - j->n_terminal <= LIMIT_STEP_COUNTED_TASKS || status_in(t->status, TASKS_STOPPING)) return false;
    if (!config_same_constraints(t->config->api, q->config->api)) return false;
    return try_own_agents(s, q, ret) && str_eq(ret->agent.id, t->slave_id);
}

bool fit_search(struct sched *s, const struct fit_question *q, struct fit_search *search, struct fit_answer *ret)
{
    static const struct fit_answer no_agent = { .verdict = FIT_NEVER, .obstacle = OBSTACLE_ABSENT };
    *ret = no_agent;
    bool is_complete = has_its_place(s, q, ret);
    if (!is_complete) {
        struct fit_question counted = *q;
        struct aggregate siblings = { 0 };
        (void)fit_count_siblings(s, &counted, &siblings);
        *ret = no_agent;
        uint32_t end = s->step.sla_looks + SEARCH_LOOKS;
        is_complete = try_own_agents(s, &counted, ret);

        /* Try the offers when a search begins, and in each turn of a wait: a new offer may be what has woken it. */
        if (!is_complete && (q->wait || !search || !search->last_host.len)) is_complete = try_offers(s, &counted, ret);
        if (!is_complete && search) is_complete = try_next_hosts(s, &counted, search, end, ret);
        aggregate_release(&siblings);
    }
    if (is_complete && search) fit_search_release(search);
    return is_complete;
}

void fit_search_release(struct fit_search *search)
{
    buf_release(&search->last_host);
    buf_release(&search->best_host);
}

/* ---------------- a task that waits ---------------- */

bool fit_is_crowded_out(struct sched *s, const struct task *t)
{
    const struct pending_task *p = pending_find(s, t->id);
    if (!p || p->booking || !fit_offers_are_in(s)) return false;
    struct group *g = p->group;
    if (!g->has_waited || g->secrets.error.p || g->data.obstacle.len || g->preemption) return false;

    /* Say no while tasks on the hold's host are in doubt: they count twice, so the place may only seem taken. */
    const struct api_host_attributes *own = p->hold ? hold_agent(s, p->hold).host : NULL;
    if (own && holds_have_doubts(s, own->host)) return false;

    struct fit_question q = fit_question_for(s, t->config, t->instance_id);
    struct fit_answer best = { .verdict = FIT_NEVER };
    q.siblings = group_aggregate(s, g);
    if (!try_own_agents(s, &q, &best)) (void)try_offers(s, &q, &best);
    return best.verdict > FIT_UNKNOWN;
}

/* Returns a task on whose agent the instance fits `without` the tasks that may leave, but not `with` them. */
static const struct task *find_blocker_among(struct sched *s, struct task_list tasks, const struct fit_question *with,
                                             const struct fit_question *without, struct fit_answer *ret)
{
    s->step.sla_looks += tasks.n;
    uint64_t first = tasks.n ? rng_below(&s->rng, tasks.n) : 0;
    for (uint32_t i = 0, end = s->step.sla_looks + SEARCH_LOOKS; i < tasks.n && s->step.sla_looks < end; i++) {
        const struct task *t = tasks.v[(first + i) % tasks.n];
        if (t == with->present || !t->slave_id.p || status_in(t->status, TASKS_STOPPING)) continue;
        if (!job_key_eq(task_job(t), with->config->api->job) || !without->leaves(t, without->arg)) continue;
        struct fit_agent agent = fit_agent_of_task(s, t);
        if (ask(s, with, agent, ret) > FIT_UNKNOWN && ask(s, without, agent, ret) == FIT_YES) return t;
    }
    return NULL;
}

const struct task *fit_find_blocker(struct sched *s, const struct fit_question *q, struct fit_answer *ret)
{
    struct fit_question without = *q, with = *q;
    struct aggregate staying = { 0 }, all = { 0 };
    with.leaves = NULL;
    without.may_preempt = false;
    (void)fit_count_siblings(s, &without, &staying);
    (void)fit_count_siblings(s, &with, &all);

    /* The agent that the instance holds comes first, so that the room of several stops adds up. */
    struct fit_agent own = { 0 };
    struct arena *a = &s->step.scratch;
    const struct hold *h = hold_of(s, q->config->api->job, q->instance);
    if (q->wait && q->wait->hold->state != HOLD_QUEUED) h = q->wait->hold;
    bool has_home = fit_home(s, q->config, q->instance, &own);
    if (h && !has_home) own = hold_agent(s, h);
    struct task_list near = { 0 };
    if (own.host) near = store_host_current_tasks(s->store, own.host->host, LIMIT_HOST_VICTIMS, a);
    const struct task *found = find_blocker_among(s, near, &with, &without, ret);
    if (!found && !has_home)
        found = find_blocker_among(s, store_job_current_tasks(s->store, q->config->api->job, a), &with, &without, ret);
    aggregate_release(&staying);
    aggregate_release(&all);
    return found;
}

bool fit_has_sibling_with_room(struct sched *s, const struct room_wait *w, fit_leaves_fn is_candidate, void *arg)
{
    const struct config *config = w->request.config;
    struct task_list tasks = store_job_current_tasks(s->store, config->api->job, &s->step.scratch);
    s->step.sla_looks += tasks.n;
    uint64_t first = tasks.n ? rng_below(&s->rng, tasks.n) : 0;
    for (uint32_t i = 0, end = s->step.sla_looks + SEARCH_LOOKS; i < tasks.n && s->step.sla_looks < end; i++) {
        const struct task *t = tasks.v[(first + i) % tasks.n];
        if (!t->slave_id.p || !is_candidate(t, arg)) continue;

        /* A rollback returns each instance to its own version. */
        const struct api_job_update_details *d = store_job_of(t)->active_update;
        const struct api_task_config *old = d && update_turned_back(d) ? update_config_before(d, t->instance_id) : NULL;
        struct config *next = old ? hold_intern_config(s, w->hold, old) : config_ref(w->request.config);

        struct fit_question q = fit_question_for(s, next, t->instance_id);
        struct aggregate siblings = { 0 };
        struct fit_answer a;
        q.wait = w;
        if (!config_same_constraints(t->config->api, next->api)) (void)fit_count_siblings(s, &q, &siblings);
        (void)ask(s, &q, fit_agent_of_task(s, t), &a);
        aggregate_release(&siblings);
        config_unref(next);

        /* Count a sibling that could collect only if this wait does not: a second hold would keep more room idle. */
        bool may_collect = a.can_collect || (a.port.is_unseen && store_batch_tasks_on_agents(s->store));
        if (a.verdict == FIT_YES || (may_collect && w->hold->state != HOLD_COLLECTING)) return true;
    }
    return false;
}
