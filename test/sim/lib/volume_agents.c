#include "test/sim/lib/volume_agents.h"

#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

enum { TICK_MS = 100, ROUND_MS = 1000, MAX_KILL_MS = 3000, DESTROY_MS = 1500, FROM_MASTER = 0, FROM_EXECUTOR = 2 };
enum { CPUS_ENTRY, RAM_ENTRY, DISK_ENTRY, PORT_ENTRY, FIRST_RESERVATION_ENTRY };

#define EACH_PROCESS(m, p)                                                                                             \
    for (struct model_process * (p) = (m)->processes; (p) < (m)->processes + (m)->n_processes; (p)++)
#define EACH_RESERVATION(m, r)                                                                                         \
    for (struct model_reservation * (r) = (m)->reservations; (r) < (m)->reservations + (m)->n_reservations; (r)++)

void volume_agents_require(struct volume_agents *m, bool holds, const char *fmt, ...)
{
    if (holds || m->why[0]) return;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(m->why, 256, fmt, ap);
    va_end(ap);
}

bool volume_agents_call(struct volume_agents *m, const char *method, const char *arguments)
{
    char *json = (char *)arena_str(&m->arena, str_c(arguments)).p;
    for (char *quote = strchr(json, '\''); quote; quote = strchr(quote, '\'')) *quote = '"';
    const struct api_response *r = rig_call_json(&m->rig, method, json);
    if (getenv("TRACE")) printf("%lld %s %.110s: %s\n", (long long)m->rig.now_ms, method, json, rig_answer(&m->rig, r));
    return r->response_code == API_RESPONSE_CODE_OK;
}

static bool happens(struct volume_agents *m, int percent)
{
    return (int)rng_below(&m->rng, 100) < percent;
}

static struct str agent_id(struct volume_agents *m, int agent)
{
    return arena_strf(&m->arena, "a%d-%d", agent, m->agents[agent].generation);
}

struct model_reservation *volume_agents_volume(struct volume_agents *m, struct str instance)
{
    EACH_RESERVATION(m, r)
    {
        if (r->state == DISK_IS_VOLUME && !r->is_deleted && str_eq(r->instance, instance)) return r;
    }
    return NULL;
}

struct model_process *volume_agents_process(struct volume_agents *m, struct str instance)
{
    EACH_PROCESS(m, p)
    {
        if (p->is_alive && str_eq(p->instance, instance)) return p;
    }
    return NULL;
}

void volume_agents_exit(struct model_process *p, int state)
{
    p->is_alive = p->is_acknowledged = false;
    p->state = state;
}

/* ---------------- calls from the scheduler ---------------- */

/* Takes the offer back. Returns its agent, or -1 if it had been rescinded. */
static int take_offer(struct volume_agents *m, struct str id)
{
    EACH_RESERVATION(m, r)
    {
        if (r->offer_id.p && str_eq(r->offer_id, id)) r->offer_id = (struct str){ 0 };
    }
    for (int i = 0; i < 2 * VOLUME_AGENTS; i++) {
        struct model_offer *o = &m->agents[i / 2].offers[i % 2];
        if (!o->id.p || !str_eq(o->id, id)) continue;
        *o = (struct model_offer){ 0 };
        return i / 2;
    }
    return -1;
}

static struct model_reservation *offered_entry(struct volume_agents *m, struct str offer_id, uint32_t index)
{
    assert(index >= FIRST_RESERVATION_ENTRY);
    struct model_reservation *r = &m->reservations[index - FIRST_RESERVATION_ENTRY];
    assert(r->offer_id.p && str_eq(r->offer_id, offer_id));
    return r;
}

static void create_volume(struct volume_agents *m, int agent, const struct offer_volume *v)
{
    assert(v->index == DISK_ENTRY && m->n_reservations < MODEL_RESERVATIONS);
    if (happens(m, m->drop_percent)) return;
    bool is_duplicate = false;
    EACH_RESERVATION(m, other)
    {
        is_duplicate |= other->state == DISK_IS_VOLUME && other->agent == agent && str_eq(other->id, v->id);
    }

    struct model_reservation *r = &m->reservations[m->n_reservations++];
    *r = (struct model_reservation){ .state = DISK_RESERVED,
                                     .id = arena_str(&m->arena, v->id),
                                     .instance = arena_str(&m->arena, v->instance),
                                     .agent = agent,
                                     .size_mb = (int)(v->size / 1000) };
    if (is_duplicate || happens(m, m->drop_percent)) return;
    volume_agents_require(m, !volume_agents_volume(m, r->instance), "single: a second volume for %s", r->instance.p);
    r->state = DISK_IS_VOLUME;
    if (getenv("TRACE"))
        printf("%lld create %s for %s on a%d\n", (long long)m->rig.now_ms, r->id.p, r->instance.p, agent);
}

/* RESERVE may succeed without GROW_VOLUME. */
static void grow_volume(struct volume_agents *m, struct model_reservation *r, int mb)
{
    assert(r->state == DISK_IS_VOLUME && m->n_reservations < MODEL_RESERVATIONS);
    if (happens(m, m->drop_percent)) return;
    if (!happens(m, m->drop_percent)) {
        r->size_mb += mb;
        return;
    }
    m->reservations[m->n_reservations++] = (struct model_reservation){
        .state = DISK_RESERVED, .id = r->id, .instance = r->instance, .agent = r->agent, .size_mb = mb
    };
}

static void give_back(struct volume_agents *m, struct model_reservation *r, bool destroys)
{
    volume_agents_require(m, !destroys || r->is_deleted, "kept: the volume of %s is destroyed", r->instance.p);
    if (destroys && !happens(m, m->drop_percent)) r->state = DISK_RESERVED;
    if (r->state == DISK_RESERVED && !happens(m, m->drop_percent)) r->state = DISK_UNRESERVED;
}

static void start_process(struct volume_agents *m, int agent, struct str offer_id, const struct launch_task *lt)
{
    const struct task *t = lt->task;
    assert(m->n_processes < MODEL_PROCESSES);

    /* A restored backup may have a task as pending that was launched later. Mesos rejects its id while it is in use. */
    EACH_PROCESS(m, earlier)
    {
        if (!str_eq(earlier->task_id, t->id)) continue;
        if (earlier->is_alive) return;
        earlier->task_id = STR("");
        earlier->is_acknowledged = true;
    }

    struct model_process p = {
        .task_id = arena_str(&m->arena, t->id),
        .instance = arena_strf(&m->arena, "%s/%d", job_key_text(t->config->api->job, &m->arena).p, t->instance_id),
        .agent = agent,
        .volume = lt->volume ? offered_entry(m, offer_id, lt->volume->index) : NULL,
        .is_alive = true,
        .state = RIG_RUNNING,
    };
    for (const struct carve *c = lt->task_resources; c < lt->task_resources + lt->n_task_resources; c++) {
        if (c->index == CPUS_ENTRY) p.cpus += (int)(c->amount / 1000);
        if (c->index == DISK_ENTRY) p.disk_mb += (int)(c->amount / 1000);
        p.has_port |= c->index == PORT_ENTRY;
    }

    bool wants_data = task_data_mb(t->config->api) > 0;
    volume_agents_require(m, wants_data ? p.volume && p.volume == volume_agents_volume(m, p.instance) : !p.volume,
                          "data: %s is launched on the wrong volume, or on none", p.instance.p);
    volume_agents_require(m, !p.volume || m->may_refuse_growth || p.volume->size_mb >= task_data_mb(t->config->api),
                          "size: %s is launched on a volume that is too small", p.instance.p);
    EACH_PROCESS(m, other)
    {
        bool writes = other->is_alive || other->destroyed_ms > m->rig.now_ms;
        volume_agents_require(m, !p.volume || !writes || other->volume != p.volume, "once: %s runs twice",
                              p.instance.p);
    }
    if (p.volume && !p.volume->was_used && m->forget_percent && happens(m, m->forget_percent)) {
        p.volume->state = DISK_UNRESERVED;
        volume_agents_exit(&p, RIG_LOST);
    }
    if (p.volume) p.volume->was_used = true;
    m->processes[m->n_processes++] = p;
    if (getenv("TRACE")) printf("%lld launch %s on a%d\n", (long long)m->rig.now_ms, p.instance.p, agent);
}

static void accept_offer(struct volume_agents *m, const struct effect *e)
{
    int agent = (int)strtol(e->launch.agent_id.p + 1, NULL, 10);
    if (m->agents[agent].is_down) return;
    for (uint32_t i = 0; i < e->launch.n_tasks; i++) start_process(m, agent, e->launch.offer_id, &e->launch.tasks[i]);
    for (uint32_t i = 0; i < e->launch.n_volume_operations; i++) {
        const struct volume_operation *op = &e->launch.volume_operations[i];
        if (op->creates)
            create_volume(m, agent, &op->volume);
        else if (op->growth)
            grow_volume(m, offered_entry(m, e->launch.offer_id, op->volume.index), (int)(op->growth / 1000));
        else
            give_back(m, offered_entry(m, e->launch.offer_id, op->volume.index), op->volume.is_created);
    }
    (void)take_offer(m, e->launch.offer_id);
}

static void ask_about(struct volume_agents *m, struct str task_id)
{
    ARRAY_GROW(m->asked, m->n_asked + 1, m->cap_asked);
    m->asked[m->n_asked++] = arena_str(&m->arena, task_id);
}

static void receive(struct volume_agents *m, const struct effect *e)
{
    if (e->type == EFFECT_LAUNCH) accept_offer(m, e);
    for (uint32_t i = 0; e->type == EFFECT_DECLINE && i < e->decline.n; i++) {
        int agent = take_offer(m, e->decline.offer_ids[i]);
        if (agent >= 0) m->agents[agent].refused_until_ms = m->rig.now_ms + e->decline.refuse_ms;
    }
    if (e->type == EFFECT_REVIVE && m->honours_revive) {
        for (int i = 0; i < VOLUME_AGENTS; i++) m->agents[i].refused_until_ms = 0;
        m->next_round_ms = m->rig.now_ms;
    }
    if (e->type == EFFECT_RECONCILE && !e->reconcile.n) ask_about(m, (struct str){ 0 });
    for (uint32_t i = 0; e->type == EFFECT_RECONCILE && i < e->reconcile.n; i++)
        ask_about(m, e->reconcile.tasks[i].task_id);
    if (e->type == EFFECT_KILL) ask_about(m, e->kill.task_id); /* Mesos reports a task that it does not know */

    EACH_PROCESS(m, p)
    {
        if (m->agents[p->agent].is_down) continue;
        if (e->type == EFFECT_ACK && str_eq(p->task_id, e->ack.task_id)) p->is_acknowledged = true;
        if (e->type == EFFECT_KILL && !p->exits_ms && str_eq(p->task_id, e->kill.task_id))
            p->exits_ms = m->rig.now_ms + (int64_t)rng_below(&m->rng, MAX_KILL_MS);
    }
    if (m->observe) m->observe(e, m->observer);
}

static void on_step(struct rig *r)
{
    struct volume_agents *m = container_of(r, struct volume_agents, rig);
    for (const struct effect *e = r->update.effects; e < r->update.effects + r->update.n_effects; e++) {
        m->has_crashed |= e->type == EFFECT_LAUNCH && happens(m, m->crash_percent);
        if (!m->has_crashed) receive(m, e);
        m->has_crashed |= e->type == EFFECT_LAUNCH && happens(m, m->crash_percent);
    }
    rig_clear(r);
}

/* ---------------- messages to the scheduler ---------------- */

static void report(struct volume_agents *m, struct str task_id, struct str agent, int state, bool from_agent)
{
    rig_status_of(&m->rig,
                  &(struct status_update){ .task_id = task_id,
                                           .agent_id = agent,
                                           .state = state,
                                           .source = from_agent && state != RIG_LOST ? FROM_EXECUTOR : FROM_MASTER,
                                           .has_uuid = from_agent,
                                           .reason = -1,
                                           .timestamp_ms = -1 });
}

static void reconcile_task(struct volume_agents *m, struct str task_id)
{
    bool is_known = !task_id.p;
    EACH_PROCESS(m, p)
    {
        if (m->agents[p->agent].is_down || (task_id.p && !str_eq(p->task_id, task_id))) continue;
        is_known |= p->is_alive || !p->is_acknowledged;
        if (p->is_alive) report(m, p->task_id, agent_id(m, p->agent), RIG_RUNNING, false);
    }
    if (!is_known) report(m, task_id, (struct str){ 0 }, RIG_LOST, false);
}

static bool is_used(const struct volume_agents *m, const struct model_reservation *r)
{
    for (int i = 0; i < m->n_processes; i++)
        if (m->processes[i].is_alive && m->processes[i].volume == r) return true;
    return false;
}

/* Offers what is neither used nor offered, beside an offer that the scheduler may hold. */
static void allocate(struct volume_agents *m, int agent)
{
    struct model_agent *a = &m->agents[agent];
    struct model_offer spare = { .cpus = m->agent_cpus - a->offers[0].cpus - a->offers[1].cpus,
                                 .disk_mb = VOLUME_AGENT_DISK_MB - a->offers[0].disk_mb - a->offers[1].disk_mb,
                                 .has_port = !a->offers[0].has_port && !a->offers[1].has_port };
    EACH_PROCESS(m, p)
    {
        if (p->agent != agent || !p->is_alive) continue;
        spare.cpus -= p->cpus;
        spare.disk_mb -= p->disk_mb;
        spare.has_port &= !p->has_port;
    }
    EACH_RESERVATION(m, r)
    {
        if (r->agent == agent && r->state != DISK_UNRESERVED) spare.disk_mb -= r->size_mb;
    }
    assert(spare.cpus >= 0 && spare.disk_mb >= 0);
    struct model_offer *place = &a->offers[a->offers[0].id.p != NULL];
    if (a->is_down || !spare.cpus || place->id.p || a->refused_until_ms > m->rig.now_ms) return;
    spare.id = arena_strf(&m->arena, "o%d", m->n_offers++);
    *place = spare;

    struct rig_offer *held = xcalloc(1, sizeof(*held));
    struct offer *o = &held->o;
    *o = (struct offer){ .id = spare.id,
                         .agent_id = agent_id(m, agent),
                         .hostname = arena_strf(&held->arena, "host%d", agent),
                         .resources = ARENA_ARRAY(&held->arena, struct offer_resource, FIRST_RESERVATION_ENTRY),
                         .n_resources = FIRST_RESERVATION_ENTRY,
                         .volumes = ARENA_ARRAY(&held->arena, struct offer_volume, (size_t)m->n_reservations),
                         .unavailable_from_ms = -1 };
    static struct port_range port = { MODEL_PORT, MODEL_PORT };
    const milli amounts[] = { [RES_CPUS] = spare.cpus,
                              [RES_RAM_MB] = (milli)spare.cpus * MODEL_MB_PER_CPU,
                              [RES_DISK_MB] = spare.disk_mb,
                              [RES_PORTS] = spare.has_port };
    for (uint32_t i = 0; i < o->n_resources; i++)
        o->resources[i] =
            (struct offer_resource){ .kind = (enum resource_kind)i, .index = i, .amount = 1000 * amounts[i] };
    o->resources[PORT_ENTRY].ranges = &port;
    o->resources[PORT_ENTRY].n_ranges = spare.has_port;
    EACH_RESERVATION(m, r)
    {
        if (r->agent != agent || r->state == DISK_UNRESERVED || r->offer_id.p || is_used(m, r)) continue;
        r->offer_id = spare.id;
        o->volumes[o->n_volumes++] =
            (struct offer_volume){ .index = FIRST_RESERVATION_ENTRY + (uint32_t)(r - m->reservations),
                                   .size = 1000 * (milli)r->size_mb,
                                   .id = r->id,
                                   .instance = r->instance,
                                   .cluster = m->rig.config.cluster_name,
                                   .is_created = r->state == DISK_IS_VOLUME };
    }

    /* The step may use the offer up, and free it. */
    struct offer sent = *o;
    HASH_ADD_KEYPTR(hh, m->rig.offers, o->id.p, o->id.n, held);
    rig_step(&m->rig, &(struct sched_event){ .type = EV_OFFERS, .offers = { &sent, 1 } });
}

void volume_agents_run(struct volume_agents *m, int64_t ms)
{
    for (int64_t end = m->rig.now_ms + ms; m->rig.now_ms < end && !m->why[0]; rig_run(&m->rig, TICK_MS)) {
        m->n_crashes += m->has_crashed;
        if (m->has_crashed) volume_agents_fail_over(m, NULL);
        if (m->rig.now_ms >= m->next_round_ms) {
            int first = (int)rng_below(&m->rng, VOLUME_AGENTS);
            m->next_round_ms = m->rig.now_ms + ROUND_MS;
            for (int i = 0; i < VOLUME_AGENTS; i++) allocate(m, (first + i) % VOLUME_AGENTS);
        }

        for (uint32_t n = m->n_asked; n; n--) {
            struct str task_id = m->asked[0];
            memmove(m->asked, m->asked + 1, --m->n_asked * sizeof(*m->asked));
            reconcile_task(m, task_id);
        }
        EACH_PROCESS(m, p)
        {
            if (p->is_alive && p->exits_ms && p->exits_ms <= m->rig.now_ms) {
                volume_agents_exit(p, RIG_KILLED);
                p->destroyed_ms = m->rig.now_ms + DESTROY_MS;
            }
            if (!p->is_acknowledged && !m->agents[p->agent].is_down)
                report(m, p->task_id, agent_id(m, p->agent), p->state, true);
        }
    }
}

/* ---------------- faults ---------------- */

void volume_agents_fail_over(struct volume_agents *m, const struct store *state)
{
    if (getenv("TRACE")) printf("%lld failover%s\n", (long long)m->rig.now_ms, state ? " to another state" : "");
    m->has_crashed = true;
    m->failover_ms = m->rig.now_ms;
    rig_disconnect(&m->rig);
    rig_fail_over_to(&m->rig, state ? state : sched_store(m->rig.s), 0);
    for (struct model_agent *a = m->agents; a < m->agents + VOLUME_AGENTS; a++) {
        for (int i = 0; i < 2; i++)
            if (a->offers[i].id.p) (void)take_offer(m, a->offers[i].id);
        a->refused_until_ms = 0;
    }
    for (struct rig_name *n = m->rig.names; n && state; n = n->hh.next) n->launched = false;
    m->n_asked = 0;
    m->has_crashed = false;
    rig_lead(&m->rig);
}

void volume_agents_lose(struct volume_agents *m, int agent, bool is_partition)
{
    struct model_agent *a = &m->agents[agent];
    if (getenv("TRACE")) printf("%lld lose a%d, partition %d\n", (long long)m->rig.now_ms, agent, is_partition);
    a->is_down = true;
    for (int i = 0; i < 2; i++) {
        struct str id = a->offers[i].id;
        if (id.p && take_offer(m, id) >= 0) rig_rescind(&m->rig, id.p);
    }
    EACH_PROCESS(m, p)
    {
        if (p->agent != agent || !p->is_alive) continue;
        if (!is_partition) volume_agents_exit(p, RIG_LOST);
        report(m, p->task_id, agent_id(m, agent), RIG_LOST, false);
    }
    rig_step(&m->rig, &(struct sched_event){ .type = EV_AGENT_LOST, .agent_lost = { agent_id(m, agent) } });
}

void volume_agents_return(struct volume_agents *m, int agent, bool with_new_id)
{
    if (getenv("TRACE")) printf("%lld return a%d, new id %d\n", (long long)m->rig.now_ms, agent, with_new_id);
    m->agents[agent].is_down = false;
    m->agents[agent].generation += with_new_id;
    EACH_PROCESS(m, p)
    {
        if (p->agent != agent || !p->is_alive) continue;
        if (with_new_id) volume_agents_exit(p, RIG_LOST);
        p->is_acknowledged = false;
    }
}

void volume_agents_cut_power(struct volume_agents *m, int agent)
{
    if (getenv("TRACE")) printf("%lld cut the power of a%d\n", (long long)m->rig.now_ms, agent);
    EACH_PROCESS(m, p)
    {
        if (p->agent != agent) continue;
        if (p->is_alive) volume_agents_exit(p, RIG_LOST);
        p->is_acknowledged = true;
    }
    volume_agents_fail_over(m, NULL);
}

struct volume_agents *volume_agents_new(uint64_t seed, const struct sched_config *config, int cpus, char why[256])
{
    struct volume_agents *m = xcalloc(1, sizeof(*m));
    m->rng.state = seed;
    m->why = why;
    m->honours_revive = seed % 4 != 0;
    m->agent_cpus = cpus;
    rig_init(&m->rig, config);
    m->rig.after_step = on_step;
    return m;
}

void volume_agents_free(struct volume_agents *m)
{
    rig_release(&m->rig);
    arena_release(&m->arena);
    free(m->asked);
    free(m);
}
