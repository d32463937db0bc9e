#include "test/sim/lib/fleet.h"

#include "test/lib/sched_rig.h"
#include "test/sim/lib/guarantees.h"
#include "test/sim/lib/mesos.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* Reconciliation of a task, or a question to a coordinator. */
struct fleet_request {
    char task_id[80];
    uint64_t question; /* 0: reconciliation */
    unsigned job, instance;
};

static const char *const agent_names[FLEET_AGENTS] = { "a0", "a1", "a2", "a3", "a4", "a5" };

static int64_t within(struct fleet *f, int64_t ms)
{
    return f->now_ms + 1 + (int64_t)rng_below(&f->rng, (uint64_t)ms);
}

bool fleet_is_alive(const struct fleet_process *p)
{
    return p->state == MESOS_STARTING || p->state == MESOS_RUNNING;
}

bool fleet_serves(const struct fleet *f, const struct fleet_process *p)
{
    return p->state == MESOS_RUNNING && p->healthy && !p->doomed && !f->agents[p->agent].back_ms;
}

static struct fleet_process *find_process(struct fleet *f, struct str id)
{
    for (unsigned i = 0; i < f->n_processes; i++)
        if (str_eq(str_c(f->processes[i].id), id)) return &f->processes[i];
    return NULL;
}

/* ---------------- effects ---------------- */

static struct fleet_request *add_request(struct fleet *f, struct str task_id)
{
    ARRAY_GROW(f->requests, f->n_requests + 1, f->cap_requests);
    struct fleet_request *r = &f->requests[f->n_requests++];
    *r = (struct fleet_request){ 0 };
    (void)snprintf(r->task_id, sizeof(r->task_id), "%.*s", STR_ARG(task_id));
    return r;
}

static void launch_process(struct fleet *f, const struct task *t)
{
    struct fleet_process p = { .job = (unsigned)(t->config->api->job->name.p[1] - '0'),
                               .instance = (unsigned)t->instance_id,
                               .version = (unsigned)t->config->api->priority,
                               .agent = (unsigned)(t->slave_id.p[1] - '0'),
                               .state = MESOS_STARTING,
                               .unreported = true,
                               .launched_ms = f->now_ms,
                               .change_ms = within(f, 6 * FLEET_SECOND),
                               .exit_ms = FLEET_NEVER };
    (void)snprintf(p.id, sizeof(p.id), "%.*s", STR_ARG(t->id));
    p.written_off = f->agents[p.agent].back_ms != 0;
    guarantees_launch(f->judge, &p);
    assert(f->n_processes < FLEET_PROCESSES);
    f->processes[f->n_processes++] = p;
}

/* Some first kills are lost. Most processes shut down quickly, and some use their whole grace period. */
static void kill_process(struct fleet *f, struct str id)
{
    struct fleet_process *p = find_process(f, id);
    if (!p || !fleet_is_alive(p) || f->agents[p->agent].back_ms) {
        add_request(f, id);
        return;
    }

    bool is_lost = !p->doomed && !f->healed && rng_below(&f->rng, 12) == 0;
    guarantees_kill(f->judge, p, is_lost);
    p->doomed = true;
    if (is_lost || p->exit_ms != FLEET_NEVER) return;
    bool is_slow = !f->healed && rng_below(&f->rng, 8) == 0;
    p->exit_ms = is_slow ? f->now_ms + f->shutdown_max_ms[p->job] : within(f, 3 * FLEET_SECOND);
}

static void release_offer(struct fleet *f, struct str id)
{
    unsigned long number = strtoul(id.p, NULL, 10);
    for (unsigned i = 0; i < FLEET_AGENTS; i++)
        if (f->agents[i].offer == number) f->agents[i].offer = 0;
}

static void execute(struct fleet *f, const struct effect *e)
{
    if (e->type == EFFECT_LAUNCH) {
        release_offer(f, e->launch.offer_id);
        for (uint32_t i = 0; i < e->launch.n_tasks; i++) launch_process(f, e->launch.tasks[i].task);
    } else if (e->type == EFFECT_DECLINE) {
        for (uint32_t i = 0; i < e->decline.n; i++) release_offer(f, e->decline.offer_ids[i]);
    } else if (e->type == EFFECT_KILL) {
        kill_process(f, e->kill.task_id);
    } else if (e->type == EFFECT_RECONCILE) {
        for (uint32_t i = 0; i < e->reconcile.n; i++) add_request(f, e->reconcile.tasks[i].task_id);
    } else if (e->type == EFFECT_COORDINATOR) {
        const char *key = strstr(e->coordinator.url.p, "%2Fj"); /* ...%2Fj1%2F12: instance 12 of j1 */
        assert(key);
        struct fleet_request *r = add_request(f, STR(""));
        r->question = e->coordinator.question;
        r->job = (unsigned)(key[4] - '0');
        r->instance = (unsigned)strtoul(key + 8, NULL, 10);
    } else if (e->type == EFFECT_REPLY) {
        f->call_succeeded = e->reply.response->response_code == API_RESPONSE_CODE_OK;
    }
}

static void step(struct fleet *f, struct sched_event ev)
{
    struct sched_update u = { 0 };
    ev.mono_ms = ev.wall_ms = f->now_ms;
    sched_step(f->leader, &ev, &u);
    sched_update_complete(&u);
    guarantees_step(f->judge, u.ops, u.n_ops);
    for (uint32_t i = 0; i < u.n_effects; i++) execute(f, &u.effects[i]);
    sched_update_release(&u);
}

bool fleet_call(struct fleet *f, const char *method, const char *json)
{
    struct arena a = { 0 };
    struct buf error = { 0 };
    const struct method *m = rig_method(method);
    void *args = arena_alloc(&a, m->idl->args->size);
    if (json_read(json, strlen(json), m->idl->args, args, &a, JSON_STRICT, &error)) abort();

    f->call_succeeded = false;
    step(f, (struct sched_event){ .type = EV_COMMAND, .command = { .method = m, .args = args, .user = STR("user") } });
    buf_release(&error);
    arena_release(&a);
    return f->call_succeeded;
}

/* ---------------- status updates ---------------- */

static void report(struct fleet *f, struct fleet_process *p)
{
    p->unreported = !f->connected;
    if (!f->connected) return;

    struct status_update u = {
        .task_id = str_c(p->id), .agent_id = str_c(agent_names[p->agent]), .reason = -1, .timestamp_ms = -1
    };
    if (f->agents[p->agent].back_ms) {
        u.state = f->config.partition_aware ? MESOS_UNREACHABLE : MESOS_LOST;
    } else {
        u.state = p->state;
        u.source = 1;
        if (p->state == MESOS_RUNNING) u.health = p->healthy ? HEALTH_GOOD : HEALTH_BAD;
        if (p->drained_by_mesos) u.reason_name = STR("REASON_SLAVE_DRAINING");
        if (!fleet_is_alive(p)) guarantees_exit(f->judge, p);
    }
    step(f, (struct sched_event){ .type = EV_STATUS, .status = { &u, 1 } });
}

static void respond(struct fleet *f, struct fleet_request r)
{
    if (r.question) {
        bool agrees = f->healed || rng_below(&f->rng, 3);
        if (agrees) f->judge->jobs[r.job].consents |= 1U << r.instance;
        step(f, (struct sched_event){ .type = EV_COORDINATOR,
                                      .coordinator = { .question = r.question,
                                                       .status = 200,
                                                       .body = str_c(agrees ? "{\"drain\":true}" : "{}") } });
        return;
    }

    struct fleet_process *p = find_process(f, str_c(r.task_id));
    struct status_update unknown = {
        .task_id = str_c(r.task_id), .state = MESOS_LOST, .reason = -1, .timestamp_ms = -1
    };
    if (!p)
        step(f, (struct sched_event){ .type = EV_STATUS, .status = { &unknown, 1 } });
    else if (fleet_is_alive(p) || p->unreported || f->agents[p->agent].back_ms)
        report(f, p);
}

/* ---------------- time ---------------- */

/* Returns whether the process has changed. */
static bool advance_process(struct fleet *f, struct fleet_process *p)
{
    enum behaviour b = f->healed ? WORKS : (enum behaviour)(p->version % BEHAVIOURS);
    if (f->now_ms >= p->exit_ms) {
        p->state = MESOS_KILLED;
        return true;
    }
    if (f->now_ms < p->change_ms || p->doomed || b == NEVER_STARTS) return false;

    if (!p->healthy) {
        p->state = MESOS_RUNNING;
        p->healthy = true;
        p->healthy_ms = f->now_ms;
        p->change_ms = b == WORKS ? FLEET_NEVER : within(f, (b == CRASHES_LATE ? 60 : 6) * FLEET_SECOND);
    } else if (b == TURNS_UNHEALTHY) {
        p->healthy = false;
        p->change_ms = within(f, FLEET_MINUTE);
    } else if (b != WORKS) {
        p->state = MESOS_FAILED;
    } else {
        p->change_ms = FLEET_NEVER;
    }
    return true;
}

/* A process is frozen while its agent is unreachable or has an update to deliver, so no update is ever skipped. */
static void advance_processes(struct fleet *f)
{
    for (unsigned i = 0; i < f->n_processes; i++) {
        struct fleet_process *p = &f->processes[i];
        if (f->agents[p->agent].back_ms) continue;
        if (p->unreported || (fleet_is_alive(p) && advance_process(f, p))) report(f, p);
        if (!fleet_is_alive(p) && !p->unreported) f->processes[i--] = f->processes[--f->n_processes];
    }
}

static void advance_agent(struct fleet *f, unsigned agent)
{
    struct fleet_agent *a = &f->agents[agent];
    if (a->back_ms && a->back_ms <= f->now_ms) {
        a->back_ms = 0;
        for (unsigned i = 0; i < f->n_processes; i++) f->processes[i].unreported |= f->processes[i].agent == agent;
    }
    if (a->back_ms || a->offer || !f->connected) return;

    enum { PLENTY = 100000000 };
    char id[16];
    a->offer = ++f->n_offers;
    (void)snprintf(id, sizeof(id), "%u", a->offer);
    struct offer_resource resources[] = { { .kind = RES_CPUS, .index = 0, .amount = PLENTY },
                                          { .kind = RES_RAM_MB, .index = 1, .amount = PLENTY },
                                          { .kind = RES_DISK_MB, .index = 2, .amount = PLENTY } };
    struct offer o = { .id = str_c(id),
                       .agent_id = str_c(agent_names[agent]),
                       .hostname = str_c(agent_names[agent]),
                       .resources = resources,
                       .n_resources = 3,
                       .unavailable_from_ms = -1 };
    step(f, (struct sched_event){ .type = EV_OFFERS, .offers = { &o, 1 } });
}

void fleet_tick(struct fleet *f)
{
    if (!f->connected && f->now_ms >= f->connect_ms) {
        f->connected = true;
        f->connect_ms = f->now_ms;
        step(f, (struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework"), true } });
    }
    for (unsigned i = 0; i < FLEET_AGENTS; i++) advance_agent(f, i);
    advance_processes(f);

    uint32_t n = f->n_requests;
    for (uint32_t i = 0; i < n; i++) respond(f, f->requests[i]);
    f->n_requests -= n;
    if (n) memmove(f->requests, f->requests + n, f->n_requests * sizeof(*f->requests));

    int64_t end_ms = f->now_ms + FLEET_TICK_MS;
    for (int64_t due_ms; (due_ms = sched_timeout(f->leader)) < end_ms;) {
        if (due_ms > f->now_ms) f->now_ms = due_ms;
        step(f, (struct sched_event){ .type = EV_TIMER });
    }
    f->now_ms = end_ms;
    guarantees_tick(f->judge);
}

/* ---------------- leaders and faults ---------------- */

void fleet_fail_over(struct fleet *f, int64_t pause_ms)
{
    struct stats *stats = stats_new();
    f->config.seed = rng_next(&f->rng);
    struct sched *next = sched_new(&f->config, stats);
    if (f->leader) {
        store_free(sched_replace_store(next, rig_copy_store(sched_store(f->leader))));
        sched_free(f->leader);
        stats_free(f->stats);
    }
    f->leader = next;
    f->stats = stats;

    f->connected = false;
    f->connect_ms = f->now_ms + pause_ms;
    f->n_requests = 0;
    for (unsigned i = 0; i < FLEET_AGENTS; i++) f->agents[i].offer = 0;
    /* Reports of loss that the last leader was holding back are gone with it. */
    for (unsigned i = 0; i < f->n_processes; i++)
        if (f->agents[f->processes[i].agent].back_ms) f->processes[i].unreported = true;
    step(f, (struct sched_event){ .type = EV_LEADING });
}

void fleet_start(struct fleet *f)
{
    f->now_ms = INT64_C(1700000000000);
    fleet_fail_over(f, 0);
    fleet_tick(f);
}

void fleet_release(struct fleet *f)
{
    sched_free(f->leader);
    stats_free(f->stats);
    free(f->requests);
}

void fleet_partition(struct fleet *f, unsigned agent, int64_t ms)
{
    struct fleet_agent *a = &f->agents[agent];
    if (a->back_ms) return;
    a->back_ms = f->now_ms + ms;

    char id[16];
    (void)snprintf(id, sizeof(id), "%u", a->offer);
    if (a->offer) step(f, (struct sched_event){ .type = EV_RESCIND, .rescind = { str_c(id) } });
    a->offer = 0;

    for (unsigned i = 0; i < f->n_processes; i++) {
        struct fleet_process *p = &f->processes[i];
        if (p->agent != agent) continue;
        guarantees_partition(f->judge, p);
        p->written_off = true;
    }
    for (unsigned i = 0; i < f->n_processes; i++)
        if (f->processes[i].agent == agent) report(f, &f->processes[i]);
}

static bool may_change(const struct fleet *f, const struct fleet_process *p)
{
    return fleet_is_alive(p) && !p->unreported && !p->doomed && !f->agents[p->agent].back_ms;
}

void fleet_mesos_drain(struct fleet *f, unsigned agent)
{
    for (unsigned i = 0; i < f->n_processes; i++) {
        struct fleet_process *p = &f->processes[i];
        if (p->agent != agent || !may_change(f, p)) continue;
        p->state = MESOS_KILLED;
        p->drained_by_mesos = true;
        report(f, p);
    }
}

void fleet_inverse_offer(struct fleet *f, unsigned agent, int64_t start_ms)
{
    struct inverse_offer o = { str_c(agent_names[agent]), start_ms };
    step(f, (struct sched_event){ .type = EV_INVERSE_OFFERS, .inverse_offers = { &o, 1 } });
}

void fleet_crash(struct fleet *f, struct fleet_process *p)
{
    if (!may_change(f, p)) return;
    p->state = MESOS_FAILED;
    report(f, p);
}

void fleet_fail_checks(struct fleet *f, struct fleet_process *p, int64_t ms)
{
    if (!may_change(f, p) || !p->healthy) return;
    p->healthy = false;
    p->change_ms = f->now_ms + ms;
    report(f, p);
}
