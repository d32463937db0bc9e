#include "core/placement/instance_claims.h"

#include "core/base/limits.h"
#include "core/placement/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/volumes/volumes.h"

#include <assert.h>
#include <utlist.h>

/* Terminal tasks of a job among which a predecessor is looked for. Claims that cost as much as a run of the filter. */
enum { PREDECESSOR_LOOKS = 64, CLAIMS_PER_LOOK = 20 };
/* By so much an offer may precede the status update that explains it. */
enum { DOUBT_MS = 2000 };

/* ---------------- hosts ---------------- */

struct claimed_host {
    struct map_link by_name; /* first member */
    struct claim *claims;
    bool is_awaited;
    struct map withheld;        /* struct withheld_agent */
    struct sched_timer release; /* set when a claim has ended or shrunk */
    char name[];
};

/* Groups cache their vetoes, so an agent that a claim has kept from them must be shown to them again. */
struct withheld_agent {
    struct map_link by_id; /* first member */
    char id[];
};

static struct claimed_host *find_host(const struct sched *s, struct str name)
{
    const struct map *hosts = &s->placement->claims.hosts;
    return hosts->first ? (struct claimed_host *)map_find(hosts, name) : NULL;
}

static struct claimed_host *get_host(struct sched *s, struct str name)
{
    struct claimed_host *h = find_host(s, name);
    if (h) return h;
    h = xcalloc(1, sizeof(*h) + name.n + 1);
    map_add(&s->placement->claims.hosts, &h->by_name, (struct str){ memcpy(h->name, name.p, name.n), name.n });
    return h;
}

static void note_withheld(struct claimed_host *h, struct str agent_id)
{
    if (!agent_id.p || map_find(&h->withheld, agent_id)) return;
    struct withheld_agent *a = xcalloc(1, sizeof(*a) + agent_id.n + 1);
    map_add(&h->withheld, &a->by_id, (struct str){ memcpy(a->id, agent_id.p, agent_id.n), agent_id.n });
}

static void on_release(struct sched *s, struct sched_timer *t)
{
    struct claimed_host *h = container_of(t, struct claimed_host, release);
    while (h->withheld.first) {
        struct map_link *agent = h->withheld.first;
        map_remove(&h->withheld, agent);
        offers_renew(s, agent->key);
        free(agent);
    }
    if (h->claims || h->is_awaited) return;
    map_remove(&s->placement->claims.hosts, &h->by_name);
    free(h);
}

/* Later, because offers must not change their positions while a group is evaluated. */
static void release_soon(struct sched *s, struct claimed_host *h)
{
    if (!sched_timer_is_set(&h->release)) sched_timer_set(s, &h->release, TIMER_NEEDS_NOTHING, 0, on_release);
}

bool claims_exist(const struct sched *s, struct str host)
{
    const struct claimed_host *h = find_host(s, host);
    return h && h->claims;
}

void claims_await(struct sched *s, struct str host)
{
    get_host(s, host)->is_awaited = true;
}

void claims_settle(struct sched *s, struct str host)
{
    struct claimed_host *h = find_host(s, host);
    if (!h || !h->is_awaited) return;
    h->is_awaited = false;
    release_soon(s, h);
}

/* ---------------- the claimant ---------------- */

static struct str instance_name(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    return arena_strf(&s->step.scratch, "%.*s/%.*s/%.*s/%d", STR_ARG(job->role), STR_ARG(job->environment),
                      STR_ARG(job->name), instance);
}

static bool may_claim(const struct config *config)
{
    return config_is_pinned(config) || config_fixed_ports(config);
}

struct claim *claim_of(struct sched *s, const struct task *t)
{
    const struct map *all = &s->placement->claims.by_instance;
    if (!all->first || !may_claim(t->config)) return NULL;
    return (struct claim *)map_find(all, instance_name(s, task_job(t), t->instance_id));
}

void claim_leave(struct group *g)
{
    if (g->claim) g->claim->group = NULL;
    g->claim = NULL;
}

void claim_join(struct claim *c, struct group *g)
{
    if (c->group) claim_leave(c->group);
    c->group = g;
    g->claim = c;
}

struct str claim_host(const struct claim *c)
{
    return c->host->by_name.key;
}

void claims_wake(struct sched *s, struct str host)
{
    const struct claimed_host *h = find_host(s, host);
    for (const struct claim *c = h ? h->claims : NULL; c; c = c->next)
        if (c->group) pending_wake_group(s, c->group);
}

/* ---------------- who has a claim ---------------- */

/* What an instance should have. */
struct demand {
    enum claim_kind kind;
    struct str host;
    const struct api_persistent_volume *volume;
    bool volume_is_offered;
    const struct task *predecessor;
};

static bool holds_fixed_port(const struct task *t, const struct config *config)
{
    for (uint32_t i = 0; config_fixed_ports(config) && i < t->n_ports; i++)
        if (config_fixed_port_index(config, t->ports[i].port) >= 0) return true;
    return false;
}

/* By a kill, a stop or scaling down. */
static bool was_given_up(const struct task *terminal)
{
    for (uint32_t i = 0; i < terminal->n_events; i++)
        if (terminal->events[i].status == API_SCHEDULE_STATUS_KILLING) return !task_killing_update(terminal).p;
    return false;
}

/* NULL unless the instance's task replaces another one. `c` is its claim so far, or NULL. */
static const struct task *find_predecessor(const struct sched *s, const struct task *t, const struct claim *c)
{
    if (t->slave_id.p) return t;
    const struct task *ancestor = store_task(s->store, t->ancestor_id);
    if (ancestor && ancestor->slave_id.p) return ancestor;
    if (c) return c->predecessor;

    /* The tasks that an update or core/per_agent creates have no ancestor. */
    const struct job *j = store_job_of(t);
    const struct task *last = store_job_last_terminal(j);
    for (int i = 0; last && last->instance_id != t->instance_id; i++)
        last = i < PREDECESSOR_LOOKS ? store_job_previous(j, last) : NULL;
    if (!last || !last->slave_id.p || !last->config->api->is_service) return NULL;
    return t->config->is_per_agent || !was_given_up(last) ? last : NULL;
}

/* Returns false if a task with this config can run anywhere. d->predecessor must be set. */
static bool find_host_of(const struct sched *s, const struct config *config, int32_t instance, struct demand *d)
{
    if (task_data_mb(config->api)) {
        d->volume = store_instance_volume(s->store, config->api->job, instance);
        if (!d->volume || volume_has_other_role(s, d->volume)) return false;
        const struct held_offer *o = data_agent(s, d->volume);
        d->volume_is_offered = o && volume_in_offer(d->volume, &o->offer);
        d->kind = CLAIM_VOLUME;
        d->host = d->volume->host;
        return true;
    }
    if (config->is_per_agent) {
        const struct api_host_attributes *host = store_numbered_host(s->store, instance);
        if (!host) return false;
        d->kind = CLAIM_AGENT;
        d->host = host->host;
        return true;
    }
    if (!d->predecessor || !d->predecessor->slave_host.p || !holds_fixed_port(d->predecessor, config)) return false;
    d->kind = CLAIM_PORT;
    d->host = d->predecessor->slave_host;
    return true;
}

/* Mesos may offer the resources of a task before the scheduler knows that it has terminated. */
static bool has_left(const struct sched *s, const struct task *t, const struct demand *d)
{
    assert(t->slave_id.p);
    if (d->kind == CLAIM_VOLUME) return d->volume_is_offered;
    if (t->status == API_SCHEDULE_STATUS_PARTITIONED) return true;

    /* The host has been rebooted, and has another agent. */
    return d->kind == CLAIM_AGENT && !str_eq(store_host(s->store, d->host)->slave_id, t->slave_id);
}

static void leave_host(struct sched *s, struct claim *c)
{
    DL_DELETE(c->host->claims, c);
    release_soon(s, c->host);
    if (c->group) pending_wake_group(s, c->group);
}

static void drop(struct sched *s, struct claim *c)
{
    leave_host(s, c);
    if (c->group) claim_leave(c->group);
    sched_timer_cancel(s, &c->recheck);
    map_remove(&s->placement->claims.by_instance, &c->by_instance);
    if (c->predecessor) task_unref(c->predecessor);
    config_unref(c->config);
    free(c);
}

static struct claim *add(struct sched *s, struct str name, int32_t instance)
{
    struct instance_claims *all = &s->placement->claims;
    struct claim *c = xcalloc(1, sizeof(*c) + name.n + 1);
    c->instance = instance;
    c->seq = ++all->seq;
    map_add(&all->by_instance, &c->by_instance, (struct str){ memcpy(c->name, name.p, name.n), name.n });
    return c;
}

static void set_demand(struct sched *s, struct claim *c, struct config *config, const struct demand *d)
{
    if (!c->host || !str_eq(claim_host(c), d->host)) {
        if (c->host) leave_host(s, c);
        c->host = get_host(s, d->host);
        DL_APPEND(c->host->claims, c);
    }
    if (c->config && c->config != config) release_soon(s, c->host);
    c->kind = d->kind;
    c->prospect = PROSPECT_UNKNOWN;
    c->volume_agent = d->volume ? agent_key(d->volume->agent_id) : 0;

    /* The new references come first: they may be the old ones. */
    (void)config_ref(config);
    if (d->predecessor) (void)task_ref(d->predecessor);
    if (c->config) config_unref(c->config);
    if (c->predecessor) task_unref(c->predecessor);
    c->config = config;
    c->predecessor = d->predecessor;

    request_init(&c->request, config->api, &s->config);
    c->occupied = (struct request){ 0 };
    if (d->volume && d->volume->state == API_VOLUME_STATE_CREATING && !d->volume_is_offered) {
        c->request.task[RES_DISK_MB] += d->volume->size_mb * MILLI;
        c->request.total[RES_DISK_MB] += d->volume->size_mb * MILLI;
    }
}

static void review(struct sched *s, const struct api_job_key *job, int32_t instance, bool begins_doubt);

/* No agent reports a launch that a leader has taken with it. Reconciliation finds that out later. */
static void on_recheck(struct sched *s, struct sched_timer *t)
{
    const struct claim *c = container_of(t, struct claim, recheck);
    review(s, c->config->api->job, c->instance, c->predecessor->status == API_SCHEDULE_STATUS_ASSIGNED);
}

/* The config with which the instance will start next, as a counted reference; NULL: it will not. */
static struct config *next_config(struct sched *s, const struct task *t)
{
    if (!t || task_is_leaving(t)) return NULL;
    if (t->status != API_SCHEDULE_STATUS_KILLING) return config_ref(t->config);
    const struct api_task_config *replacement = replacement_config(s, t);
    return replacement ? store_intern_config(s->store, replacement) : NULL;
}

/* `begins_doubt`: the instance's task may have terminated, and its status update may be on its way. */
static void review(struct sched *s, const struct api_job_key *job, int32_t instance, bool begins_doubt)
{
    struct str name = instance_name(s, job, instance);
    struct claim *c = (struct claim *)map_find(&s->placement->claims.by_instance, name);
    const struct job *j = store_job(s->store, job);
    const struct task *t = j ? store_job_instance(j, instance) : NULL;
    struct config *config = next_config(s, t);

    struct demand d = { .predecessor = config ? find_predecessor(s, t, c) : NULL };
    bool is_bound = config && find_host_of(s, config, instance, &d);
    bool is_doubted = begins_doubt || (c && sched_timer_is_set(&c->recheck));
    bool is_there = is_bound && t->slave_id.p && !is_doubted && !has_left(s, t, &d);

    /* A task that is on its agent needs no claim, unless an update replaces it by one that may be larger. */
    if (!is_bound || (is_there && t->status != API_SCHEDULE_STATUS_KILLING)) {
        if (c) drop(s, c);
        if (config) config_unref(config);
        return;
    }

    if (!c) c = add(s, name, instance);
    set_demand(s, c, config, &d);
    config_unref(config);
    if (is_there) request_init(&c->occupied, t->config->api, &s->config);
    if (begins_doubt) sched_timer_set(s, &c->recheck, TIMER_NEEDS_NOTHING, DOUBT_MS, on_recheck);
    if (!t->slave_id.p) sched_timer_cancel(s, &c->recheck);

    /* The task has got its volume while it was pending. */
    struct pending_task *waiting = d.volume && !c->group ? pending_find(s, t->id) : NULL;
    if (waiting) claim_join(c, waiting->group);
}

void claims_review(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    review(s, job, instance, false);
}

void claims_on_task_changed(struct sched *s, const struct task *t)
{
    if (may_claim(t->config)) claims_review(s, task_job(t), t->instance_id);
}

void claims_look_for_departures(struct sched *s, const struct offer *offer)
{
    if (!store_next_agent_number(s->store) && !store_has_fixed_ports(s->store)) return;
    struct held_offer arrived = { 0 };
    const struct held_offer *known = offers_find_agent(s, offer->agent_id);
    milli offered[2][RES_KINDS] = { { 0 } };
    bag_init(&arrived.bag, offer, &s->step.scratch);
    bag_add_available(&arrived.bag, &s->config, 1, offered);
    milli unexpected_mb = (offered[0][RES_RAM_MB] - (known ? known->incoming[0][RES_RAM_MB] : 0)) / MILLI;
    if (unexpected_mb <= 0) return;

    struct task_list tasks = store_host_current_tasks(s->store, offer->hostname, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        bool frees_port = config_fixed_ports(t->config) && str_eq(t->slave_id, offer->agent_id) &&
                          offer_has_port(&arrived, t->config->ports->fixed[0].number);
        if (frees_port || (t->config->is_per_agent && t->config->usage.ram_mb <= unexpected_mb))
            review(s, task_job(t), t->instance_id, true);
    }
}

void claims_on_offer(struct sched *s, const struct held_offer *o)
{
    for (uint32_t i = 0; i < o->offer.n_volumes; i++) {
        const struct api_persistent_volume *v = store_volume(s->store, o->offer.volumes[i].id);
        if (v) claims_review(s, v->job, v->instance);
    }
    const struct claimed_host *h = find_host(s, o->offer.hostname);
    for (struct claim *c = h ? h->claims : NULL; c; c = c->next) c->prospect = PROSPECT_UNKNOWN;
}

void claims_on_new_tiers(struct sched *s)
{
    for (struct map_link *l = s->placement->claims.by_instance.first, *next; l; l = next) {
        next = l->next;
        const struct claim *c = (struct claim *)l;
        claims_review(s, c->config->api->job, c->instance);
    }
}

void claims_release(struct sched *s)
{
    struct instance_claims *all = &s->placement->claims;
    for (struct map_link *l = all->by_instance.first, *next; l; l = next) {
        next = l->next;
        drop(s, (struct claim *)l);
    }
    for (struct map_link *l = all->hosts.first, *next; l; l = next) {
        next = l->next;
        struct claimed_host *h = (struct claimed_host *)l;
        h->is_awaited = false;
        sched_timer_cancel(s, &h->release);
        on_release(s, &h->release);
    }
}

/* ---------------- what a claim holds ---------------- */

/* The agent that a task asks about. */
struct place {
    struct claimed_host *claims;
    const struct api_host_attributes *host;
    struct str agent_id;
    uint64_t key;
    const struct held_offer *offer; /* NULL: nothing is free */
};

static bool is_on_agent(const struct claim *c, const struct place *at)
{
    if (c->host != at->claims) return false;
    if (c->kind == CLAIM_VOLUME) return c->volume_agent == at->key;
    return c->kind == CLAIM_PORT || str_eq(at->host->slave_id, at->agent_id);
}

/* Mesos does not say what an agent has in all. It has at least what is free, and what our tasks use. */
static bool is_large_enough(struct sched *s, const struct claim *c, const struct place *at)
{
    const struct request *r = &c->request;
    struct request used = { 0 };
    milli all[2][RES_KINDS] = { { 0 } };
    if (at->offer) {
        memcpy(all, at->offer->incoming, sizeof(all));
        bag_add_available(&at->offer->bag, &s->config, 1, all);
    }
    struct task_list tasks = store_host_current_tasks(s->store, at->host->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->placement->pending.looks_in_step += tasks.n / CLAIMS_PER_LOOK;
    for (uint32_t i = 0; i < tasks.n; i++) {
        request_init(&used, tasks.v[i]->config->api, &s->config);
        outlook_add(s, all, &used, 1);
    }

    /* The resources of the predecessor may still be on their way back. */
    used = (struct request){ 0 };
    if (c->predecessor && str_eq(c->predecessor->slave_id, at->agent_id))
        request_init(&used, c->predecessor->config->api, &s->config);
    for (int k = 0; k < RES_KINDS; k++)
        if (r->total[k] > all[r->revocable][k] && r->total[k] > used.total[k]) return false;
    return true;
}

static bool could_start(struct sched *s, const struct claim *c, const struct place *at)
{
    if (!filter_host(at->host, c->config->api)) return false;

    bool had_ports = c->predecessor && holds_fixed_port(c->predecessor, c->config);
    struct port_obstacle port = { 0 };
    if (!had_ports)
        port = fixed_port_obstacle(s, c->config, at->offer, at->host->host, at->agent_id, NULL, NULL,
                                   &s->placement->pending.looks_in_step);
    if (port.port && !port.holder) return false;
    return is_large_enough(s, c, at);
}

static bool has_prospect(struct sched *s, struct claim *c, const struct place *at)
{
    if (c->prospect == PROSPECT_UNKNOWN || c->prospect_agent != at->key)
        c->prospect = could_start(s, c, at) ? PROSPECT_CAN_START : PROSPECT_NONE;
    c->prospect_agent = at->key;
    return c->prospect == PROSPECT_CAN_START;
}

/* A total order, so that claims which do not fit together never wait for each other. */
static bool comes_before(const struct claim *a, const struct claim *b)
{
    if (a->request.preemptible != b->request.preemptible) return b->request.preemptible;

    /* The instance that has run there last keeps its place. */
    int64_t a_ms = a->predecessor ? task_last_event_ms(a->predecessor) : 0;
    int64_t b_ms = b->predecessor ? task_last_event_ms(b->predecessor) : 0;
    if (a_ms != b_ms) return a_ms > b_ms;
    return a->seq < b->seq;
}

static void add_claim(const struct sched *s, struct claimed *sum, const struct claim *c, const struct contender *who)
{
    bool revocable = who->request->revocable;
    for (int k = 0; k < RES_KINDS; k++) {
        milli more = victim_frees(s, &c->request, k, revocable) - victim_frees(s, &c->occupied, k, revocable);
        if (more <= 0) continue;
        sum->amount[k] += more;
        sum->example = c;
    }
    for (uint32_t i = 0; config_fixed_ports(who->config) && i < config_fixed_ports(c->config); i++) {
        int32_t at = config_fixed_port_index(who->config, (int32_t)c->config->ports->fixed[i].number);
        if (at < 0) continue;
        sum->port = &who->config->ports->fixed[at];
        sum->example = c;
    }
}

enum booked_claims { COUNT_BOOKED, SKIP_BOOKED };

static struct claimed sum_claims(struct sched *s, const struct contender *who, const struct place *at,
                                 enum booked_claims booked)
{
    struct claimed sum = { 0 };
    const struct claim *own = who->own && is_on_agent(who->own, at) ? who->own : NULL;
    uint32_t n = 0;
    for (struct claim *c = at->claims->claims; c; c = c->next, n++) {
        if (c == who->own || !is_on_agent(c, at)) continue;

        /* A contender with a claim here yields only to those that come before it. */
        if (own && comes_before(own, c)) continue;

        if (who->skips_stopping && c->predecessor && c->predecessor->status == API_SCHEDULE_STATUS_KILLING) continue;

        /* The instances in a plan take the place of the job's present ones. */
        if (who->is_plan && job_key_eq(c->config->api->job, who->config->api->job)) continue;

        const struct booking *booking = c->group && c->group->head ? c->group->head->booking : NULL;
        if (booked == SKIP_BOOKED && booking && booking->agent == at->offer) continue;

        /* A less important claim binds only a contender that has none here, and does not ask to override it. */
        bool is_weaker = is_more_important(who->config->api, who->request, c->config->api, &c->request);
        if (is_weaker && (own || who->overrides)) continue;

        if (!has_prospect(s, c, at)) continue;
        sum.can_override |= is_weaker;
        add_claim(s, &sum, c, who);
    }
    s->placement->pending.looks_in_step += n / CLAIMS_PER_LOOK;
    if (sum.example) note_withheld(at->claims, at->agent_id);
    return sum;
}

struct claimed claims_beyond_bookings(struct sched *s, const struct contender *who, struct str host,
                                      struct str agent_id, const struct held_offer *o)
{
    struct place at = { .claims = find_host(s, host), .agent_id = agent_id, .offer = o };
    if (at.claims && agent_id.p) at.host = store_host(s->store, host);
    if (!at.host) return (struct claimed){ 0 };
    at.key = agent_key(agent_id);
    return sum_claims(s, who, &at, SKIP_BOOKED);
}

/* ---------------- other tasks ---------------- */

/* `free` is what the agent has for the group's tasks. */
static bool leaves_enough(struct sched *s, struct group *g, const struct held_offer *o, const milli free[RES_KINDS],
                          enum booked_claims booked, struct vetoes *ret)
{
    struct place at = { find_host(s, o->offer.hostname), store_host(s->store, o->offer.hostname), o->offer.agent_id,
                        o->key, o };
    assert(at.claims);
    if (!at.host) return true;
    if (at.claims->is_awaited && !(g->claim && g->claim->host == at.claims)) {
        note_withheld(at.claims, at.agent_id);
        vetoes_add_shortage(ret, RES_CPUS, g->request.total[RES_CPUS]);
        return false;
    }

    bool has_preempted = g->reservation && g->reservation->host.p && str_eq(g->reservation->agent->id, at.agent_id);
    struct contender who = { g->config, &g->request, g->claim, .overrides = g->last_resort.is_on || has_preempted };
    struct claimed claimed = sum_claims(s, &who, &at, booked);
    for (int k = 0; k < RES_KINDS; k++) {
        milli missing = g->request.total[k] + claimed.amount[k] - free[k];
        if (g->request.total[k] && claimed.amount[k] && missing > 0)
            vetoes_add_shortage(ret, (enum resource_kind)k, missing);
    }
    if (claimed.port) vetoes_add_port(ret, claimed.port->label);
    g->last_resort.would_help |= ret->n && claimed.can_override;
    return !ret->n;
}

/* Only the offer counts. What is expected beyond it may be in it already, or go to another framework. */
bool claims_allow_launch(struct sched *s, struct group *g, const struct held_offer *o, struct vetoes *ret)
{
    assert(!ret->n);
    if (!find_host(s, o->offer.hostname)) return true;
    milli offered[2][RES_KINDS] = { { 0 } };
    bag_add_available(&o->bag, &s->config, 1, offered);
    return leaves_enough(s, g, o, offered[g->request.revocable], COUNT_BOOKED, ret);
}

bool claims_allow_booking(struct sched *s, struct group *g, const struct held_offer *o)
{
    struct vetoes vetoes = { 0 };
    if (!find_host(s, o->offer.hostname)) return true;
    return leaves_enough(s, g, o, o->traits.free[g->request.revocable], SKIP_BOOKED, &vetoes);
}
