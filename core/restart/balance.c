#include "core/restart/balance.h"

#include "core/replace/surge.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/assign/policy.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/quota/quota.h"
#include "core/tasks/availability.h"
#include "core/thrift/task_data.h"

#include <assert.h>

enum {
    SETTLED_MS = 10 * 60 * 1000, /* for which a target must have been connected */
    HOST_LOOKS = 10,             /* what the points of a host count in step.sla_looks */
    FIT_LOOKS = 25,              /* and a run of the filter */
    SAMPLED_HOSTS = 100,         /* for balance_could_spread() */
    LARGEST_JOB = 500,           /* in instances, for balance_concentration() */
    NAMED_HOSTS = 10,
};

/* A host that has instances of the job, or has had some. */
struct site {
    struct map_link by_name; /* first member */
    int32_t *instances;
    uint32_t n, cap;
    struct api_agent_claim taken; /* by the moves so far */
    uint32_t settled;             /* 1 + the moves after which its instances had no better place */
};

struct balance {
    struct arena arena;
    struct config *config; /* a counted reference */
    struct policy policy;
    struct map sites;
    bool counts_attributes;        /* for racks or limit constraints */
    struct aggregate job, extras;  /* the first includes the second */
    bool needs_extra, lacks_extra; /* a move starts one; it has no place */
    uint32_t n_moves;

    /* The search for the next move. Its instance does not count at its source meanwhile. */
    struct site *source;  /* NULL: there is no search */
    struct site *target;  /* NULL until it is chosen; the search then goes on for the place of the extra */
    struct buf last_host; /* that it has tried */
    struct buf best_host; /* empty: none so far */
    struct points best;
    struct str new_host; /* a better one that has joined lately; may be unset */
    bool lacks_room;     /* on a better one */
};

/* ---------------- which jobs move ---------------- */

static bool is_regular(const struct task *t)
{
    return !t->is_extra && !task_is_leaving(t);
}

/* NULL: the job has no instance. */
static struct config *config_of(const struct job *j)
{
    const struct task *t = NULL;
    while (j && (t = store_job_previous(j, t)) && !is_regular(t)) continue;
    return t ? t->config : NULL;
}

static const char *config_exclusion(struct sched *s, const struct config *config, struct policy *ret_policy)
{
    if (!config) return "the job has no active instance";
    if (!config->api->is_service) return "the work of a batch task would be lost";
    if (config->is_per_agent) return "the job has one instance per agent";
    if (task_data_mb(config->api)) return "an instance with \"data\" moves only with 'aurora volume move'";

    policy_init(ret_policy, config->api, &s->config, &s->step.scratch);
    return ret_policy->kind == PLACE_PACK ? "the job's placement is \"pack\"" : NULL;
}

const char *balance_exclusion(struct sched *s, const struct job *j)
{
    const struct config *config = config_of(j);
    const char *exclusion = config_exclusion(s, config, &(struct policy){ 0 });
    if (exclusion) return exclusion;

    bool has_surge = surge_of_job(s, j) > 0;
    if (job_present(j) == 1 && !has_surge) return "the only instance would be down; update.surge prevents that";
    if (has_surge && !j->n_extra && !quota_has_room(s, config, 1))
        return "the role has no quota for the extra instance of update.surge";
    return NULL;
}

const char *balance_obstacle(struct sched *s, const struct job *j)
{
    if (!s->connected) return "the scheduler is not connected to Mesos";
    const char *rival = gate_rival(s, GATE_REBALANCE, j, NULL);
    if (rival) return arena_textf(&s->step.scratch, "a rebalance gives way to %s", rival);

    const struct config *config = config_of(j);
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (!is_regular(t)) continue;
        if (t->config != config) return "the instances have different versions";
        if (!task_is_available(s, t))
            return arena_textf(&s->step.scratch, "instance %d %s", t->instance_id, task_why_unavailable(s, t));
    }
    return NULL;
}

/* ---------------- where the instances are ---------------- */

static struct site *site_of(struct balance *b, struct str host)
{
    struct site *site = (struct site *)map_find(&b->sites, host);
    if (site) return site;
    site = ARENA_NEW(&b->arena, struct site);
    map_add(&b->sites, &site->by_name, arena_str(&b->arena, host));
    return site;
}

static struct site *next_site(const struct site *site)
{
    return (struct site *)site->by_name.next;
}

static void count_on(struct sched *s, const struct balance *b, struct aggregate *counts, struct str name, int32_t n)
{
    const struct api_host_attributes *host = b->counts_attributes ? store_host(s->store, name) : NULL;
    if (host) aggregate_add(counts, host, n);
}

static void add_instance(struct site *site, int32_t instance)
{
    ARRAY_GROW(site->instances, site->n + 1, site->cap);
    site->instances[site->n++] = instance;
}

static int32_t take_highest_instance(struct site *site)
{
    assert(site->n > 0);
    int32_t *highest = site->instances;
    for (int32_t *id = highest; id < site->instances + site->n; id++)
        if (*id > *highest) highest = id;
    int32_t taken = *highest;
    *highest = site->instances[--site->n];
    return taken;
}

struct balance *balance_new(struct sched *s, const struct job *j)
{
    struct balance *b = xcalloc(1, sizeof(*b));
    b->config = config_ref(config_of(j));
    policy_init(&b->policy, b->config->api, &s->config, &b->arena);
    b->counts_attributes = b->policy.kind == PLACE_SPREAD_RACKS || config_has_limit_constraint(b->config->api);
    b->needs_extra = surge_of_job(s, j) > 0;

    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (!t->slave_id.p || task_is_leaving(t)) continue;
        if (!t->is_extra) {
            add_instance(site_of(b, t->slave_host), t->instance_id);
            continue;
        }
        b->needs_extra = false;
        count_on(s, b, &b->job, t->slave_host, 1);
        count_on(s, b, &b->extras, t->slave_host, 1);
    }
    for (struct site *site = (struct site *)b->sites.first; site; site = next_site(site))
        count_on(s, b, &b->job, site->by_name.key, (int32_t)site->n);
    return b;
}

void balance_free(struct balance *b)
{
    if (!b) return;
    for (struct site *site = (struct site *)b->sites.first; site; site = next_site(site)) free(site->instances);
    map_clear(&b->sites);
    aggregate_release(&b->job);
    aggregate_release(&b->extras);
    buf_release(&b->last_host);
    buf_release(&b->best_host);
    config_unref(b->config);
    arena_release(&b->arena);
    free(b);
}

/* ---------------- the next move ---------------- */

/* For the instance that leaves b->source. */
static struct points points_on(struct sched *s, const struct balance *b, const struct api_host_attributes *host)
{
    const struct site *site = (const struct site *)map_find(&b->sites, host->host);
    int32_t siblings = site ? (int32_t)site->n - (site == b->source) : 0;
    s->step.sla_looks += HOST_LOOKS;
    return policy_spread_points(&b->policy, host, siblings, &b->job, &b->extras);
}

/* Begins the search for the site with the most points. Returns false if all are settled. */
static bool choose_source(struct sched *s, struct balance *b)
{
    struct site *worst = NULL;
    struct points most = { 0 };
    for (struct site *site = (struct site *)b->sites.first; site; site = next_site(site)) {
        const struct api_host_attributes *host = store_host(s->store, site->by_name.key);
        if (!host || !site->n || site->settled == b->n_moves + 1) continue;
        struct points p = points_on(s, b, host);
        if (worst && points_cmp(&p, &most) <= 0) continue;
        worst = site;
        most = p;
    }
    if (!worst) return false;

    b->source = worst;
    count_on(s, b, &b->job, worst->by_name.key, -1);
    b->best = points_on(s, b, store_host(s->store, worst->by_name.key));
    buf_reset(&b->best_host);
    buf_reset(&b->last_host);
    return true;
}

/* Sets *ret_is_shortage if only resources or ports are missing. */
static bool fits_on(struct sched *s, const struct balance *b, const struct api_host_attributes *host,
                    bool *ret_is_shortage)
{
    const struct site *site = (const struct site *)map_find(&b->sites, host->host);
    const struct api_agent_claim *taken = site ? &site->taken : NULL;
    struct fit_question q = claim_question(s, taken, b->config, -1);
    struct fit_answer a;
    fit_aim_at(&q, host->host);
    q.is_plan = false; /* the job's other instances keep their holds */
    q.siblings = &b->job;

    (void)fit_on_agent(s, &q, fit_agent_of(s, host, host->slave_id), &a);
    s->step.sla_looks += a.looks + FIT_LOOKS * filter_cost(b->config->api);
    *ret_is_shortage = a.verdict == FIT_NOT_NOW && fit_is_shortage(&a);
    return a.verdict == FIT_YES && !claim_taken_port(taken, b->config);
}

static void try_target(struct sched *s, struct balance *b, const struct api_host_attributes *host)
{
    struct points p = points_on(s, b, host);
    if (points_cmp(&p, &b->best) >= 0 || roster_is_last_choice(s, host)) return;

    bool is_shortage;
    if (!fits_on(s, b, host, &is_shortage)) {
        b->lacks_room |= is_shortage;
        return;
    }
    if (roster_has_joined_within(s, host->host, SETTLED_MS)) {
        if (!b->new_host.p) b->new_host = arena_str(&b->arena, host->host);
        return;
    }
    b->best = p;
    buf_set(&b->best_host, host->host);
}

static void claim(struct sched *s, struct balance *b, struct site *site, int32_t n)
{
    claim_add(s, &site->taken, b->config, fit_question_for(s, b->config, -1).request, n, &b->arena);
}

/* Until the move is made, the instance counts at both ends, as it does for its extra. */
static void end_search_for_target(struct sched *s, struct balance *b)
{
    count_on(s, b, &b->job, b->source->by_name.key, 1);
    if (b->best_host.len) {
        b->target = site_of(b, str_c(buf_cstr(&b->best_host)));
        claim(s, b, b->target, 1);
        count_on(s, b, &b->job, b->target->by_name.key, 1);
        buf_reset(&b->last_host);
        return;
    }

    /* Sites with fewer points gain even less, unless the rack or a limit depends on which instance leaves. */
    for (struct site *site = (struct site *)b->sites.first; site; site = next_site(site))
        if (site == b->source || !b->counts_attributes) site->settled = b->n_moves + 1;
    b->source = NULL;
}

static struct api_instance_move make_move(struct sched *s, struct balance *b)
{
    struct api_instance_move move = { .from_host = b->source->by_name.key, .to_host = b->target->by_name.key };
    THRIFT_SET(&move, instance, take_highest_instance(b->source));
    add_instance(b->target, move.instance);
    claim(s, b, b->source, -1);
    count_on(s, b, &b->job, move.from_host, -1);
    b->source = b->target = NULL;
    b->n_moves++;
    b->lacks_room = false;
    return move;
}

enum balance_result balance_next(struct sched *s, struct balance *b, struct api_instance_move *ret)
{
    while (step_has_capacity(&s->step)) {
        if (b->lacks_extra || (!b->source && !choose_source(s, b))) return BALANCE_ENDS;
        const struct api_host_attributes *host = fit_next_host(s, &b->last_host);

        if (!b->target) {
            if (host && !points_none(&b->best))
                try_target(s, b, host);
            else
                end_search_for_target(s, b);
            continue;
        }

        if (!b->needs_extra || (host && fits_on(s, b, host, &(bool){ false }))) {
            *ret = make_move(s, b);
            return BALANCE_MOVES;
        }
        b->lacks_extra = !host;
    }
    return BALANCE_BUSY;
}

struct str balance_explain_end(const struct balance *b, struct arena *a)
{
    if (b->lacks_extra) return STR("no agent can take the extra instance of update.surge");
    if (b->new_host.p)
        return arena_strf(a, "%.*s has been connected for less than %d minutes", STR_ARG(b->new_host),
                          SETTLED_MS / 60000);
    return b->lacks_room ? STR("no better agent has room") : STR("no other agent would be better");
}

static int by_host(const void *a, const void *b)
{
    return str_cmp((*(const struct site *const *)a)->by_name.key, (*(const struct site *const *)b)->by_name.key);
}

struct str balance_describe(const struct balance *b, struct arena *a)
{
    const struct site *named[NAMED_HOSTS];
    uint32_t n = 0;
    for (const struct site *site = (const struct site *)b->sites.first; site; site = next_site(site)) {
        if (site->n && n < NAMED_HOSTS) named[n] = site;
        n += site->n > 0;
    }
    if (n > NAMED_HOSTS) return arena_strf(a, "on %u agents", n);

    qsort((void *)named, n, sizeof(struct site *), by_host);
    struct str text = STR("");
    for (uint32_t i = 0; i < n; i++)
        text = arena_strf(a, "%s%s%u on %.*s", text.p, i ? ", " : "", named[i]->n, STR_ARG(named[i]->by_name.key));
    return text;
}

/* ---------------- concentration ---------------- */

/* Unset if the host has none. */
static struct str rack_of(const struct sched *s, struct str host)
{
    struct attribute_values racks = host_attribute(store_host(s->store, host), STR("rack"));
    return racks.n ? racks.v[0] : (struct str){ 0 };
}

struct concentration balance_concentration(struct sched *s, const struct job *j)
{
    struct concentration c = { 0 }, none = { 0 };
    struct policy policy;
    const struct config *config = job_present(j) > 1 && job_present(j) <= LARGEST_JOB ? config_of(j) : NULL;
    if (config_exclusion(s, config, &policy)) return none;

    bool has_begun = false;
    for (const struct task *t = NULL; (t = store_job_previous(j, t)); s->step.sla_looks++) {
        if (!is_regular(t)) continue;
        if (task_last_event_ms(t) > c.since_ms) c.since_ms = task_last_event_ms(t);
        if (t->status != API_SCHEDULE_STATUS_RUNNING || t->config != config) c.since_ms = INT64_MAX;
        if (!t->slave_id.p || str_eq(t->slave_host, c.host)) continue;

        struct str rack = policy.kind == PLACE_SPREAD_RACKS ? rack_of(s, t->slave_host) : (struct str){ 0 };
        if (has_begun && (!rack.p || !str_eq(rack, c.rack))) return none;
        c.host = has_begun ? (struct str){ 0 } : t->slave_host;
        c.rack = rack;
        has_begun = true;
    }
    if (c.host.p) c.rack = (struct str){ 0 };
    return c;
}

bool balance_could_spread(struct sched *s, const struct job *j, struct concentration c, bool ignores_room)
{
    struct balance *b = balance_new(s, j);
    bool has_source = choose_source(s, b), could = false;

    /* The same hosts are tried each time, so that the result does not come and go. */
    if (has_source) buf_add_str(&b->last_host, b->source->by_name.key);
    uint32_t left = has_source ? store_table_size(s->store, STORE_HOSTS) : 0;
    for (left = left < SAMPLED_HOSTS ? left : SAMPLED_HOSTS; left && !could; left--) {
        const struct api_host_attributes *host = fit_next_host(s, &b->last_host);
        if (!host || (c.rack.p && str_eq(rack_of(s, host->host), c.rack))) continue;
        try_target(s, b, host);
        could = b->best_host.len || (ignores_room && (b->lacks_room || b->new_host.p));
    }
    balance_free(b);
    return could;
}
