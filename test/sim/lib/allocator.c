#include "test/sim/lib/allocator.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

enum { TICK_MS = 50, MAX_START_MS = 400, PLENTY_MB = 100000, FROM_MASTER = 0, FROM_EXECUTOR = 2 };

int allocator_draw(struct allocator *m, int low, int high)
{
    return low + (int)rng_below(&m->rng, (uint64_t)(high - low) + 1);
}

/* Of "a12", "a12.2" or "j12". */
static int number_in(struct str name)
{
    return (int)strtol(name.p + 1, NULL, 10);
}

static void note_upset(struct allocator *m)
{
    ARRAY_GROW(m->upsets_ms, m->n_upsets + 1, m->cap_upsets);
    m->upsets_ms[m->n_upsets++] = m->rig.now_ms;
}

/* ---------------- calls from the scheduler ---------------- */

static void start_process(struct allocator *m, const struct task *t)
{
    const struct api_task_config *config = t->config->api;
    assert(m->n_launches < ALLOCATOR_LAUNCHES);
    struct launched *p = &m->launches[m->n_launches++];
    *p = (struct launched){ .task_id = arena_str(&m->arena, t->id),
                            .agent = number_in(t->slave_id),
                            .job = number_in(config->job->name),
                            .instance = t->instance_id,
                            .priority = config->priority,
                            .is_production = str_eq(config->tier, STR("preferred")),
                            .fails = str_eq(config->executor_config->data, STR("false")),
                            .launched_ms = m->rig.now_ms,
                            .killed_ms = NOT_YET,
                            .exited_ms = NOT_YET,
                            .starts_ms = m->rig.now_ms + allocator_draw(m, 0, MAX_START_MS) };
    p->exits_ms = p->fails ? p->starts_ms : NOT_YET;
    for (uint32_t i = 0; i < config->n_resources; i++) p->cpus += (int)config->resources[i].num_cpus;
    m->agents[p->agent].used_cpus += p->cpus;
    if (getenv("TRACE"))
        printf("%lld launch j%d/%d on a%d\n", (long long)p->launched_ms, p->job, p->instance, p->agent);
    assert(m->agents[p->agent].used_cpus <= m->agent_cpus);
}

static void kill_process(struct allocator *m, struct str task_id)
{
    for (struct launched *p = m->launches; p < m->launches + m->n_launches; p++) {
        if (p->exits_ms != NOT_YET || !str_eq(p->task_id, task_id)) continue;
        p->killed_ms = m->rig.now_ms;
        p->exits_ms = p->killed_ms + allocator_draw(m, 0, m->max_kill_ms);
        p->was_preempted = store_task(m->rig.mirror, task_id)->status == API_SCHEDULE_STATUS_PREEMPTING;
    }
}

static void ask_about(struct allocator *m, struct str task_id)
{
    for (struct launched *p = m->launches; p < m->launches + m->n_launches; p++)
        p->is_asked_about |= p->exited_ms == NOT_YET && str_eq(p->task_id, task_id);
}

static void revive(struct allocator *m)
{
    for (int i = 0; i < m->n_agents; i++) m->agents[i].refused_until_ms = 0;
    m->next_round_ms = m->rig.now_ms;
}

static void on_step(struct rig *r)
{
    struct allocator *m = container_of(r, struct allocator, rig);
    for (uint32_t i = 0; i < r->update.n_effects; i++) {
        const struct effect *e = &r->update.effects[i];
        if (e->type == EFFECT_KILL) kill_process(m, e->kill.task_id);
        if (e->type == EFFECT_REVIVE && m->honours_revive) revive(m);
        for (uint32_t k = 0; e->type == EFFECT_RECONCILE && k < e->reconcile.n; k++)
            ask_about(m, e->reconcile.tasks[k].task_id);
        for (uint32_t k = 0; e->type == EFFECT_LAUNCH && k < e->launch.n_tasks; k++)
            start_process(m, e->launch.tasks[k].task);
        for (uint32_t k = 0; e->type == EFFECT_DECLINE && k < e->decline.n; k++)
            m->agents[number_in(e->decline.offer_ids[k])].refused_until_ms = r->now_ms + e->decline.refuse_ms;
    }
    for (uint32_t i = 0; i < r->update.n_ops; i++)
        if (r->update.ops[i].remove_tasks && r->update.ops[i].remove_tasks->n_task_ids) note_upset(m);
    rig_clear(r);
}

/* ---------------- messages to the scheduler ---------------- */

static void report(struct allocator *m, struct launched *p, int state)
{
    p->starts_ms = NOT_YET;
    if (state != RIG_RUNNING) {
        p->exited_ms = p->exits_ms = m->rig.now_ms;
        m->agents[p->agent].used_cpus -= p->cpus;
    }
    rig_status_of(&m->rig, &(struct status_update){ .task_id = p->task_id,
                                                    .agent_id = arena_strf(&m->arena, "a%d", p->agent),
                                                    .state = state,
                                                    .source = state == RIG_LOST ? FROM_MASTER : FROM_EXECUTOR,
                                                    .reason = -1,
                                                    .timestamp_ms = -1 });
}

static const struct offer *outstanding_offer(const struct allocator *m, int agent)
{
    for (const struct rig_offer *o = m->rig.offers; o; o = o->hh.next)
        if (number_in(o->o.agent_id) == agent) return &o->o;
    return NULL;
}

static void allocate(struct allocator *m)
{
    int first = allocator_draw(m, 0, m->n_agents - 1);
    m->next_round_ms = m->rig.now_ms + ALLOCATOR_ROUND_MS;
    for (int k = 0; k < m->n_agents; k++) {
        int i = (first + k) % m->n_agents;
        const struct allocator_agent *a = &m->agents[i];
        const struct offer *held = outstanding_offer(m, i);
        int cpus = m->agent_cpus - a->used_cpus - (held ? (int)(held->resources[0].amount / 1000) : 0);
        if (cpus && a->died_ms == NOT_YET && a->refused_until_ms <= m->rig.now_ms)
            rig_offer(&m->rig, arena_strf(&m->arena, "a%d", i).p, cpus, PLENTY_MB, PLENTY_MB,
                      (i + a->has_moved) % 2 ? "rack=r1" : "rack=r0");
    }
}

void allocator_run(struct allocator *m, int64_t ms)
{
    for (int64_t end = m->rig.now_ms + ms; m->rig.now_ms < end; rig_run(&m->rig, TICK_MS)) {
        if (m->rig.now_ms >= m->next_round_ms) allocate(m);
        for (struct launched *p = m->launches; p < m->launches + m->n_launches; p++) {
            bool is_confirmed = p->is_asked_about && p->starts_ms == NOT_YET && p->exited_ms == NOT_YET;
            p->is_asked_about = false;
            if (is_confirmed || p->starts_ms <= m->rig.now_ms) report(m, p, RIG_RUNNING);
            if (p->exits_ms <= m->rig.now_ms && p->exited_ms == NOT_YET)
                report(m, p, p->fails ? RIG_FAILED : RIG_KILLED);
        }
    }
}

void allocator_exit(struct allocator *m, struct launched *p, int state)
{
    assert(p->exited_ms == NOT_YET);
    report(m, p, state);
}

void allocator_lose_agent(struct allocator *m, int agent)
{
    const struct offer *held = outstanding_offer(m, agent);
    m->agents[agent].died_ms = m->rig.now_ms;
    if (held) rig_rescind(&m->rig, arena_str(&m->arena, held->id).p);
    for (struct launched *p = m->launches; p < m->launches + m->n_launches; p++)
        if (p->agent == agent && p->exited_ms == NOT_YET) report(m, p, RIG_LOST);
    rig_step(&m->rig,
             &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { arena_strf(&m->arena, "a%d", agent) } });
}

void allocator_move_agent(struct allocator *m, int agent)
{
    const struct offer *held = outstanding_offer(m, agent);
    if (held) rig_rescind(&m->rig, arena_str(&m->arena, held->id).p);
    m->agents[agent].has_moved = !m->agents[agent].has_moved;
}

void allocator_fail_over(struct allocator *m)
{
    if (getenv("TRACE")) printf("%lld failover\n", (long long)m->rig.now_ms);
    rig_disconnect(&m->rig);
    rig_fail_over(&m->rig, 0);
    rig_lead(&m->rig);
    note_upset(m);
}

/* ---------------- for scenarios ---------------- */

struct allocator *allocator_new(uint64_t seed, const struct sched_config *config, int agents, int cpus)
{
    struct allocator *m = xcalloc(1, sizeof(*m));
    assert(agents <= ALLOCATOR_AGENTS);
    m->rng.state = seed;
    m->honours_revive = seed % 4 != 0;
    m->n_agents = agents;
    m->agent_cpus = cpus;
    for (int i = 0; i < agents; i++) m->agents[i].died_ms = NOT_YET;
    rig_init(&m->rig, config);
    m->rig.after_step = on_step;
    allocator_run(m, ALLOCATOR_ROUND_MS);
    return m;
}

void allocator_free(struct allocator *m)
{
    rig_release(&m->rig);
    arena_release(&m->arena);
    free(m->upsets_ms);
    free(m);
}

bool allocator_call(struct allocator *m, const char *method, const char *fmt, ...)
{
    struct buf json = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&json, fmt, ap);
    va_end(ap);
    for (size_t i = 0; i < json.len; i++)
        if (json.data[i] == '\'') json.data[i] = '"';
    const struct api_response *r = rig_call_json(&m->rig, method, buf_cstr(&json));
    if (getenv("TRACE"))
        printf("%lld %s %s: %s\n", (long long)m->rig.now_ms, method, buf_cstr(&json), rig_answer(&m->rig, r));
    buf_release(&json);
    return r->response_code == API_RESPONSE_CODE_OK;
}

int allocator_alive(const struct allocator *m, int job)
{
    int n = 0;
    for (int i = 0; i < m->n_launches; i++) n += m->launches[i].job == job && m->launches[i].exited_ms == NOT_YET;
    return n;
}
