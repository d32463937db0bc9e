#include "core/placement/explain/explain.h"

#include "core/base/limits.h"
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
    int32_t instance;           /* -1: the config has not been submitted */
};

/* ---------------- one agent ---------------- */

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

/* Which values the attribute has where the constraint is not met. */
static void add_values(struct explanation *e, struct obstacle *o, const struct api_host_attributes *host)
{
    struct attribute_values a = host_attribute(host, o->veto.what);
    for (uint32_t k = 0; k < a.n && o->n_values < MAX_VALUES; k++)
        if (!strs_contain(o->values, o->n_values, a.v[k])) o->values[o->n_values++] = arena_str(&e->arena, a.v[k]);
}

static void add_holder(struct explanation *e, struct obstacle *o, const struct port_obstacle *port)
{
    const struct task *holder = port->holder;
    bool is_withheld = port->laggard.p || port->keeper;
    if (is_withheld && !o->withheld.p) o->withheld = port_obstacle_text(port, &e->arena);
    o->not_offering += !holder && !is_withheld;
    if (!holder || o->n_values == MAX_VALUES) return;
    struct arena scratch = { 0 };
    struct str job = job_key_text(task_job(holder), &scratch);
    if (!strs_contain(o->values, o->n_values, job)) o->values[o->n_values++] = arena_str(&e->arena, job);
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
static uint32_t add_idle_volumes(const struct sched *s, struct explanation *e, const struct fit_answer *c)
{
    milli missing = e->request.total[RES_DISK_MB] - c->free[RES_DISK_MB];
    if (missing <= 0 || !c->agent.offer || !fit_is_shortage(c)) return 0;

    const struct api_persistent_volume *v = store_first_volume(s->store, VOLUMES_OF_HOST, c->agent.host->host);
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
static bool is_full(const struct fit_answer *c)
{
    bool has_nothing = !c->agent.offer || (!c->agent.offer->is_held && !c->free[RES_CPUS]);
    return has_nothing && !c->port.port && fit_is_shortage(c);
}

static void add_obstacles(struct explanation *e, const struct fit_answer *c)
{
    if (is_full(c)) {
        obstacle_get(e, OBSTACLE_FULL, NULL)->agents++;
        return;
    }
    for (uint32_t i = 0; i < c->vetoes.n; i++) {
        struct obstacle *o = obstacle_get(e, OBSTACLE_VETO, &c->vetoes.v[i]);
        o->agents++;
        if (o->veto.type == VETO_CONSTRAINT_MISMATCH) add_values(e, o, c->agent.host);
        if (veto_is_port(&o->veto)) add_holder(e, o, &c->port);
    }
}

/* Keeps the nearest ones in order. */
static void add_near_miss(struct explanation *e, const struct fit_answer *c)
{
    int64_t score = vetoes_score(&c->vetoes);
    uint32_t at = e->n_nearest;
    while (at && e->nearest[at - 1].score > score) at--;
    if (at == MAX_NEAREST) return;
    if (e->n_nearest < MAX_NEAREST) e->n_nearest++;
    memmove(e->nearest + at + 1, e->nearest + at, (e->n_nearest - at - 1) * sizeof(struct near_miss));
    e->nearest[at] = (struct near_miss){ .host = arena_str(&e->arena, c->agent.host->host), .score = score };
    e->nearest[at].missing = is_full(c) ? STR("No free resources") : explain_missing(e, c, &e->arena);
}

/* ---------------- resources ---------------- */

/* An agent that lacks only one resource. */
static void add_best(struct explanation *e, const struct fit_answer *c)
{
    int k = 0;
    while (c->free[k] >= e->request.total[k]) k++;
    assert(k < RES_KINDS);
    if (c->free[k] <= e->best[k].free) return;
    e->best[k].free = c->free[k];
    e->best[k].host = arena_str(&e->arena, c->agent.host->host);
}

/* Whether waiting or preempting would help. Returns the work done, which includes a second run of the filter. */
static uint32_t compare_sizes(struct sched *s, struct explanation *e, struct fit_question q, const struct fit_answer *c)
{
    struct fit_answer later;
    q.horizon = FIT_SETTLED;
    q.may_preempt = true;
    e->yielding += fit_on_agent(s, &q, c->agent, &later) == FIT_YES && later.needs_preemption;

    bool fits = true;
    for (int k = 0; k < RES_KINDS; k++) {
        if (fit_is_hidden(c, k)) later.size[k] += e->request.total[k];
        fits &= later.size[k] >= e->request.total[k];
        if (later.size[k] > e->largest[k]) e->largest[k] = later.size[k];
    }
    e->large_enough += fits;
    e->too_small += !fits;
    if (c->vetoes.n == 1 && !c->port.port) add_best(e, c);
    return later.looks + filter_cost(q.config->api);
}

/* ---------------- all agents ---------------- */

/* Returns how many tasks and volumes were looked at. */
static uint32_t look_at_agent(struct sched *s, struct explanation *e, const struct fit_question *q,
                              struct fit_agent agent)
{
    if (!agent.host || (!fit_agent_is_known(s, agent) && !(q->present && q->config->is_per_agent))) return 0;
    struct fit_answer c;
    e->agents++;
    if (fit_on_agent(s, q, agent, &c) == FIT_YES && agent.offer && agent.offer->is_held && !agent.offer->room)
        c.obstacle = OBSTACLE_STARTING;
    if (fit_is_silence(s, &c)) c.obstacle = OBSTACLE_ABSENT;

    if (c.obstacle == OBSTACLE_NONE) {
        e->fitting++;
    } else if (c.obstacle == OBSTACLE_VETO) {
        add_obstacles(e, &c);
        add_near_miss(e, &c);
        c.looks += add_idle_volumes(s, e, &c);

        /* If the agent does not have the port, neither waiting nor a smaller task would help. */
        if (fit_is_shortage(&c) && !port_is_not_offered(&c.port)) c.looks += compare_sizes(s, e, *q, &c);
    } else {
        struct obstacle *o = obstacle_get(e, c.obstacle, NULL);
        o->agents++;
        if (c.hold) add_instance(e, o, c.hold->config->api->job, c.hold->instance, agent.host->host);
    }
    return c.looks;
}

static struct fit_question question_of(struct sched *s, struct explain_command *x)
{
    struct fit_question q = fit_question_for(s, x->e.config, x->instance);
    q.horizon = FIT_DUE;
    q.may_preempt = false;
    q.is_plan = x->instance < 0;
    q.siblings = &x->aggregate;
    x->e.request = *q.request;
    return q;
}

static enum slice next_slice(struct sched *s, struct long_command *l)
{
    struct explain_command *x = container_of(l, struct explain_command, command);
    struct fit_question q = question_of(s, x);
    struct fit_agent home;
    if (!q.is_plan && !x->at.len && fit_home(s, q.config, q.instance, &home)) {
        (void)look_at_agent(s, &x->e, &q, home);
        return SLICE_LAST;
    }

    for (uint32_t looks = 0, cost = filter_cost(q.config->api); looks < LIMIT_STEP_EXPLAIN_LOOKS; looks += cost) {
        const struct api_host_attributes *host = fit_next_host(s, &x->at);
        if (!host) return SLICE_LAST;
        looks += look_at_agent(s, &x->e, &q, fit_agent_of(s, host, host->slave_id));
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
}

static const struct long_command_kind explain_kind = { next_slice, finish, release };

void explain_start(struct command *c, struct config *config, struct str task_id)
{
    struct explain_command *x = xcalloc(1, sizeof(*x));
    x->e.config = config;
    x->e.task_id = arena_str(&x->e.arena, task_id);
    const struct pending_task *waiting = pending_find(c->s, task_id);
    const struct api_persistent_volume *volume = waiting ? data_volume(c->s, waiting->group) : NULL;
    if (volume) x->e.volume_host = arena_str(&x->e.arena, volume->host);
    x->instance = waiting ? waiting->instance : -1;
    struct fit_question q = question_of(c->s, x);
    (void)fit_count_siblings(c->s, &q, &x->aggregate);
    long_command_start(c, &x->command, &explain_kind);
}
