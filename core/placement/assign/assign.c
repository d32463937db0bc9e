/* Assigns the tasks of a group to agents, in two stages.
 *
 * First: does any held offer fit? Offers are found by their index, and vetoes are cached in the group, so a group for
 * which nothing has changed costs nothing. If none fits, the group waits, and competes for the next offers in the order
 * of turns.c.
 *
 * Second: which agent is the best? That may be one whose offer is due, which the task then books. Limit constraints
 * count the tasks that were placed a moment ago, so the tasks of one attempt cannot exceed them together. */
#include "core/base/ipv4.h"
#include "core/base/stats.h"
#include "core/launch/variables.h"
#include "core/operation/operation.h"
#include "core/placement/assign/assignment.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/fit/bookings.h"
#include "core/placement/fit/fixed_ports.h"
#include "core/placement/fit/planned.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/record/facts.h"
#include "core/record/images.h"
#include "core/store/feature_records.h"
#include "core/tasks/tasks.h"
#include "core/placement/fit/retained.h"
#include "core/volumes/layout.h"

#include <assert.h>

/* ---------------- the next offer ---------------- */

static bool may_fit_again(const struct offer_traits *t, const void *group)
{
    const struct group *g = group;
    return attribute_sets_meet(&t->attributes, &g->revived) && traits_may_fit(t, &g->need);
}

static uint32_t next_plain(struct assignment *as, uint32_t from)
{
    struct offers *o = &as->s->placement->offers;
    if (from < as->known_end)
        from = offer_index_next(&o->index, from, as->known_end, may_fit_again, as->group, &as->tests);
    if (from < as->known_end) return from;
    return offer_index_next(&o->index, from, o->plain.n, traits_may_fit, &as->group->need, &as->tests);
}

static bool is_known(const struct group *g, const struct held_offer *o)
{
    return o->seq <= g->known_upto && !attribute_sets_meet(&o->traits.attributes, &g->revived);
}

uint32_t assignment_seek_held(struct assignment *as, uint32_t from)
{
    const struct offers *o = &as->s->placement->offers;
    if (from < o->plain.n) from = next_plain(as, from);
    if (from < o->plain.n) return from;
    while (from < offers_end(o) && is_known(as->group, offers_at(o, from))) from++;
    return from;
}

static bool may_be_chosen(const struct offer_traits *t, const void *assignment)
{
    const struct assignment *as = assignment;
    return (as->match || (t->takes & TAKES_BOOKINGS)) && traits_may_fit_soon(t, &as->group->need);
}

uint32_t assignment_seek_any(struct assignment *as, uint32_t from)
{
    struct offers *o = &as->s->placement->offers;
    if (!as->may_book) return assignment_seek_held(as, from > as->match_at ? from : as->match_at);
    if (from >= o->plain.n) return from;
    return offer_index_next(&o->index, from, o->plain.n, may_be_chosen, as, &as->tests);
}

/* `j` may be NULL. Visits all its tasks if it has extras. */
static void count_extras(struct placed_extras *x, const struct store *store, const struct job *j)
{
    if (!j || !j->n_extra) return;
    x->are_for_drain = !j->active_update;

    for (const struct task *t = NULL; (t = store_job_previous(j, t));) {
        if (!t->slave_id.p || (!t->is_extra && !x->are_for_drain)) continue;
        if (t->is_extra) ++*agent_counts_get(&x->per_agent, agent_key(t->slave_id));

        const struct api_host_attributes *host = store_host(store, t->slave_host);
        if (host && (t->is_extra || host->mode == API_MAINTENANCE_MODE_DRAINING)) aggregate_add(&x->hosts, host, 1);
    }
}

struct assignment *assignment_begin(struct sched *s, struct group *g)
{
    struct assignment *as = ARENA_NEW(&s->step.scratch, struct assignment);
    const struct offers *o = &s->placement->offers;
    as->s = s;
    as->group = g;
    as->known_end = offers_after(o, g->known_upto);
    as->match_at = offers_after(o, g->vetoed_upto);
    if (!g->pinned_host.p) count_extras(&as->extras, s->store, store_job(s->store, g->config->api->job));
    spread_resume(as);
    return as;
}

uint32_t assignment_end(struct assignment *as)
{
    spread_suspend(as, !as->is_exhausted);
    agent_counts_release(&as->extras.per_agent);
    aggregate_release(&as->extras.hosts);
    return assignment_spent(as);
}

/* ---------------- matching ---------------- */

static void record_vetoes(struct assignment *as, const struct vetoes *v)
{
    struct nearest_fit *n = &as->group->nearest;
    placement_count_vetoes(as->s, v);
    int64_t score = vetoes_score(v);

    /* Of equally near vetoes the first stays, except that a check of the shared storage has only its latest result. */
    bool is_check = v->n && v->v[0].type == VETO_CONSTRAINT_MISMATCH && score == SCORE_STORAGE_CHECK;
    if (n->vetoes.n && n->score <= score && !is_check) return;
    if (!n->vetoes.n) n->since_ms = as->s->mono_ms;
    n->vetoes = *v;
    n->score = score;
}

struct fit_question group_question(struct sched *s, struct group *g, enum fit_horizon horizon)
{
    return (struct fit_question){ .config = g->config,
                                  .horizon = horizon,
                                  .force = g->last_resort.is_on ? preemption_force(s, g) : TAKES_VACATED,
                                  .request = &g->request,
                                  .new_volume = g->data.is_pinned ? 0 : g->data.size,
                                  .siblings = group_aggregate(s, g),
                                  .group = g };
}

static bool group_fits(struct sched *s, struct group *g, struct held_offer *o, enum fit_horizon horizon,
                       struct vetoes *ret)
{
    struct fit_question q = group_question(s, g, horizon);
    struct fit_answer a;
    (void)fit_on_agent(s, &q, offer_agent(s, o), &a);
    s->placement->pending.looks_in_step += a.looks / TESTS_PER_LOOK;
    g->last_resort.would_help |= a.force_would_help;
    g->has_met_lack |= a.obstacle == OBSTACLE_LACKS;
    *ret = a.vetoes;
    if (a.obstacle == OBSTACLE_NO_VOLUME_DISK) vetoes_add_shortage(ret, RES_DISK_MB, q.new_volume);
    return a.verdict == FIT_YES;
}

bool group_fits_offer(struct sched *s, struct group *g, struct held_offer *o, struct vetoes *ret)
{
    return group_fits(s, g, o, FIT_OFFERED, ret) && (!g->data.size || data_fits_offer(s, g, o, ret));
}

/* An offer that is enough for the bookings, and enough for the holds, may not be enough for both. */
static bool fits_beside_bookings(struct assignment *as, struct held_offer *o)
{
    struct vetoes v;
    return !o->bookings || !holds_on(as->s, o->offer.hostname) || group_fits(as->s, as->group, o, FIT_DUE, &v);
}

/* Whether the next task can be launched on the offer without taking what others have booked. Records why not. */
static bool fits(struct assignment *as, struct held_offer *o)
{
    struct vetoes v;
    if (!(o->traits.takes & TAKES_LAUNCHES)) return false;
    as->looks += as->group->filter_cost;
    stat_add(as->s->placement->count.veto_evaluated, 1);
    if (group_fits_offer(as->s, as->group, o, &v))
        return !o->bookings || (traits_may_fit(&o->traits, &as->group->need) && fits_beside_bookings(as, o));
    record_vetoes(as, &v);
    return false;
}

enum fit assignment_fit(struct assignment *as, struct held_offer *o)
{
    struct vetoes v;
    if (o == as->match) return FITS_NOW;
    if (!traits_may_fit_soon(&o->traits, &as->group->need)) return FITS_NOT;
    as->looks += as->group->filter_cost;
    struct group *g = as->group;
    if ((o->traits.takes & TAKES_LAUNCHES) && group_fits_offer(as->s, g, o, &v) && fits_beside_bookings(as, o))
        return FITS_NOW;
    if (!as->may_book || !(o->traits.takes & TAKES_BOOKINGS) || !group_fits(as->s, g, o, FIT_DUE, &v)) return FITS_NOT;
    if (g->data.size && !g->data.is_pinned && !sibling_volumes_allow(as->s, g, o, &v)) return FITS_NOT;
    return FITS_SOON;
}

uint32_t assignment_siblings(struct assignment *as, const struct held_offer *o)
{
    as->tests++;
    uint32_t n_tasks = group_tasks_on(as->s, as->group, o, &as->tests);
    const uint32_t *n_extras = as->extras.per_agent.n ? agent_counts_find(&as->extras.per_agent, o->key) : NULL;
    if (!n_extras) return n_tasks;
    return n_tasks > *n_extras ? n_tasks - *n_extras : 0;
}

/* The first held offer that fits; NULL: none, or the evaluation is interrupted. */
static struct held_offer *first_match(struct assignment *as)
{
    const struct offers *all = &as->s->placement->offers;
    for (; (as->match_at = assignment_seek_held(as, as->match_at)) < offers_end(all); as->match_at++) {
        struct held_offer *o = offers_at(all, as->match_at);
        if (o->rank == OFFER_PLAIN && assignment_must_yield(as)) return NULL;
        if (fits(as, o)) return o;
        if (o->rank == OFFER_PLAIN) as->group->vetoed_upto = o->seq;
    }
    return NULL;
}

/* ---------------- why nothing fits ---------------- */

static bool may_be_nearer(const struct offer_traits *t, const void *group)
{
    const struct group *g = group;
    return traits_least_score(t, &g->need) < (g->nearest.vetoes.n ? g->nearest.score : INT64_MAX);
}

/* The index has skipped offers that do not suit. Finds out which of the new ones comes nearest. */
static void find_nearest(struct assignment *as)
{
    struct offers *o = &as->s->placement->offers;
    struct group *g = as->group;
    uint32_t at = offers_after(o, g->nearest.upto);
    for (uint32_t i = 0; i < LIMIT_NEAREST_LOOKS; i += g->filter_cost, at++) {
        at = offer_index_next(&o->index, at, o->plain.n, may_be_nearer, g, &as->tests);
        if (at >= o->plain.n) break;
        const struct held_offer *h = offers_at(o, at);
        bool compared = g->nearest.vetoes.n && traits_may_fit(&h->traits, &g->need);
        if (!compared) (void)fits(as, offers_at(o, at));
    }
    g->nearest.upto = o->seq;
}

/* All offers have a veto now. */
static void remember_vetoes(struct assignment *as)
{
    struct group *g = as->group;
    g->vetoed_upto = g->known_upto = as->s->placement->offers.seq;
    g->revived = (struct attribute_set){ 0 };
    find_nearest(as);
}

/* ---------------- choosing ---------------- */

/* Whether the task may book an agent although it has no held offer to fall back on. Thus no task preempts others while
 * resources are due. */
static bool books_without_match(const struct assignment *as)
{
    const struct group *g = as->group;
    if (g->search.found) return true;
    return !g->request.preemptible && (g->holds || store_job(as->s->store, g->config->api->job)->active_update);
}

/* An instance that grows stays on its agent while other jobs wait. They would take the place that it leaves, and the
 * room that it takes elsewhere may be all that the next instance could grow into. */
static bool grows_in_place(const struct sched *s, const struct hold *h)
{
    const struct task *before = h->predecessor;
    if (h->state != HOLD_COMMITTED || !before || !s->placement->pending.lists[GROUP_WAITING]) return false;
    if (!str_eq(before->slave_id, h->agent_id) || hold_is_covered(s, h, h->agent_id)) return false;
    return placement_same_preferences(before->config->api, h->config->api);
}

/* The next run of a cron job stays where the last one was killed for it. Plans count on the other agents' room. */
static bool continues_cron_run(const struct hold *h)
{
    const struct task *before = h->predecessor;
    if (h->state != HOLD_COMMITTED || !before || !task_was_stopped_for(before, API_STOP_CAUSE_CRON)) return false;
    return before->config == h->config || placement_same_preferences(before->config->api, h->config->api);
}

/* NULL: the instance prefers no agent. */
static const struct hold *preferred_hold(struct sched *s, const struct hold *h)
{
    /* In a rollback each instance returns to its own place, since those of its siblings may have other sizes. */
    const struct hold *retained = retained_place(s, h->config, h->instance);
    if (retained) return retained;

    /* Waiting jobs would take the place that it leaves, and it might take what is kept for a sibling's rollback. */
    if (s->placement->pending.lists[GROUP_WAITING] && retained_for_siblings(s, h->config, h->instance)) return h;

    if (h->has_affinity || h->is_target || h->was_cleared) return h;
    return grows_in_place(s, h) || continues_cron_run(h) ? h : NULL;
}

/* The agent on which the group has preempted, that an updated instance prefers, or to which an instance moves. */
static struct choice choose_held_agent(struct assignment *as)
{
    const struct group *g = as->group;
    const struct hold *h = g->preemption ? g->preemption : g->holds;
    if (!h || h->task->booking) return (struct choice){ 0 };
    if (!g->preemption) h = preferred_hold(as->s, h);
    if (!h) return (struct choice){ 0 };
    struct held_offer *o = hold_agent(as->s, h).offer;
    if (!o || o->rank == OFFER_RESTING) return (struct choice){ 0 };

    /* On a host that is going into maintenance, the instance would be stopped a second time. */
    if (!g->preemption && o->rank != OFFER_PLAIN) return (struct choice){ 0 };
    as->match = NULL;
    enum fit fit = assignment_fit(as, o);
    return (struct choice){ fit == FITS_NOT ? NULL : o, fit };
}

/* An instance that moves waits a little for the offer of its target. Any other agent could be the one that it has
 * left. */
static bool awaits_target(const struct sched *s, const struct group *g)
{
    enum { TARGET_MS = 15 * 1000 };
    const struct hold *h = g->holds;
    if (!h || !h->is_target || h->task->booking) return false;
    const struct held_offer *o = hold_agent(s, h).offer;
    return (!o || o->rank == OFFER_PLAIN) && task_age_ms(s, store_task(s->store, h->task->id)) < TARGET_MS;
}

/* The agent goes to the task of the group that holds room there, or else to one that has run before. */
static void put_holder_first(struct sched *s, struct group *g, struct held_offer *o)
{
    struct pending_task *first = g->unbooked, *chosen = first;
    if (!first->hold && !g->holds->task->booking) chosen = g->holds->task;

    /* The victims are not stopped in vain while the group has other tasks. */
    if (g->preemption && chosen->hold == g->preemption) chosen = chosen == first && first->next ? first->next : first;

    struct fit_agent agent = offer_agent(s, o);
    struct fit_question q = { .config = g->config, .group = g };
    const struct hold *own = holds_own(holds_on(s, o->offer.hostname), &q, &agent);
    if (own && own->task) chosen = own->task;

    /* The agent was chosen for a task that may book it, or for one that may not. */
    bool has_waited = chosen->has_waited;
    chosen->has_waited = first->has_waited;
    first->has_waited = has_waited;
    pending_put_first(chosen);
}

static struct choice choose_agent(struct assignment *as)
{
    struct sched *s = as->s;
    struct group *g = as->group;
    struct choice c = { 0 };
    bool may_book = s->config.max_offer_wait > 0 && !g->unbooked->has_waited;
    if (may_book != as->may_book) as->best = NULL;
    as->may_book = may_book;
    as->share_left = 0;
    if (g->data.is_pinned || g->pinned_host.p) return pinned_choose(as);

    c = choose_held_agent(as);
    if (c.agent || awaits_target(s, g)) return c;

    as->match = first_match(as);
    if (as->is_interrupted) return c;
    if (!as->match) remember_vetoes(as);
    if (!as->match && !(may_book && books_without_match(as))) return c;

    if (policy_takes_first(&g->policy)) c = spread_choose(as);
    return c.agent || as->is_interrupted ? c : best_choose(as);
}

/* ---------------- placing ---------------- */

/* The tables of tasks are far larger than the CPU cache. Fetches what the next placements will look up. */
static void fetch_next_tasks(const struct sched *s, const struct pending_task *next)
{
    if (!next) return;
    store_fetch_task_slot(s->store, next->by_id.hash);
    if (!next->next) return;
    store_fetch_task_bucket(s->store, next->next->by_id.hash);
    table_fetch_bucket(&s->placement->pending.by_id, next->next->by_id.hash);
    __builtin_prefetch(next->next->next);
}

static bool is_released(const struct sched *s, const struct task *t)
{
    if (!config_plan(t->config)->in_docker) return false;
    return job_membership(s, store_job_of(t)->text) != NULL;
}

/* For launch_task.wall_address. */
static struct str address_for_wall(const struct sched *s, const struct task *t, struct arena *a)
{
    if (!s->config.closed_environments) return (struct str){ 0 };
    const struct api_feature_record *r = store_record(s->store, API_RECORD_KIND_JOB_ADDRESS, store_job_of(t)->text);
    return r && r->job_address ? arena_strf(a, "%.*s", STR_ARG(r->job_address->address)) : STR("");
}

void group_place_next(struct sched *s, struct group *g, struct held_offer *o)
{
    fetch_next_tasks(s, g->unbooked->next);
    const struct task *t = store_task(s->store, g->unbooked->id);
    assert(t && t->status == API_SCHEDULE_STATUS_PENDING);
    assert(t->config == g->config);
    if (config_has_storage(g->config) && storage_delays_launch(s, t, o)) {
        booking_add(s, g, o);
        return;
    }
    const struct carve *volume = g->data.size ? data_take(s, g, o) : NULL;
    if (g->data.size && !volume) {
        booking_add(s, g, o);
        return;
    }
    job_hosts_on_placed(s, g, o);

    const struct request *r = &g->request;
    const struct api_resource *resource = g->config->api->resources;
    uint32_t n_ports = (uint32_t)(r->task[RES_PORTS] / MILLI);
    uint32_t *ports = ARENA_ARRAY(&s->step.scratch, uint32_t, n_ports);
    struct assigned_port *assigned = ARENA_ARRAY(&s->step.scratch, struct assigned_port, n_ports);
    bag_pick_ports(&o->bag, r->revocable, &s->config, n_ports, ports, &s->rng);
    for (uint32_t i = 0; i < n_ports; i++, resource++) {
        while (!resource->named_port.p) resource++;
        assigned[i] = (struct assigned_port){ resource->named_port, (int32_t)ports[i] };
    }
    if (n_ports) fixed_ports_assign(s->store, g->config, &o->bag, r->revocable, ports, assigned, n_ports);
    ports_prefer_longest_free(s, g->config, o, r->revocable, ports, assigned, n_ports);

    s->step.placed += variables_extra_work(g->secrets.list);
    struct carves task = { 0 }, executor = { 0 };
    bag_take(&o->bag, r, ports, n_ports, &s->config, &o->arena, &task, &executor);
    const struct task *now = task_assign(s, t, o->offer.agent_id, o->offer.hostname, assigned, n_ports);
    const struct api_persistent_volume *v =
        volume ? store_instance_volume(s->store, task_job(now), now->instance_id) : NULL;
    offer_use(
        s, o,
        &(struct launch_task){ .task = now,
                               .plan = v ? volume_plan_for(v, now->config, &o->arena) : NULL,
                               .tier = r->tier,
                               .volume = volume,
                               .image = image_of_launch(s, now->config, host_is_loopback(now->slave_host), &o->arena),
                               .pull = operations_pull_for(s, now) ? PULL_ALWAYS : PULL_IF_MISSING,
                               .is_released = is_released(s, now),
                               .wall_address = address_for_wall(s, now, &o->arena),
                               .secrets = secret_list_copy(g->secrets.list, &o->arena),
                               .task_resources = task.v,
                               .n_task_resources = task.n,
                               .executor_resources = executor.v,
                               .n_executor_resources = executor.n });
    if (planned_any(s)) planned_use(s, g->name, offer_host(s, o), g->unbooked->hold);
    if (g->unbooked->hold) hold_on_placed(s, g->unbooked->hold, offer_agent(s, o));
    pending_wait_end(s, g);
    pending_remove(s, now->id);
}

/* The next tasks usually go to the next offers, one each. These are seldom in the processor's cache. */
static void fetch_next_offers(const struct assignment *as, uint32_t n)
{
    struct offers *all = &as->s->placement->offers;
    struct held_offer *v[STORE_FETCHED_AT_ONCE];
    struct str agents[STORE_FETCHED_AT_ONCE], hosts[STORE_FETCHED_AT_ONCE];
    uint32_t found = 0;
    if (as->group->spread.level > 1) return;
    uint32_t tests = 0, from = as->spread_at > as->match_at ? as->spread_at : as->match_at;
    from = offer_index_next(&all->index, from, all->plain.n, traits_may_fit, &as->group->need, &tests);
    for (uint32_t at = from; at < all->plain.n && found < n && found < STORE_FETCHED_AT_ONCE; at++)
        if ((v[found] = all->plain.v[at])) __builtin_prefetch(v[found++]);
    if (!found) return;
    for (uint32_t i = 0; i < found; i++) {
        agents[i] = v[i]->offer.agent_id;
        hosts[i] = v[i]->offer.hostname;
        __builtin_prefetch(agents[i].p);
        __builtin_prefetch(v[i]->bag.v);
        __builtin_prefetch(&v[i]->traits);
        __builtin_prefetch(&v[i]->by_id);
        __builtin_prefetch(v[i]->offer.attributes);
        __builtin_prefetch(v[i]->host);
        __builtin_prefetch(v[i]->slots);
        if (v[i]->is_held) table_fetch_bucket(&all->by_id.table, v[i]->by_id.link.hash);
    }
    store_fetch_agents(as->s->store, agents, hosts, found);
    for (uint32_t i = 0; i < found; i++) {
        const struct api_host_attributes *h = offer_host(as->s, v[i]);
        if (h) __builtin_prefetch(h->attributes);
    }
}

struct attempt assignment_attempt(struct sched *s, struct assignment *as, uint32_t max_tasks)
{
    struct group *g = as->group;
    uint32_t unbooked = g->n_tasks - g->n_booked;
    struct attempt result = { .tried = unbooked < max_tasks ? unbooked : max_tasks };
    stat_add(s->placement->count.attempts_fired, result.tried);
    if (!g->pinned_host.p && !g->data.is_pinned) fetch_next_offers(as, result.tried);
    for (; result.placed < result.tried; result.placed++) {
        struct choice c = choose_agent(as);
        if (c.agent && g->holds) put_holder_first(s, g, c.agent);
        if (c.agent) c = retry_choose(as, c);
        as->is_exhausted = !c.agent && !as->is_interrupted;
        if (!c.agent) break;
        if (c.fit == FITS_NOW)
            group_place_next(s, g, c.agent);
        else
            booking_add(s, g, c.agent);
    }
    stat_add(s->placement->count.attempts_no_match, result.tried - result.placed);
    return result;
}
