#include "core/placement/explain/explain.h"

#include "core/base/limits.h"
#include "core/placement/black_holes.h"
#include "core/placement/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/sched/long_command.h"
#include "core/thrift/job_key.h"
#include "core/volumes/volumes.h"

#include <assert.h>

struct explain_command {
    struct long_command command; /* first */
    struct explanation e;
    struct aggregate aggregate; /* of the job, at the start */
    struct buf at;              /* the last host that was looked at; empty: none yet */
    struct str only_host;       /* of a pinned task */
};

/* ---------------- one agent ---------------- */

/* An agent as the task would find it. */
struct candidate {
    const struct api_host_attributes *host;
    struct held_offer *offer; /* NULL: nothing is free */
    milli free[RES_KINDS];    /* for a task like this one */
    struct vetoes vetoes;
    struct port_obstacle port;
    uint32_t looks; /* at tasks, for the ports */
};

static struct obstacle *obstacle_get(struct explanation *e, enum obstacle_type type, const struct veto *v)
{
    struct obstacle **at = &e->obstacles;
    for (; *at; at = &(*at)->next) {
        struct obstacle *o = *at;
        if (o->type == type && (!v || (o->veto.type == v->type && str_eq(o->veto.what, v->what)))) return o;
    }
    *at = ARENA_NEW(&e->arena, struct obstacle);
    (*at)->type = type;
    if (v) (*at)->veto = *v;
    return *at;
}

static bool knows_value(const struct obstacle *o, struct str value)
{
    for (uint32_t i = 0; i < o->n_values; i++)
        if (str_eq(o->values[i], value)) return true;
    return false;
}

/* Which values the attribute has where the constraint is not met. */
static void add_values(struct explanation *e, struct obstacle *o, const struct api_host_attributes *host)
{
    struct attribute_values a = host_attribute(host, o->veto.what);
    for (uint32_t k = 0; k < a.n && o->n_values < MAX_VALUES; k++)
        if (!knows_value(o, a.v[k])) o->values[o->n_values++] = arena_str(&e->arena, a.v[k]);
}

static void add_holder(struct explanation *e, struct obstacle *o, const struct task *holder)
{
    o->not_offering += !holder;
    if (!holder || o->n_values == MAX_VALUES) return;
    struct arena scratch = { 0 };
    struct str job = job_key_text(task_job(holder), &scratch);
    if (!knows_value(o, job)) o->values[o->n_values++] = arena_str(&e->arena, job);
    arena_release(&scratch);
}

static void add_instance(struct explanation *e, struct obstacle *o, const struct api_job_key *job, int32_t instance,
                         struct str host)
{
    if (o->n_values == MAX_VALUES) return;
    o->values[o->n_values++] =
        arena_strf(&e->arena, "%s/%d on %.*s", job_key_text(job, &e->arena).p, instance, STR_ARG(host));
}

/* Preemption frees no volume, so only their owners can help. Returns how many volumes were looked at. */
static uint32_t add_idle_volumes(const struct sched *s, struct explanation *e, const struct candidate *c)
{
    milli missing = e->request.total[RES_DISK_MB] - c->free[RES_DISK_MB];
    if (missing <= 0 || !c->offer || c->vetoes.v[0].type != VETO_INSUFFICIENT_RESOURCES) return 0;

    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_HOST, c->host->host);
    const struct api_persistent_volume *largest = NULL;
    uint32_t n = 0;
    for (; v; v = store_next_volume(s->store, VOLUMES_OF_HOST, v), n++) {
        if (!store_volume_is_idle(s->store, v)) continue;
        missing -= v->size_mb * MILLI;
        if (!largest || v->size_mb > largest->size_mb) largest = v;
    }
    if (missing > 0) return n;

    assert(largest);
    struct obstacle *o = obstacle_get(e, OBSTACLE_IDLE_VOLUMES, NULL);
    o->agents++;
    add_instance(e, o, largest->job, largest->instance, largest->host);
    return n;
}

/* Suits the task apart from that. */
static bool is_full(const struct candidate *c)
{
    bool has_nothing = !c->offer || (!c->offer->is_held && !c->free[RES_CPUS]);
    return has_nothing && !c->port.port && c->vetoes.v[0].type == VETO_INSUFFICIENT_RESOURCES;
}

static void add_obstacles(struct explanation *e, const struct candidate *c)
{
    if (is_full(c)) {
        obstacle_get(e, OBSTACLE_FULL, NULL)->agents++;
        return;
    }
    for (uint32_t i = 0; i < c->vetoes.n; i++) {
        struct obstacle *o = obstacle_get(e, OBSTACLE_VETO, &c->vetoes.v[i]);
        o->agents++;
        if (o->veto.type == VETO_CONSTRAINT_MISMATCH) add_values(e, o, c->host);
        if (veto_is_port(&o->veto)) add_holder(e, o, c->port.holder);
    }
}

/* Keeps the nearest ones in order. */
static void add_near_miss(struct explanation *e, const struct candidate *c)
{
    int64_t score = vetoes_score(&c->vetoes);
    uint32_t at = e->n_nearest;
    while (at && e->nearest[at - 1].score > score) at--;
    if (at == MAX_NEAREST) return;
    if (e->n_nearest < MAX_NEAREST) e->n_nearest++;
    memmove(e->nearest + at + 1, e->nearest + at, (e->n_nearest - at - 1) * sizeof(struct near_miss));
    e->nearest[at] = (struct near_miss){ .host = arena_str(&e->arena, c->host->host), .score = score };
    e->nearest[at].missing =
        is_full(c) ? STR("No free resources") : explain_missing(e, &c->vetoes, c->free, &c->port, c->host, &e->arena);
}

/* ---------------- resources ---------------- */

/* What an agent has for a task like this one: in all, as far as we know, since other frameworks may use more of it;
 * and after all tasks have gone that this one may preempt. */
struct sizes {
    milli all[RES_KINDS], yielded[RES_KINDS];
};

/* Returns how many tasks the agent has. */
static uint32_t add_used(struct sched *s, const struct explanation *e, const struct candidate *c, struct sizes *z)
{
    struct task_list l = store_host_current_tasks(s->store, c->host->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) {
        struct victim v = { .task = l.v[i] };
        request_init(&v.request, v.task->config->api, &s->config);
        bool yields = victim_may_go(&v, e->config->api, &e->request);
        for (int k = 0; k < RES_KINDS; k++) {
            milli frees = victim_frees(s, &v.request, k, e->request.revocable);
            z->all[k] += frees;
            if (yields) z->yielded[k] += frees;
        }
    }
    return l.n;
}

/* An agent that lacks only one resource. */
static void add_best(struct explanation *e, const struct candidate *c)
{
    int k = 0;
    while (c->free[k] >= e->request.total[k]) k++;
    assert(k < RES_KINDS);
    if (c->free[k] <= e->best[k].free) return;
    e->best[k].free = c->free[k];
    e->best[k].host = arena_str(&e->arena, c->host->host);
}

static bool holder_yields(const struct sched *s, const struct explanation *e, const struct task *holder)
{
    struct victim v = { .task = holder };
    request_init(&v.request, holder->config->api, &s->config);
    return victim_may_go(&v, e->config->api, &e->request);
}

static uint32_t compare_sizes(struct sched *s, struct explanation *e, const struct candidate *c)
{
    struct sizes z;
    bool fits = true, yields = true;
    memcpy(z.all, c->free, sizeof(z.all));
    memcpy(z.yielded, c->free, sizeof(z.yielded));
    uint32_t tasks = add_used(s, e, c, &z);
    for (int k = 0; k < RES_KINDS; k++) {
        fits &= z.all[k] >= e->request.total[k];
        yields &= z.yielded[k] >= e->request.total[k];
        if (z.all[k] > e->largest[k]) e->largest[k] = z.all[k];
    }
    e->large_enough += fits;
    e->too_small += !fits;
    e->yielding += yields && (!c->port.holder || holder_yields(s, e, c->port.holder));
    if (c->vetoes.n == 1 && !c->port.port) add_best(e, c);
    return tasks;
}

/* ---------------- all agents ---------------- */

/* The claim that keeps the task from an agent on which it would fit; NULL: none. */
static const struct claim *blocking_claim(struct sched *s, const struct explanation *e, const struct candidate *c)
{
    const struct group *g = pending_group_of(s, e->task_id);
    struct contender who = { e->config, &e->request, g ? g->claim : NULL, .overrides = true, .is_plan = !g };
    struct claimed claimed = claims_beyond_bookings(s, &who, c->host->host, c->offer->offer.agent_id, c->offer);
    for (int k = 0; k < RES_KINDS; k++)
        if (e->request.total[k] && e->request.total[k] + claimed.amount[k] > c->free[k]) return claimed.example;
    return claimed.port ? claimed.example : NULL;
}

/* What keeps a task from an agent on which it would fit. */
static bool is_held_back(struct sched *s, struct explanation *e, const struct candidate *c)
{
    enum obstacle_type type;
    struct str id = c->offer->offer.agent_id;
    const struct claim *claim = blocking_claim(s, e, c);
    milli new_volume = e->volume_host.p ? 0 : (milli)task_data_mb(e->config->api) * MILLI;
    if (agent_trust(s, id) == AGENT_RESTS)
        type = OBSTACLE_RESTS;
    else if (!data_volume_capacity(c->offer, new_volume))
        type = OBSTACLE_NO_VOLUME_DISK;
    else if (claim)
        type = OBSTACLE_CLAIMED;
    else if (agent_is_reserved(s, id))
        type = OBSTACLE_RESERVED;
    else if (c->offer->is_held && !c->offer->room)
        type = OBSTACLE_STARTING;
    else
        return false;
    struct obstacle *o = obstacle_get(e, type, NULL);
    o->agents++;
    if (type == OBSTACLE_CLAIMED) add_instance(e, o, claim->config->api->job, claim->instance, c->host->host);
    return true;
}

/* While a task waits for its volume or for a port to be freed, it has booked its own ports. */
static bool is_explained_task(const struct task *t, void *explanation)
{
    return str_eq(t->id, ((const struct explanation *)explanation)->task_id);
}

static bool candidate_fits(struct sched *s, struct explain_command *x, struct candidate *c)
{
    const struct request *r = &x->e.request;
    struct bag_entry entries[RES_KINDS];
    outlook_free(c->offer, r, c->free);
    struct bag bag = bag_of_amounts(c->free, r->revocable, entries);
    struct filter_offer f = { &bag, c->host, c->offer ? c->offer->offer.unavailable_from_ms : -1 };
    (void)filter_offer(&f, x->e.config->api, r, &x->aggregate, &s->config, s->wall_ms, &c->vetoes);
    if (c->vetoes.n && c->vetoes.v[0].type != VETO_INSUFFICIENT_RESOURCES) return false;

    c->port = fixed_port_obstacle(s, x->e.config, c->offer, c->host->host, c->host->slave_id, is_explained_task, &x->e,
                                  &c->looks);
    if (c->port.port) vetoes_add_port(&c->vetoes, c->port.port->label);
    return !c->vetoes.n;
}

/* Returns how many hosts and tasks were looked at. */
static uint32_t look_at_host(struct sched *s, struct explain_command *x, const struct api_host_attributes *host)
{
    struct explanation *e = &x->e;
    if (e->volume_host.p && !str_eq(e->volume_host, host->host)) return 1;
    struct candidate c = { .host = host, .offer = offers_find_agent(s, host->slave_id) };
    if (!c.offer && !x->only_host.p && !store_host_active(s->store, host->host)) return 1;
    e->agents++;
    if (candidate_fits(s, x, &c)) {
        e->fitting += c.offer && !is_held_back(s, e, &c);
        return 1 + c.looks;
    }
    add_obstacles(e, &c);
    add_near_miss(e, &c);
    c.looks += add_idle_volumes(s, e, &c);
    if (c.port.port && !c.port.holder) return 1 + c.looks; /* neither waiting nor a smaller task would help */
    return 1 + c.looks + (c.vetoes.v[0].type == VETO_INSUFFICIENT_RESOURCES ? compare_sizes(s, e, &c) : 0);
}

static enum slice next_slice(struct sched *s, struct long_command *l)
{
    struct explain_command *x = container_of(l, struct explain_command, command);
    if (x->only_host.p) {
        const struct api_host_attributes *host = store_host(s->store, x->only_host);
        if (host) (void)look_at_host(s, x, host);
        return SLICE_LAST;
    }

    uint32_t extra_cost = filter_cost(x->e.config->api) - 1;
    for (uint32_t looks = 0; looks < LIMIT_STEP_EXPLAIN_LOOKS;) {
        struct str at = { x->at.len ? buf_cstr(&x->at) : NULL, (uint32_t)x->at.len };
        const struct api_host_attributes *host = store_next_host(s->store, at);
        if (!host) return SLICE_LAST;
        buf_reset(&x->at);
        buf_add_str(&x->at, host->host);
        looks += look_at_host(s, x, host) + extra_cost;
    }
    return SLICE_MORE;
}

/* ---------------- the command ---------------- */

static void finish(struct command *c, struct long_command *l)
{
    const struct explain_command *x = container_of(l, struct explain_command, command);
    command_result(c)->explain_result = explain_result(c->s, &x->e, c->a);
}

static void release(struct sched *s, struct long_command *l)
{
    struct explain_command *x = container_of(l, struct explain_command, command);
    (void)s;
    config_unref(x->e.config);
    aggregate_release(&x->aggregate);
    arena_release(&x->e.arena);
    buf_release(&x->at);
    free(x);
}

static const struct long_command_kind explain_kind = { next_slice, finish, release };

static void count_job(struct sched *s, struct explain_command *x)
{
    const struct api_task_config *config = x->e.config->api;
    if (!config_has_limit_constraint(config)) return;
    struct task_list l = store_job_current_tasks(s->store, config->job, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) {
        if (!status_in(l.v[i]->status, TASKS_SLAVE_ASSIGNED)) continue;
        const struct api_host_attributes *h = store_host(s->store, l.v[i]->slave_host);
        if (h) aggregate_add(&x->aggregate, h, 1);
    }
}

void explain_start(struct command *c, struct config *config, struct str task_id)
{
    struct explain_command *x = xcalloc(1, sizeof(*x));
    x->e.config = config;
    x->e.task_id = arena_str(&x->e.arena, task_id);
    request_init(&x->e.request, config->api, &c->s->config);
    const struct group *waiting = pending_group_of(c->s, task_id);
    const struct api_persistent_volume *volume = waiting ? data_volume(c->s, waiting) : NULL;
    if (volume)
        x->e.volume_host = arena_str(&x->e.arena, volume->host);
    else
        x->e.request.total[RES_DISK_MB] += (milli)task_data_mb(config->api) * MILLI;
    if (waiting) x->only_host = arena_str(&x->e.arena, waiting->pinned_host);
    count_job(c->s, x);
    long_command_start(c, &x->command, &explain_kind);
}
