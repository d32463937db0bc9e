/* Extras and successors have the same config, so it does not matter which of them gets which agent. The preview counts
 * the places for that config: those that are free now, and those that the stop of each instance adds. */
#include "core/jobs/surge_preview.h"

#include "core/base/limits.h"
#include "core/replace/replace.h"
#include "core/jobs/checks.h"
#include "core/placement/explain/earlier_plans.h"
#include "core/quota/quota.h"
#include "core/sched/long_command.h"
#include "core/sched/read.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"

#include <assert.h>

enum { STOPS_PER_AGENT = 16 }; /* that are examined; any further one is assumed to free one place */

struct preview {
    struct long_command command; /* first member */
    struct surge_change change;  /* with a counted reference to the config, and without the tasks */
    int32_t *ids, *freed;        /* of the replaced instances, and the places that each stop adds */
    uint32_t n;
    int32_t free_now, freed_by_removals;
    int32_t last_stopped;      /* on the agent that is being examined */
    struct aggregate siblings; /* for limit constraints: the tasks that remain, and the places found so far */
    struct buf last_host;
};

/* ---------------- counting places ---------------- */

/* The counter of the places that the task's stop adds; NULL if it stays. */
static int32_t *counter_of(struct preview *x, const struct task *t)
{
    if (t->is_extra || !job_key_eq(task_job(t), x->change.config->api->job)) return NULL;
    if (t->instance_id >= x->change.size) return &x->freed_by_removals;
    const int32_t *id = instance_ids_find(x->ids, x->n, t->instance_id);
    return id ? &x->freed[id - x->ids] : NULL;
}

static bool has_stopped(const struct task *t, void *preview)
{
    struct preview *x = preview;
    return t->instance_id <= x->last_stopped && counter_of(x, t);
}

/* Returns the places on the agent beyond the *n_found that are known, and adds them to those. */
static int32_t find_places(struct sched *s, struct preview *x, struct fit_agent agent, int32_t *n_found)
{
    struct api_agent_claim found = { 0 };
    if (*n_found) claim_add(s, &found, x->change.config, NULL, *n_found, &s->step.scratch);
    struct fit_question q = claim_question(s, &found, x->change.config, -1);
    q.leaves = has_stopped;
    q.arg = x;

    int32_t most = x->change.added + x->change.extras + (int32_t)x->n;
    if (config_fixed_ports(q.config)) most = !*n_found;
    struct fit_answer next;
    int32_t n = fit_fill(s, q, agent, most, &x->siblings, &next);
    s->step.sla_looks += next.looks + filter_cost(q.config->api);
    *n_found += n;
    return n;
}

static void examine_agent(struct sched *s, struct preview *x, struct fit_agent agent)
{
    int32_t n_found = 0, n_stops = 0;
    x->last_stopped = -1;
    int32_t n = find_places(s, x, agent, &n_found);
    x->free_now = n < INT32_MAX - x->free_now ? x->free_now + n : INT32_MAX;

    struct task_list tasks = store_host_current_tasks(s->store, agent.host->host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += tasks.n;
    tasks_sort_by_instance(tasks);
    for (uint32_t i = 0; i < tasks.n && n_stops < STOPS_PER_AGENT; i++) {
        int32_t *freed = counter_of(x, tasks.v[i]);
        if (!freed) continue;
        if (config_has_limit_constraint(x->change.config->api)) aggregate_add(&x->siblings, agent.host, -1);
        if (freed != &x->freed_by_removals) *freed = 0;
        x->last_stopped = tasks.v[i]->instance_id;
        *freed += find_places(s, x, agent, &n_found);
        n_stops++;
    }
}

static enum slice examine_next_agents(struct sched *s, struct long_command *l)
{
    struct preview *x = (struct preview *)l;
    for (uint32_t end = s->step.sla_looks + LIMIT_STEP_EXPLAIN_LOOKS; s->step.sla_looks < end; s->step.sla_looks++) {
        const struct api_host_attributes *host = fit_next_host(s, &x->last_host);
        int64_t needed = (int64_t)x->change.added + x->change.extras + x->n;
        if (!host || x->free_now >= needed) return SLICE_LAST;

        struct fit_agent agent = fit_agent_of(s, host, host->slave_id);
        if (fit_agent_counts_in_plans(s, agent)) examine_agent(s, x, agent);
    }
    return SLICE_MORE;
}

/* ---------------- warnings ---------------- */

static void warn_of_missing_extra(struct command *c, const struct preview *x, const char *what_it_lacks)
{
    const char *result = "the update will wait, unless it has --even-if-blocked";
    if (x->change.is_default) result = "the update will go on without one, and the job will be short of instances";
    if (x->change.is_restart) result = "the restart will go on without one, and the job will be short of instances";
    WARN(c, "update.surge: %s for an extra instance, so %s", what_it_lacks, result);
}

/* The extra gives its place up only while another instance is available: core/replace/surge.h. */
static void warn_of_shared_place(struct command *c, const struct preview *x, int32_t instance)
{
    enum { TASK_EXTRA_AND_ANOTHER = 3 };
    const struct job *j = store_job(c->s->store, x->change.config->api->job);
    const char *result = "No other instance is available, so it will wait; --even-if-blocked accepts the outage";
    if (x->change.is_default ||
        (j && job_has_available(c->s, j, TASK_EXTRA_AND_ANOTHER - x->change.extras - x->change.added, -1)))
        result = "The extra will stop first, and the job will be one instance short";
    WARN(c,
         "update.surge: the next task of instance %d fits only in the place of an extra "
         "instance. %s",
         instance, result);
}

/* The instance stops, and its successor takes a place. Removals go early if it needs theirs. */
static int64_t places_gained(const struct preview *x, uint32_t i)
{
    return (int64_t)x->freed[i] - 1 + (i ? 0 : x->freed_by_removals);
}

/* Whether the places found so far leave room for the extras before and after each stop. */
static bool has_enough_places(const struct preview *x)
{
    int64_t places = (int64_t)x->free_now - x->change.added;
    for (uint32_t i = 0; i < x->n && places >= x->change.extras; i++) places += places_gained(x, i);
    return !x->n || places >= x->change.extras;
}

/* Until all agents have made their offers, a new leader takes them for full. So it can only confirm enough room. */
static void warn_of_unknown_places(struct command *c, const struct preview *x)
{
    if (has_enough_places(x)) return;
    command_warn(c, STR("update.surge: the leader is new, and does not know yet whether an extra instance fits"));
}

static void warn_of_places(struct command *c, const struct preview *x)
{
    int64_t places = (int64_t)x->free_now - x->change.added;
    bool has_warned = false;
    for (uint32_t i = 0; i < x->n; i++) {
        if (places < x->change.extras) {
            warn_of_missing_extra(c, x,
                                  i ? arena_textf(c->a, "from instance %d on, no agent has the capacity", x->ids[i])
                                    : "no agent has the capacity");
            return;
        }

        places += places_gained(x, i);
        if (places >= x->change.extras || has_warned) continue;
        warn_of_shared_place(c, x, x->ids[i]);
        has_warned = true;
    }
}

static void finish_preview(struct command *c, struct long_command *l)
{
    const struct preview *x = (const struct preview *)l;
    const struct config *config = x->change.config;
    if (!quota_has_room(c->s, config, (int64_t)x->change.added + x->change.extras))
        warn_of_missing_extra(c, x, "the role lacks the quota");

    if (fit_offers_are_in(c->s))
        warn_of_places(c, x);
    else
        warn_of_unknown_places(c, x);
    if (x->change.is_restart) gate_warn(c, job_active_tasks(c->s, config->api->job, x->ids, x->n), NULL, INT32_MAX);
}

static void release_preview(struct sched *s, struct long_command *l)
{
    (void)s;
    struct preview *x = (struct preview *)l;
    config_unref(x->change.config);
    aggregate_release(&x->siblings);
    buf_release(&x->last_host);
}

static const struct long_command_kind kind = { examine_next_agents, finish_preview, release_preview };

static struct preview *new_preview(struct sched *s, struct surge_change change)
{
    assert(change.extras > 0);
    struct preview *x = xcalloc(1, sizeof(*x));
    x->change = change;
    x->change.config = config_ref(change.config);
    x->change.replaced = (struct task_list){ 0 };
    x->ids = ARENA_ARRAY(&x->command.arena, int32_t, change.replaced.n);
    x->freed = ARENA_ARRAY(&x->command.arena, int32_t, change.replaced.n);
    for (; x->n < change.replaced.n; x->n++) {
        x->ids[x->n] = change.replaced.v[x->n]->instance_id;
        x->freed[x->n] = 1;
    }

    struct fit_question q = fit_question_for(s, change.config, -1);
    (void)fit_count_siblings(s, &q, &x->siblings);
    return x;
}

void surge_preview(struct command *c, struct surge_change change)
{
    if (!long_commands_have_room(c->s)) return;
    command_fix_revision(c);
    long_command_start(c, &new_preview(c->s, change)->command, &kind);
}

bool surge_keeps_size(struct sched *s, struct surge_change change)
{
    struct preview *x = new_preview(s, change);
    bool keeps_size = examine_next_agents(s, &x->command) == SLICE_LAST && has_enough_places(x);
    long_command_free(s, &x->command, &kind);
    return keeps_size;
}
