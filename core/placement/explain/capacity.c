#include "core/placement/explain/capacity.h"

#include "core/base/limits.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/placement/placement_impl.h"
#include "core/sched/long_command.h"
#include "core/sched/read.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

enum { MAX_OBSTACLES = 8 };

struct capacity {
    struct long_command command; /* first member */
    void (*done)(struct command *c, struct api_placement_plan *result);
    struct config *config; /* a counted reference */
    struct request request;
    int32_t *kept; /* ascending ids of the instances that stay on their agents */
    uint32_t n_kept;
    bool stops_tasks;           /* other tasks of the job will free their resources */
    struct aggregate aggregate; /* the kept instances and those placed so far, for limit constraints */
    struct buf last_host;       /* empty before the first */
    struct api_placement_plan result;
    struct pinned_starts pinned; /* not in `result` until the end */
    struct capacity_chain chain;
    bool replaces_in_place; /* the search does not place the successors of the job's tasks: surge, or volumes */
    const struct api_agent_claim *taken_here; /* by earlier plans, from the agent that is being filled; may be NULL */
    struct api_agent_claims claims;           /* of this plan; `agents` is malloc'ed */
    uint32_t cap_claims;
    struct secret_request secrets;
    bool lacks_secrets;      /* they have not been read yet */
    struct str secret_error; /* unset: none */
};

static void count_obstacle(struct capacity *x, const char *reason)
{
    struct api_placement_plan *r = &x->result;
    uint32_t i = 0;
    while (i < r->n_obstacles && strcmp(r->obstacles[i].reason.p, reason) != 0) i++;
    if (i == MAX_OBSTACLES) return;

    if (i == r->n_obstacles) r->obstacles[r->n_obstacles++].reason = arena_str(&x->command.arena, str_c(reason));
    r->obstacles[i].has_agents = true;
    r->obstacles[i].agents++;
}

/* Without an obstacle on the agent, it is an instance that this plan has put there. */
static void count_port_obstacle(struct sched *s, struct capacity *x, const struct port_obstacle *taken,
                                const struct api_port_claim *claimed)
{
    struct arena *a = &s->step.scratch;
    if (claimed)
        count_obstacle(x, arena_textf(a, "Port %d would be in use by %.*s", claimed->port, STR_ARG(claimed->job)));
    else if (taken->port && !(taken->holder && job_key_eq(task_job(taken->holder), x->config->api->job)))
        count_obstacle(x, port_obstacle_text(taken, a).p);
    else
        count_obstacle(x, arena_textf(a, "Port %u is in use by another instance of this job",
                                      (taken->port ? taken->port : x->config->ports->fixed)->number));
}

static bool will_stop(const struct task *t, void *capacity)
{
    const struct capacity *x = capacity;
    return job_key_eq(task_job(t), x->config->api->job) && !instance_ids_find(x->kept, x->n_kept, t->instance_id);
}

static bool will_free_ports(const struct task *t, void *capacity)
{
    return claim_stops(((const struct capacity *)capacity)->taken_here, t);
}

/* For a job with one instance per agent. */
static bool needs_instance(const struct sched *s, const struct capacity *x, const struct api_host_attributes *host)
{
    return roster_wants(s, x->config->api, host) && !instance_ids_find(x->kept, x->n_kept, host_number(host));
}

/* Each veto counts by itself. */
static void count_obstacles(struct sched *s, struct capacity *x, const struct fit_answer *a)
{
    struct fit_answer one = *a;
    struct buf reason = { 0 };
    one.vetoes.n = a->vetoes.n > 0;
    for (uint32_t i = 0; i == 0 || (i < a->vetoes.n && !fit_is_withheld(a) && !fit_is_silence(s, a)); i++) {
        one.vetoes.v[0] = a->vetoes.v[i];
        if (a->port.port && veto_is_port(&one.vetoes.v[0])) continue;
        buf_reset(&reason);
        fit_write_obstacle(s, &one, &reason);
        count_obstacle(x, buf_cstr(&reason));
    }
    buf_release(&reason);
}

/* Places instances on the agent until something prevents the next one. Returns the work done. */
static uint32_t fill_agent(struct sched *s, struct capacity *x, const struct api_host_attributes *host)
{
    struct fit_agent agent = fit_agent_of(s, host, host->slave_id);
    if (x->config->is_per_agent ? !needs_instance(s, x, host) : !fit_agent_counts_in_plans(s, agent)) return 1;

    x->taken_here = claims_find(x->chain.taken, host->host);
    struct fit_question q = claim_question(s, x->taken_here, x->config, -1);
    q.horizon = FIT_DUE;
    q.may_preempt = false;
    q.leaves = x->stops_tasks ? will_stop : NULL;
    q.frees_ports = will_free_ports;
    q.arg = x;

    const struct api_port_claim *claimed = claim_taken_port(x->taken_here, x->config);
    int32_t most = x->config->is_per_agent ? 1 : x->result.needed - x->result.placeable;
    struct fit_answer next;
    int32_t placed = fit_fill(s, q, agent, claimed ? 0 : most, &x->aggregate, &next);
    x->result.placeable += placed;
    if (placed < most) {
        bool lacks_port = next.port.port || claimed || (placed && config_fixed_ports(x->config));
        if (lacks_port && (!next.obstacle || fit_is_shortage(&next))) count_port_obstacle(s, x, &next.port, claimed);
        if (next.obstacle) count_obstacles(s, x, &next);
    }
    return 1 + next.looks + (placed ? filter_cost(x->config->api) : 0);
}

static bool changes_present_tasks(const struct capacity *x)
{
    return x->chain.taken && (x->stops_tasks || x->replaces_in_place);
}

/* Notes what the job takes from the agent for good. Extras are the last to be placed. Returns the work done. */
static uint32_t claim_agent(struct sched *s, struct capacity *x, struct str host, int32_t placed_before)
{
    struct api_agent_claim claim = { 0 };
    struct task_list tasks = { 0 };
    if (changes_present_tasks(x))
        tasks = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        if (!job_key_eq(task_job(t), x->config->api->job)) continue;
        bool has_successor = x->replaces_in_place && t->instance_id < x->chain.size;
        if (has_successor ? t->config == x->config : !x->replaces_in_place && !will_stop(t, x)) continue;
        claim_add(s, &claim, t->config, NULL, -1, &x->command.arena);
        if (has_successor) claim_add(s, &claim, x->config, NULL, 1, &x->command.arena);
    }

    int32_t lasting = x->result.needed - x->chain.extras;
    int32_t placed = (x->result.placeable < lasting ? x->result.placeable : lasting) - placed_before;
    if (placed > 0) claim_add(s, &claim, x->config, &x->request, placed, &x->command.arena);
    if (claim.amounts) {
        claim.host = arena_str(&x->command.arena, host);
        ARRAY_GROW(x->claims.agents, x->claims.n_agents + 1, x->cap_claims);
        x->claims.agents[x->claims.n_agents++] = claim;
    }
    return 1 + tasks.n;
}

static void on_secrets(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    (void)s;
    struct capacity *x = container_of(r, struct capacity, secrets);
    x->lacks_secrets = false;
    x->secret_error = arena_str(&x->command.arena, result->error);
    long_command_wake(&x->command);
}

static enum slice fill_next_agents(struct sched *s, struct long_command *l)
{
    struct capacity *x = container_of(l, struct capacity, command);
    if (x->lacks_secrets) {
        secrets_request(s, &x->secrets);
        return SLICE_WAITS;
    }

    uint32_t extra_cost = filter_cost(x->config->api) - 1;
    for (uint32_t work = 0; work < LIMIT_STEP_EXPLAIN_LOOKS;) {
        const struct api_host_attributes *host = fit_next_host(s, &x->last_host);
        int32_t placed = x->result.placeable;
        if (!host || (placed == x->result.needed && !changes_present_tasks(x))) return SLICE_LAST;

        if (placed < x->result.needed) work += fill_agent(s, x, host) + extra_cost;
        if (x->chain.taken) work += claim_agent(s, x, host->host, placed);
    }
    return SLICE_MORE;
}

static void finish_capacity(struct command *c, struct long_command *l)
{
    struct capacity *x = container_of(l, struct capacity, command);
    if (x->result.placeable == x->result.needed) x->result.n_obstacles = 0;
    x->result.needed += x->pinned.needed;
    x->result.placeable += x->pinned.placeable;
    for (int32_t i = x->pinned.placeable; i < x->pinned.needed; i++)
        count_obstacle(x, "Has the volume of an instance, but cannot start it");

    /* No agent can start a task without its secrets. */
    if (x->secret_error.p) {
        command_warn(c, x->secret_error);
        THRIFT_SET(&x->result, placeable_with_secrets, x->result.placeable);
        x->result.placeable = 0;
    }
    x->claims.has_agents = true;
    if (x->chain.taken) x->result.claims = &x->claims;
    x->done(c, thrift_clone(&api_placement_plan_desc, &x->result, c->a));
}

static void release_capacity(struct sched *s, struct long_command *l)
{
    struct capacity *x = container_of(l, struct capacity, command);
    secrets_cancel(s, &x->secrets);
    config_unref(x->config);
    aggregate_release(&x->aggregate);
    buf_release(&x->last_host);
    free(x->claims.agents);
}

void capacity_start(struct command *c, struct config *config, uint32_t starting, struct task_list kept,
                    struct pinned_starts pinned, struct capacity_chain chain,
                    void (*done)(struct command *c, struct api_placement_plan *result))
{
    static const struct long_command_kind kind = { fill_next_agents, finish_capacity, release_capacity };
    struct capacity *x = xcalloc(1, sizeof(*x));
    x->done = done;
    x->config = config_ref(config);
    (void)data_request_init(c->s, &x->request, config, -1);
    x->pinned = pinned;
    x->chain = chain;
    if (chain.taken) x->chain.taken = thrift_clone(&api_agent_claims_desc, chain.taken, &x->command.arena);
    x->replaces_in_place = chain.extras > 0 || task_data_mb(config->api);
    x->secrets = (struct secret_request){ .task = config->api, .done = on_secrets };
    x->lacks_secrets = config_plan(config)->secrets.n > 0;

    x->kept = ARENA_ARRAY(&x->command.arena, int32_t, kept.n);
    bool has_limits = config_has_limit_constraint(config->api);
    for (uint32_t i = 0; i < kept.n; i++) {
        if (!kept.v[i]->slave_host.p) continue;
        x->kept[x->n_kept++] = kept.v[i]->instance_id;
        const struct api_host_attributes *host = has_limits ? store_host(c->s->store, kept.v[i]->slave_host) : NULL;
        if (host) aggregate_add(&x->aggregate, host, 1);
    }
    const struct job *job = store_job(c->s->store, config->api->job);
    x->stops_tasks = job && job->n_tasks - job->n_terminal > kept.n;

    x->result.has_needed = x->result.has_placeable = x->result.has_obstacles = true;
    x->result.needed = (int32_t)(starting + kept.n - x->n_kept) - pinned.needed;
    x->result.obstacles = ARENA_ARRAY(&x->command.arena, struct api_obstacle, MAX_OBSTACLES);
    long_command_start(c, &x->command, &kind);
}
