#include "core/placement/preemption/victim_index.h"

#include "core/base/limits.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"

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

static struct agent_victims *agent_of(const struct table_link *l)
{
    return container_of(l, struct agent_victims, by_id);
}

/* A search spends most of its time waiting for memory, unless that is requested in advance. */
static void fetch(const void *p)
{
    __builtin_prefetch(p);
    __asm__ volatile(""); /* GCC removes calls of functions that only prefetch */
}

static void fetch_agent(const struct agent_victims *a)
{
    enum { CACHE_LINE = 64 };
    for (size_t i = 0; i < sizeof(*a) + CACHE_LINE; i += CACHE_LINE) fetch((const char *)a + i);
}

static struct agent_victims *add(struct victim_index *x, struct str id, struct str host)
{
    struct agent_victims *a = xcalloc(1, sizeof(*a) + id.n + host.n + 2);
    char *at = a->bytes;
    a->agent_id = str_put(&at, id);
    a->host = str_put(&at, host);
    table_add(&x->agents, &a->by_id, hash_key(id.p, id.n));
    append(x, a);
    return a;
}

static void drop(struct victim_index *x, struct agent_victims *a)
{
    x->v[a->at].agent = NULL;
    table_remove(&x->agents, &a->by_id);
    free(a->classes);
    free(a);
}

/* NULL if the agent is not listed, and the host is unset. */
static struct agent_victims *touch(struct victim_index *x, struct str agent_id, struct str host)
{
    struct table_link *l = table_first(&x->agents, hash_key(agent_id.p, agent_id.n));
    while (l && !str_eq(agent_of(l)->agent_id, agent_id)) l = table_next(l);
    if (!l) return host.p ? add(x, agent_id, host) : NULL;
    struct agent_victims *a = agent_of(l);
    a->is_stale = true;
    if (x->v[a->at].seq > x->looked) return a; /* nobody has seen the last change yet */
    x->v[a->at].agent = NULL;
    append(x, a);
    return a;
}

void victim_index_touch(struct sched *s, struct str agent_id, struct str host)
{
    if (s->config.enable_preemptor && agent_id.p) touch(index_of(s), agent_id, host);
}

/* NULL if it is not stored. */
static const struct api_host_attributes *host_of(const struct sched *s, struct agent_victims *a)
{
    uint64_t version = store_host_version(s->store);
    if (!a->stored || a->host_version != version) a->stored = store_host(s->store, a->host);
    a->host_version = version;
    return a->stored;
}

static struct task_list tasks_on(struct sched *s, struct str host)
{
    return store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
}

/* The agents of these tasks, at most HOST_AGENTS. */
static uint32_t agents_of(const struct task_list *l, struct str *agents)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < l->n && n < HOST_AGENTS; i++)
        if (l->v[i]->slave_id.p && !strs_contain(agents, n, l->v[i]->slave_id)) agents[n++] = l->v[i]->slave_id;
    return n;
}

void victim_index_touch_host(struct sched *s, struct str host)
{
    if (!s->config.enable_preemptor) return;
    struct str agents[HOST_AGENTS];
    struct task_list l = tasks_on(s, host);
    for (uint32_t i = agents_of(&l, agents); i; i--) touch(index_of(s), agents[i - 1], host);
}

void victim_index_forget(struct sched *s)
{
    index_of(s)->era++;
}

void victim_index_release(struct victim_index *x)
{
    for (uint32_t i = 0; i < x->n; i++)
        if (x->v[i].agent) drop(x, x->v[i].agent);
    table_release(&x->agents);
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
    struct request r = request_of(config, &s->config);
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

/* `l` has the tasks of the host. Returns how many were looked at. */
static uint32_t refresh(struct sched *s, struct agent_victims *a, struct task_list l)
{
    const struct held_offer *o = offers_find_agent(s, a->agent_id);
    a->is_stale = false;
    a->n_classes = 0;
    for (uint32_t i = 0; i < l.n; i++)
        if (str_eq(l.v[i]->slave_id, a->agent_id) && status_in(l.v[i]->status, PREEMPTIBLE_STATES))
            add_victim(s, a, l.v[i]);
    for (int r = 0; r < 2; r++)
        for (int k = 0; k < RES_KINDS; k++) a->free[r][k] = o ? o->traits.free[r][k] : 0;
    return l.n;
}

/* ---------------- the first search ---------------- */

/* Sums up the tasks right away, while they are in the processor's cache. Returns how many were looked at. */
static uint32_t fill_host(struct sched *s, const struct api_host_attributes *host)
{
    struct str agents[HOST_AGENTS];
    struct task_list l = tasks_on(s, host->host);
    uint32_t looks = 0;
    for (uint32_t i = agents_of(&l, agents); i; i--) {
        struct agent_victims *a = touch(index_of(s), agents[i - 1], host->host);
        if (!str_eq(a->host, host->host)) continue; /* the agent has had another host name */
        a->stored = host;
        a->host_version = store_host_version(s->store);
        looks += refresh(s, a, l);
    }
    return looks > l.n ? looks : l.n;
}

/* Has the processor fetch what fill_host() will read. */
static void fetch_hosts(struct sched *s, const struct api_host_attributes *const *hosts, uint32_t n)
{
    const struct table *listed = &index_of(s)->agents;
    struct str names[STORE_FETCHED_AT_ONCE], agents[STORE_FETCHED_AT_ONCE];
    uint32_t hashes[STORE_FETCHED_AT_ONCE];
    for (uint32_t i = 0; i < n; i++) {
        names[i] = hosts[i]->host;
        agents[i] = hosts[i]->slave_id;
        fetch(names[i].p);
        fetch(agents[i].p);
    }
    for (uint32_t i = 0; i < n; i++) {
        hashes[i] = hash_key(agents[i].p, agents[i].n);
        table_fetch_bucket(listed, hashes[i]);
    }
    store_fetch_host_tasks(s->store, names, n);
    for (uint32_t i = 0; i < n; i++) {
        const struct table_link *l = table_fetch_entry(listed, hashes[i]);
        if (l) fetch_agent(agent_of(l));
    }
    map_fetch(&s->placement->offers.by_agent, agents, n);
}

bool victim_index_fill(struct sched *s, uint32_t *looks, uint32_t limit)
{
    struct victim_index *x = index_of(s);
    while (!x->is_complete && *looks < limit) {
        const struct api_host_attributes *hosts[STORE_FETCHED_AT_ONCE];
        uint32_t n = store_next_hosts(s->store, buf_str_or_unset(&x->at), hosts, STORE_FETCHED_AT_ONCE), done = 0;
        x->is_complete = !n;
        if (!n) break;
        fetch_hosts(s, hosts, n);
        while (done < n && *looks < limit) *looks += 1 + fill_host(s, hosts[done++]);
        buf_set(&x->at, hosts[done - 1]->host);
    }
    return x->is_complete;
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

/* Whether a task of the group fits if, and only if, all go that it outranks. has_victims() may spare some. */
static bool makes_room(const struct sched *s, const struct agent_victims *a, const struct group *g, uint64_t role)
{
    milli missing[RES_KINDS];
    const struct request *r = &g->request;
    for (int k = 0; k < RES_KINDS; k++) missing[k] = r->total[k] - a->free[r->revocable][k];

    /* A victim may have one of the fixed ports, and what is free may be claimed. */
    if (suffices(missing)) return config_fixed_ports(g->config) || holds_on(s, a->host);
    for (const struct victim_class *c = a->classes; c < a->classes + a->n_classes; c++) {
        if (!may_preempt(g, role, c)) continue;
        for (int k = 0; k < RES_KINDS; k++)
            if (c->revocable == r->revocable || !resource_is_revocable((enum resource_kind)k, &s->config))
                missing[k] -= c->frees[k];
    }
    return suffices(missing);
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
    bool are_enough = victims_choose(s, g, fit_agent_of(s, host_of(s, a), a->agent_id), &all);
    *looks += 3 * all.looks;
    a->cost = all.cost;
    return are_enough;
}

static bool look(struct sched *s, struct agent_victims *a, struct group *g, uint64_t role,
                 const struct preemption_cost *below, uint32_t *looks)
{
    *looks += g->filter_cost;
    if (a->is_stale) *looks += refresh(s, a, tasks_on(s, a->host));
    if (!a->n_classes) {
        drop(index_of(s), a);
        g->search.failed++;
        return false;
    }
    bool has_room = makes_room(s, a, g, role);
    if (has_room && below && !may_cost_less(a, &g->request, below)) return false;
    if (has_room && has_victims(s, a, g, looks)) return !below || cost_cmp(&a->cost, below) < 0;
    g->search.failed++;
    return false;
}

/* NULL unless the host of the agent at this position has been looked up, and has not changed since. */
static const struct api_host_attributes *host_at(const struct victim_index *x, uint32_t at, uint64_t version)
{
    const struct agent_victims *a = at < x->n ? x->v[at].agent : NULL;
    return a && a->host_version == version ? a->stored : NULL;
}

/* Has the processor fetch what look() will read at later positions. Each stage follows the pointers that the stage
 * before it has fetched. */
static void fetch_ahead(const struct victim_index *x, uint32_t at, uint64_t version)
{
    enum { STAGE = 3, ATTRIBUTES = 4 };
    if (at + 5 * STAGE < x->n && x->v[at + 5 * STAGE].agent) fetch_agent(x->v[at + 5 * STAGE].agent);
    const struct api_host_attributes *h = host_at(x, at + 4 * STAGE, version);
    if (h) {
        fetch(&h->attributes);
        fetch(x->v[at + 4 * STAGE].agent->classes);
    }
    h = host_at(x, at + 3 * STAGE, version);
    for (uint32_t i = 0; h && i < h->n_attributes && i < ATTRIBUTES; i++) fetch(&h->attributes[i].values);
    h = host_at(x, at + 2 * STAGE, version);
    for (uint32_t i = 0; h && i < h->n_attributes && i < ATTRIBUTES; i++) {
        fetch(h->attributes[i].name.p);
        fetch(h->attributes[i].values);
    }
    h = host_at(x, at + STAGE, version);
    for (uint32_t i = 0; h && i < h->n_attributes && i < ATTRIBUTES; i++) fetch(h->attributes[i].values[0].p);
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
        fetch_ahead(x, i, store_host_version(s->store));
        if (look(s, a, g, role, below, looks)) return a;
    }
    return NULL;
}

bool victim_index_is_over(const struct sched *s, const struct group *g)
{
    const struct victim_index *x = index_of(s);
    return g->search.era == x->era && position_after(x, g->search.seen) == x->n;
}
