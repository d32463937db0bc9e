#include "core/placement/preemption/victim_index.h"

#include "core/base/limits.h"
#include "core/placement/placement_impl.h"

#include <assert.h>

/* A host has one agent, except in test clusters. There, some of its agents are enough. */
enum { HOST_AGENTS = 8 };

static struct victim_index *index_of(const struct sched *s)
{
    return &s->placement->victim_index;
}

/* ---------------- the list ---------------- */

/* Closes the gaps, or allocates more memory if there are few. */
static void make_room(struct victim_index *x)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < x->n; i++) {
        if (!x->v[i].agent) continue;
        x->v[i].agent->at = n;
        x->v[n++] = x->v[i];
    }
    x->n = n;
    if (n <= x->cap / 2 && x->cap) return;
    x->cap = x->cap ? 2 * x->cap : 64;
    x->v = xrealloc(x->v, x->cap * sizeof(struct listed_agent));
}

static void append(struct victim_index *x, struct agent_victims *a)
{
    if (x->n == x->cap) make_room(x);
    a->at = x->n;
    a->is_stale = true;
    x->v[x->n++] = (struct listed_agent){ ++x->seq, a };
}

/* The first position after seq. */
static uint32_t position_after(const struct victim_index *x, uint64_t seq)
{
    uint32_t low = 0, high = x->n;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (x->v[mid].seq <= seq)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* ---------------- agents ---------------- */

static void add(struct victim_index *x, struct str id, struct str host)
{
    struct agent_victims *a = xcalloc(1, sizeof(*a) + id.n + host.n);
    memcpy(a->bytes, id.p, id.n);
    memcpy(a->bytes + id.n, host.p, host.n);
    a->agent_id = (struct str){ a->bytes, id.n };
    a->host = (struct str){ a->bytes + id.n, host.n };
    HASH_ADD_KEYPTR(hh, x->agents, a->agent_id.p, a->agent_id.n, a);
    append(x, a);
}

static void drop(struct victim_index *x, struct agent_victims *a)
{
    x->v[a->at].agent = NULL;
    HASH_DEL(x->agents, a);
    free(a->classes);
    free(a);
}

void victim_index_touch(struct sched *s, struct str agent_id, struct str host)
{
    struct victim_index *x = index_of(s);
    struct agent_victims *a = NULL;
    if (!s->config.enable_preemptor || !agent_id.p) return;
    HASH_FIND(hh, x->agents, agent_id.p, agent_id.n, a);
    if (!a && host.p) add(x, agent_id, host);
    if (!a || (a->is_stale && x->v[a->at].seq > x->looked)) return; /* nobody has seen the last change yet */
    x->v[a->at].agent = NULL;
    append(x, a);
}

/* The agents of these tasks, at most HOST_AGENTS. */
static uint32_t agents_of(const struct task_list *l, struct str *agents)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < l->n && n < HOST_AGENTS; i++) {
        uint32_t k = 0;
        while (k < n && !str_eq(agents[k], l->v[i]->slave_id)) k++;
        if (k == n && l->v[i]->slave_id.p) agents[n++] = l->v[i]->slave_id;
    }
    return n;
}

static uint32_t touch_agents(struct sched *s, struct str host)
{
    struct str agents[HOST_AGENTS];
    struct task_list l = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = agents_of(&l, agents); i; i--) victim_index_touch(s, agents[i - 1], host);
    return l.n;
}

void victim_index_touch_host(struct sched *s, struct str host)
{
    if (s->config.enable_preemptor) touch_agents(s, host);
}

bool victim_index_fill(struct sched *s, uint32_t *looks, uint32_t limit)
{
    struct victim_index *x = index_of(s);
    while (!x->is_complete && *looks < limit) {
        struct str at = { x->at.len ? buf_cstr(&x->at) : NULL, (uint32_t)x->at.len };
        const struct api_host_attributes *host = store_next_host(s->store, at);
        x->is_complete = !host;
        if (!host) break;
        buf_reset(&x->at);
        buf_add_str(&x->at, host->host);
        *looks += 1 + touch_agents(s, host->host);
    }
    return x->is_complete;
}

void victim_index_forget(struct sched *s)
{
    index_of(s)->era++;
}

void victim_index_release(struct victim_index *x)
{
    while (x->agents) drop(x, x->agents);
    free(x->v);
    buf_release(&x->at);
    *x = (struct victim_index){ 0 };
}

void victim_index_restart(struct sched *s)
{
    uint64_t era = index_of(s)->era;
    victim_index_release(index_of(s));
    index_of(s)->era = era + 1;
}

/* ---------------- sums ---------------- */

static void add_victim(struct sched *s, struct agent_victims *a, const struct task *t)
{
    const struct api_task_config *config = t->config->api;
    struct request r;
    request_init(&r, config, &s->config);
    struct preemption_cost cost = victim_cost(t, &r);
    for (int i = 0; i < COST_FIELDS; i++)
        if (!a->n_classes || cost.v[i] < a->cheapest.v[i]) a->cheapest.v[i] = cost.v[i];
    for (int k = 0; k < RES_KINDS; k++)
        if (!a->n_classes || r.total[k] > a->largest[k]) a->largest[k] = r.total[k];

    struct victim_class new = {
        hash_bytes(config->job->role.p, config->job->role.n, 0), config->priority, r.preemptible, r.revocable, { 0 }
    };
    struct victim_class *c = a->classes, *end = a->classes + a->n_classes;
    while (c < end && (c->role != new.role || c->priority != new.priority || c->preemptible != new.preemptible ||
                       c->revocable != new.revocable))
        c++;
    if (c == end) {
        a->classes = xrealloc(a->classes, (a->n_classes + 1) * sizeof(new));
        c = &a->classes[a->n_classes++];
        *c = new;
    }
    for (int k = 0; k < RES_KINDS; k++) c->frees[k] += victim_frees(s, &r, k, r.revocable);
}

/* Returns how many tasks were looked at. */
static uint32_t refresh(struct sched *s, struct agent_victims *a)
{
    const struct held_offer *o = offers_find_agent(s, a->agent_id);
    struct task_list l = store_host_current_tasks(s->store, a->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    a->is_stale = false;
    a->n_classes = 0;
    for (uint32_t i = 0; i < l.n; i++)
        if (str_eq(l.v[i]->slave_id, a->agent_id) && status_in(l.v[i]->status, PREEMPTIBLE_STATES))
            add_victim(s, a, l.v[i]);
    for (int r = 0; r < 2; r++)
        for (int k = 0; k < RES_KINDS; k++) a->free[r][k] = o ? o->traits.free[r][k] : 0;
    return l.n;
}

/* ---------------- the search ---------------- */

static bool may_preempt(const struct group *g, uint64_t role, const struct victim_class *c)
{
    if (g->request.preemptible != c->preemptible) return c->preemptible;
    return g->config->api->priority > c->priority && role == c->role;
}

static bool suffices(const milli *missing)
{
    for (int k = 0; k < RES_KINDS; k++)
        if (missing[k] > 0) return false;
    return true;
}

/* Whether a task of the group fits if, and only if, all go that it may preempt. */
static bool makes_room(const struct sched *s, const struct agent_victims *a, const struct group *g, uint64_t role)
{
    milli missing[RES_KINDS];
    const struct request *r = &g->request;
    for (int k = 0; k < RES_KINDS; k++) missing[k] = r->total[k] - a->free[r->revocable][k];
    if (suffices(missing)) return false;
    for (const struct victim_class *c = a->classes; c < a->classes + a->n_classes; c++) {
        if (!may_preempt(g, role, c)) continue;
        for (int k = 0; k < RES_KINDS; k++)
            if (c->revocable == r->revocable || !resource_is_revocable((enum resource_kind)k, &s->config))
                missing[k] -= c->frees[k];
    }
    return suffices(missing);
}

/* What must be true for the agent and the group, whatever runs there. */
static bool is_candidate(struct sched *s, const struct agent_victims *a, struct group *g)
{
    const struct api_host_attributes *host = store_host(s->store, a->host);
    return host && preemption_may_use(s, a->agent_id) &&
           victims_host_suits(s, host, offers_find_agent(s, a->agent_id), g);
}

/* A lower bound that needs no look at the tasks. It is exact if they are all alike. makes_room() must hold. */
static bool may_cost_less(const struct agent_victims *a, const struct request *r, const struct preemption_cost *below)
{
    int64_t victims = 1;
    for (int k = 0; k < RES_KINDS; k++) {
        milli missing = r->total[k] - a->free[r->revocable][k];
        if (missing > victims * a->largest[k]) victims = (missing + a->largest[k] - 1) / a->largest[k];
    }
    struct preemption_cost least = { 0 };
    cost_add(&least, &a->cheapest, victims);
    return cost_cmp(&least, below) < 0;
}

static bool has_victims(struct sched *s, struct agent_victims *a, struct group *g, uint32_t *looks)
{
    struct victims all;
    struct task_list l = store_host_current_tasks(s->store, a->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    victims_list(s, store_host(s->store, a->host), a->agent_id, l, &all);
    *looks += 3 * l.n;
    if (!victims_choose(s, &all, g)) return false;
    a->cost = all.cost;
    return true;
}

static bool look(struct sched *s, struct agent_victims *a, struct group *g, uint64_t role,
                 const struct preemption_cost *below, uint32_t *looks)
{
    *looks += g->filter_cost;
    if (a->is_stale) *looks += refresh(s, a);
    if (!a->n_classes) {
        drop(index_of(s), a);
        g->search.failed++;
        return false;
    }
    bool has_room = makes_room(s, a, g, role);
    if (has_room && below && !may_cost_less(a, &g->request, below)) return false;
    if (has_room && is_candidate(s, a, g) && has_victims(s, a, g, looks))
        return !below || cost_cmp(&a->cost, below) < 0;
    g->search.failed++;
    return false;
}

const struct agent_victims *victim_index_next(struct sched *s, struct group *g, const struct preemption_cost *below,
                                              uint32_t *looks, uint32_t limit)
{
    struct victim_index *x = index_of(s);
    struct str name = g->config->api->job->role;
    uint64_t role = hash_bytes(name.p, name.n, 0);
    if (g->search.era != x->era) g->search.seen = 0;
    g->search.era = x->era;
    for (uint32_t i = position_after(x, g->search.seen); i < x->n && *looks < limit; i++) {
        struct agent_victims *a = x->v[i].agent;
        g->search.seen = x->v[i].seq;
        if (g->search.seen > x->looked) x->looked = g->search.seen;
        if (!a) continue;
        if (look(s, a, g, role, below, looks)) return a;
    }
    return NULL;
}

bool victim_index_is_over(const struct sched *s, const struct group *g)
{
    const struct victim_index *x = index_of(s);
    return g->search.era == x->era && position_after(x, g->search.seen) == x->n;
}
