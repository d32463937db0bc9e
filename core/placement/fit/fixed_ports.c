#include "core/placement/fit/fixed_ports.h"

#include "core/base/limits.h"
#include "core/placement/fit/kept_ports.h"
#include "core/placement/placement_impl.h"
#include "core/thrift/job_key.h"

#include <assert.h>

/* ---------------- now ---------------- */

/* Skips revocable resources, since ports are never revocable in Mesos. */
bool offer_has_port(const struct held_offer *o, uint32_t number)
{
    for (uint32_t i = 0; o && i < o->bag.n; i++) {
        const struct offer_resource *r = &o->bag.v[i].res;
        for (uint32_t j = 0; r->kind == RES_PORTS && !r->revocable && j < r->n_ranges; j++)
            if (r->ranges[j].begin <= number && number <= r->ranges[j].end) return true;
    }
    return false;
}

bool task_has_fixed_port(const struct task *t, const struct config *config)
{
    for (uint32_t i = 0; t && config_fixed_ports(config) && i < t->n_ports; i++)
        if (config_fixed_port_index(config, t->ports[i].port) >= 0) return true;
    return false;
}

const struct fixed_port *fixed_port_shared(const struct config *config, const struct config *other)
{
    for (uint32_t i = 0; config_fixed_ports(config) && i < config_fixed_ports(other); i++) {
        int32_t at = config_fixed_port_index(config, (int32_t)other->ports->fixed[i].number);
        if (at >= 0) return &config->ports->fixed[at];
    }
    return NULL;
}

static struct port_obstacle find_booked(const struct sched *s, const struct config *config, const struct held_offer *o)
{
    for (const struct hold *b = o ? o->bookings : NULL; b; b = b->next) {
        const struct fixed_port *port = fixed_port_shared(config, b->task->group->config);
        if (port) return (struct port_obstacle){ .port = port, .holder = store_task(s->store, b->task->id) };
    }
    return (struct port_obstacle){ 0 };
}

const struct fixed_port *fixed_port_lacking(const struct sched *s, const struct config *config,
                                            const struct held_offer *o)
{
    if (!config_fixed_ports(config)) return NULL;
    for (uint32_t i = 0; i < config->ports->n_fixed; i++)
        if (!offer_has_port(o, config->ports->fixed[i].number)) return &config->ports->fixed[i];
    return find_booked(s, config, o).port;
}

/* ---------------- soon ---------------- */

struct port_obstacle fixed_port_obstacle(struct sched *s, const struct config *config, const struct held_offer *o,
                                         struct str host, struct str agent_id,
                                         bool (*will_stop)(const struct task *t, void *arg), void *arg, uint32_t *looks)
{
    struct port_obstacle found = { 0 };
    if (!config_fixed_ports(config)) return found;
    const struct fixed_port *fixed = config->ports->fixed;

    bool is_freed[LIMIT_TASK_PORT_DETAILS] = { false };
    struct task_list tasks = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    *looks += tasks.n;
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        for (uint32_t k = 0; k < t->n_ports && str_eq(t->slave_id, agent_id); k++) {
            int32_t at = config_fixed_port_index(config, t->ports[k].port);
            if (at < 0) continue;
            if (!will_stop(t, arg)) return (struct port_obstacle){ .port = &fixed[at], .holder = t };
            is_freed[at] = true;
        }
    }

    found = find_booked(s, config, o);
    if (found.holder && !will_stop(found.holder, arg)) return found;

    bool offer_is_complete = o && o->is_held && o->incoming[0][RES_PORTS] <= 0;
    for (uint32_t i = 0; i < config->ports->n_fixed; i++) {
        if (is_freed[i] || offer_has_port(o, fixed[i].number)) continue;
        if (offer_is_complete) return (struct port_obstacle){ .port = &fixed[i] };
        return (struct port_obstacle){ .is_unseen = true };
    }
    return (struct port_obstacle){ 0 };
}

const struct task *fixed_port_holder(struct sched *s, uint32_t port, struct str host, struct str agent_id)
{
    struct task_list tasks = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        for (uint32_t k = 0; k < t->n_ports && str_eq(t->slave_id, agent_id); k++)
            if ((uint32_t)t->ports[k].port == port) return t;
    }
    return NULL;
}

/* Stands for the random ports of a task. */
static const struct fixed_port any_port = { .label = { "port numbers", sizeof("port numbers") - 1 } };

static struct port_obstacle absent_agent_obstacle(const struct sched *s, const struct fixed_port *port)
{
    return (struct port_obstacle){ .port = port, .laggard = freed_ports_absent_laggard(s), .laggard_is_absent = true };
}

struct port_obstacle fixed_port_withheld(const struct sched *s, const struct config *config, struct str host)
{
    for (uint32_t i = 0; i < config_fixed_ports(config); i++) {
        const struct fixed_port *port = &config->ports->fixed[i];
        const struct api_job_key *keeper = port_keeper(s, host, port->number, config->api->job);
        if (keeper) return (struct port_obstacle){ .port = port, .keeper = keeper };
        if (port_is_withheld(s, host, port->number, config->api->job))
            return (struct port_obstacle){ .port = port, .laggard = freed_ports_laggard(s) };
        if (port_awaits_absent_agent(s, host, port->number, config->api->job)) return absent_agent_obstacle(s, port);
    }
    return (struct port_obstacle){ 0 };
}

struct str port_obstacle_text(const struct port_obstacle *obstacle, struct arena *a)
{
    uint32_t number = obstacle->port->number;
    if (obstacle->keeper) {
        const char *job = job_key_text(obstacle->keeper, a).p;
        return arena_strf(a, "Port %u belongs to %s until 'aurora job forget %s'", number, job, job);
    }
    if (obstacle->laggard_is_absent)
        return arena_strf(a,
                          "%s was another job's, and the absent agent %.*s may still send that job's calls there; "
                          "if it runs no containers, say so with 'aurora agent drain %.*s'",
                          obstacle->port == &any_port ? "Each free port" : arena_textf(a, "Port %u", number),
                          STR_ARG(obstacle->laggard), STR_ARG(obstacle->laggard));
    if (obstacle->laggard.n)
        return arena_strf(a, "Port %u was another job's, and agent %.*s may still send that job's calls there", number,
                          STR_ARG(obstacle->laggard));
    if (obstacle->laggard.p) return arena_strf(a, "Port %u has only just been freed by another job", number);
    if (!obstacle->holder) return arena_strf(a, "Port %u is not offered; see the agent's --resources", number);
    return arena_strf(a, "Port %u is in use by %s", number, job_key_text(task_job(obstacle->holder), a).p);
}

/* ---------------- assigning ---------------- */

/* A walk through all ports that a task may use. It continues where it has stopped. */
struct port_walk {
    const struct bag *bag;
    bool revocable_task;
    uint32_t lowest; /* lower ports are skipped */
    uint32_t entry, range;
    uint64_t offset;
};

static bool walk_next(struct port_walk *w, uint32_t *ret)
{
    for (; w->entry < w->bag->n; w->entry++, w->range = 0) {
        const struct offer_resource *r = &w->bag->v[w->entry].res;
        if (r->kind != RES_PORTS || (r->revocable && !w->revocable_task)) continue;
        for (; w->range < r->n_ranges; w->range++, w->offset = 0) {
            if (r->ranges[w->range].begin + w->offset < w->lowest) w->offset = w->lowest - r->ranges[w->range].begin;
            if (r->ranges[w->range].begin + w->offset > r->ranges[w->range].end) continue;
            *ret = r->ranges[w->range].begin + (uint32_t)w->offset++;
            return true;
        }
    }
    return false;
}

/* Replaces ports[at] by a port that the task does not have yet. With a store, it skips those that a job fixes. */
static bool replace_port(struct port_walk *w, const struct store *store, uint32_t *ports, uint32_t n, uint32_t at)
{
    for (uint32_t candidate; walk_next(w, &candidate);) {
        bool is_usable = !store || !store_port_is_fixed(store, candidate);
        for (uint32_t i = 0; is_usable && i < n; i++) is_usable = ports[i] != candidate;
        if (!is_usable) continue;
        ports[at] = candidate;
        return true;
    }
    return false;
}

static uint32_t fixed_number(const struct config *config, struct str name)
{
    const struct api_port_details *details = config_port_details(config, name);
    return details && config_fixed_port_index(config, details->host) >= 0 ? (uint32_t)details->host : 0;
}

void fixed_ports_assign(const struct store *store, const struct config *config, const struct bag *bag,
                        bool revocable_task, uint32_t *ports, struct assigned_port *assigned, uint32_t n)
{
    if (!store_has_fixed_ports(store)) return;
    for (uint32_t i = 0; i < n; i++) {
        uint32_t number = fixed_number(config, assigned[i].name);
        if (number) ports[i] = number;
    }

    struct port_walk unwanted = { .bag = bag, .revocable_task = revocable_task }, any = unwanted, high = any;
    high.lowest = LOWEST_PREFERRED_PORT;
    for (uint32_t i = 0; i < n; i++) {
        bool is_wanted = store_port_is_fixed(store, ports[i]) && !fixed_number(config, assigned[i].name);
        if (is_wanted && !replace_port(&high, store, ports, n, i) && !replace_port(&unwanted, store, ports, n, i) &&
            config_fixed_port_index(config, (int32_t)ports[i]) >= 0) {
            /* The bag has at least n ports, and this one is in the list twice. */
            bool is_replaced = replace_port(&any, NULL, ports, n, i);
            assert(is_replaced);
        }
        assigned[i].port = (int32_t)ports[i];
    }
}

static bool must_wait_for_port(const struct sched *s, const struct config *config, struct str host, uint32_t port)
{
    return port_is_withheld(s, host, port, config->api->job) ||
           port_awaits_absent_agent(s, host, port, config->api->job);
}

struct port_obstacle random_ports_withheld(const struct sched *s, const struct config *config,
                                           const struct held_offer *o, const struct request *request)
{
    if (!o || !freed_ports_absent_laggard(s).n) return (struct port_obstacle){ 0 };
    struct port_walk walk = { .bag = &o->bag, .revocable_task = request->revocable };
    uint32_t lacking = (uint32_t)(request->total[RES_PORTS] / MILLI), n_awaited = 0;
    for (uint32_t port; lacking && walk_next(&walk, &port);) {
        if (port_awaits_absent_agent(s, o->offer.hostname, port, config->api->job))
            n_awaited++;
        else if (!port_is_withheld(s, o->offer.hostname, port, config->api->job))
            lacking--;
    }
    return lacking && n_awaited ? absent_agent_obstacle(s, &any_port) : (struct port_obstacle){ 0 };
}

/* Random ports are chosen by these criteria, in this order. Less is better. */
struct port_rank {
    bool is_withheld, is_fixed, is_low;
    int64_t freed_ms;
};

static struct port_rank rank_of(const struct sched *s, const struct config *config, struct str host, uint32_t port)
{
    return (struct port_rank){ .is_withheld = must_wait_for_port(s, config, host, port),
                               .is_fixed = store_port_is_fixed(s->store, port),
                               .is_low = port < LOWEST_PREFERRED_PORT,
                               .freed_ms = port_freed_ms(s, host, port) };
}

static bool is_better(struct port_rank a, struct port_rank b)
{
    if (a.is_withheld != b.is_withheld) return b.is_withheld;
    if (a.is_fixed != b.is_fixed) return b.is_fixed;
    if (a.is_low != b.is_low) return b.is_low;
    return a.freed_ms < b.freed_ms;
}

/* The ports of one task. */
struct port_choice {
    uint32_t *ports, n;
    struct port_rank *ranks; /* a port whose freed_ms is 0 stays: it is fixed, or no task has had it */
};

/* Returns n if every port stays. */
static uint32_t worst_port(const struct port_choice *c, bool must_be_withheld)
{
    uint32_t worst = c->n;
    for (uint32_t i = 0; i < c->n; i++) {
        if (!c->ranks[i].freed_ms || (must_be_withheld && !c->ranks[i].is_withheld)) continue;
        if (worst == c->n || is_better(c->ranks[worst], c->ranks[i])) worst = i;
    }
    return worst;
}

/* Ranks each port of the walk once, however many the task needs. */
static void improve_ports(const struct sched *s, const struct config *config, struct str host, struct port_walk walk,
                          struct port_choice *c, bool must_be_withheld)
{
    uint32_t worst = worst_port(c, must_be_withheld);
    for (uint32_t candidate; worst < c->n && walk_next(&walk, &candidate);) {
        struct port_rank rank = rank_of(s, config, host, candidate);
        bool is_usable = is_better(rank, c->ranks[worst]) && (!rank.is_fixed || c->ranks[worst].is_withheld);
        for (uint32_t i = 0; is_usable && i < c->n; i++) is_usable = c->ports[i] != candidate;
        if (!is_usable) continue;
        c->ports[worst] = candidate;
        c->ranks[worst] = rank;
        worst = worst_port(c, must_be_withheld);
    }
}

void ports_prefer_longest_free(struct sched *s, const struct config *config, const struct held_offer *o,
                               bool revocable_task, uint32_t *ports, struct assigned_port *assigned, uint32_t n)
{
    if (!n) return;
    struct str host = o->offer.hostname;
    struct port_choice c = { ports, n, ARENA_ARRAY(&s->step.scratch, struct port_rank, n) };
    for (uint32_t i = 0; i < n; i++)
        if (port_freed_ms(s, host, ports[i]) && !fixed_number(config, assigned[i].name))
            c.ranks[i] = rank_of(s, config, host, ports[i]);

    struct port_walk any = { .bag = &o->bag, .revocable_task = revocable_task }, high = any;
    high.lowest = LOWEST_PREFERRED_PORT;
    improve_ports(s, config, host, high, &c, false);
    improve_ports(s, config, host, any, &c, true);
    for (uint32_t i = 0; i < n; i++)
        if (!fixed_number(config, assigned[i].name)) assigned[i].port = (int32_t)ports[i];
}
