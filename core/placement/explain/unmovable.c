/* First the tasks on the given hosts are gathered by config. Then the tasks of each config are moved, in thought, to
 * the other hosts, where they leave less for the next config. Both happen in batches. */
#include "core/placement/explain/unmovable.h"

#include "core/base/limits.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/placement/placement_impl.h"
#include "core/sched/long_command.h"
#include "core/tasks/tasks.h"
#include "core/thrift/task_data.h"

struct leaving_task {
    int32_t instance;
    struct str host;
    struct leaving_task *next;
};

/* The tasks of one config on the given hosts. */
struct leaving_group {
    struct map_link by_config; /* first member */
    struct config *config;     /* a counted reference */
    struct leaving_task *tasks;
    int32_t n_tasks;
};

/* What the tasks that have been moved so far take from a host. */
struct target_host {
    struct map_link by_name; /* first member */
    struct api_agent_claim taken;
};

struct unmovable {
    struct long_command command; /* first member */
    struct arena arena;
    struct api_get_pinned_instances_args *args; /* in storage form, so the hosts are sorted */
    uint32_t n_gathered;                        /* hosts */
    struct map groups;                          /* the first one is being moved */
    struct map targets;
    struct aggregate aggregate; /* of its job, without the given hosts */
    struct buf last_host;       /* that it has tried; empty: none */
    bool is_limited;            /* a limit constraint has kept it from a host */
    bool lacks_room;            /* a shortage has */
    struct api_pinned_instance *found;
    uint32_t n_found, cap_found;
};

static int compare_hosts(const void *a, const void *b)
{
    return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

static bool is_given(const struct unmovable *x, struct str host)
{
    return bsearch(&host, x->args->hosts, x->args->n_hosts, sizeof(struct str), compare_hosts) != NULL;
}

/* Returns the work done, as move_to_host() does. */
static uint32_t gather_host(struct sched *s, struct unmovable *x, struct str host)
{
    struct task_list tasks = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    for (uint32_t i = 0; i < tasks.n; i++) {
        const struct task *t = tasks.v[i];
        if (!task_moves_if_drained(t)) continue;

        struct str key = { (const char *)&t->config, sizeof(struct config *) };
        struct leaving_group *g = (struct leaving_group *)map_find(&x->groups, key);
        if (!g) {
            g = ARENA_NEW(&x->arena, struct leaving_group);
            g->config = config_ref(t->config);
            map_add(&x->groups, &g->by_config, (struct str){ (const char *)&g->config, key.n });
        }
        struct leaving_task *leaving = ARENA_NEW(&x->arena, struct leaving_task);
        *leaving = (struct leaving_task){ t->instance_id, host, g->tasks };
        g->tasks = leaving;
        g->n_tasks++;
    }
    return 1 + tasks.n;
}

static bool is_on_given_host(const struct task *t, void *unmovable)
{
    return t->slave_host.p && is_given(unmovable, t->slave_host);
}

static struct target_host *add_target(struct unmovable *x, struct str host)
{
    struct target_host *target = ARENA_NEW(&x->arena, struct target_host);
    map_add(&x->targets, &target->by_name, arena_str(&x->arena, host));
    return target;
}

static uint32_t move_to_host(struct sched *s, struct unmovable *x, struct leaving_group *g,
                             const struct api_host_attributes *host, bool is_first)
{
    struct fit_question q = fit_question_for(s, g->config, -1);
    q.is_plan = true;
    q.is_drain = true;
    q.leaves = is_on_given_host;
    q.arg = x;
    uint32_t looks = is_first ? fit_count_siblings(s, &q, &x->aggregate) : 0;
    struct fit_agent agent = fit_agent_of(s, host, host->slave_id);
    if (is_given(x, host->host)) return looks;

    struct target_host *target = (struct target_host *)map_find(&x->targets, host->host);
    const struct api_agent_claim *taken = target ? &target->taken : NULL;
    if (claim_taken_port(taken, g->config)) {
        x->lacks_room = true;
        return looks;
    }
    milli planned[RES_KINDS];
    claim_amounts(s, taken, q.request, planned);
    q.planned = planned;

    struct fit_answer next;
    int32_t n = fit_fill(s, q, agent, g->n_tasks, &x->aggregate, &next);
    if (n && !target) target = add_target(x, host->host);
    if (n) claim_add(s, &target->taken, g->config, q.request, n, &x->arena);
    for (; n && g->tasks; n--, g->n_tasks--) g->tasks = g->tasks->next;
    x->is_limited |= next.vetoes.n && next.vetoes.v[0].type == VETO_LIMIT_NOT_SATISFIED;
    x->lacks_room |= fit_is_shortage(&next);
    return looks + next.looks + 2 * filter_cost(g->config->api);
}

static void forget_group(struct unmovable *x, struct leaving_group *g)
{
    map_remove(&x->groups, &g->by_config);
    config_unref(g->config);
    aggregate_release(&x->aggregate);
    buf_reset(&x->last_host);
    x->is_limited = x->lacks_room = false;
}

static const char *why_unmovable(const struct unmovable *x, const struct api_task_config *config)
{
    if (task_data_mb(config)) return "its volume is on this host";
    if (x->lacks_room) return "no other agent has room for it";
    if (x->is_limited) return "a limit in \"where\" is reached on all other agents";
    if (config->n_constraints) return "\"where\" allows no other host that is in service";
    return "no other agent can take it";
}

/* The tasks that are left cannot move. */
static void report_group(struct unmovable *x, struct leaving_group *g)
{
    const struct api_task_config *config = g->config->api;
    struct api_job_key *job = g->tasks ? thrift_clone(&api_job_key_desc, config->job, &x->arena) : NULL;
    const char *reason = why_unmovable(x, config);
    for (const struct leaving_task *t = g->tasks; t && x->n_found < LIMIT_PINNED_INSTANCES; t = t->next) {
        ARRAY_GROW(x->found, x->n_found + 1, x->cap_found);
        x->found[x->n_found++] = (struct api_pinned_instance){
            .job = job, .has_instance = true, .instance = t->instance, .host = t->host, .reason = str_c(reason)
        };
        if (!task_data_mb(config)) THRIFT_SET(&x->found[x->n_found - 1], blocks_drain, true);
    }
    forget_group(x, g);
}

static enum slice examine_batch(struct sched *s, struct long_command *l)
{
    struct unmovable *x = container_of(l, struct unmovable, command);
    for (uint32_t work = 0; work < LIMIT_STEP_EXPLAIN_LOOKS; work++) {
        if (x->n_gathered < x->args->n_hosts) {
            work += gather_host(s, x, x->args->hosts[x->n_gathered++]);
            continue;
        }
        struct leaving_group *g = (struct leaving_group *)x->groups.first;
        if (!g) return SLICE_LAST;

        bool is_first = !x->last_host.len;
        const struct api_host_attributes *host = fit_next_host(s, &x->last_host);
        if (!host || !g->tasks || task_data_mb(g->config->api))
            report_group(x, g);
        else
            work += move_to_host(s, x, g, host, is_first);
    }
    return SLICE_MORE;
}

static void finish_unmovable(struct command *c, struct long_command *l)
{
    const struct unmovable *x = container_of(l, struct unmovable, command);
    struct api_pinned_instances_result result = { .has_instances = true,
                                                  .n_instances = x->n_found,
                                                  .instances = x->found };
    command_result(c)->pinned_instances_result = thrift_clone(&api_pinned_instances_result_desc, &result, c->a);
}

static void release_unmovable(struct sched *s, struct long_command *l)
{
    (void)s;
    struct unmovable *x = container_of(l, struct unmovable, command);
    while (x->groups.first) forget_group(x, (struct leaving_group *)x->groups.first);
    table_release(&x->targets.table);
    buf_release(&x->last_host);
    arena_release(&x->arena);
    free(x->found);
    free(x);
}

void cmd_get_pinned_instances(struct command *c)
{
    static const struct long_command_kind kind = { examine_batch, finish_unmovable, release_unmovable };
    if (!command_ready(c) || !long_command_room(c)) return;
    struct unmovable *x = xcalloc(1, sizeof(*x));
    x->args = thrift_clone(&api_get_pinned_instances_args_desc, c->args, &x->arena);
    thrift_normalize(&api_get_pinned_instances_args_desc, x->args, &x->arena);
    long_command_start(c, &x->command, &kind);
}
