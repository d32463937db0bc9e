/* Time, calls and leaders, and the answers that do not come from Mesos. */
#include "core/base/logline.h"
#include "test/sim/lib/model_impl.h"
#include "core/placement/fit/holds.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

enum { WHY_BYTES = 256, TICK_MS = 100, MAX_KILL_MS = 3000, BRISK_TICK_MS = 50, BRISK_START_MS = 400 };

int model_draw(struct model *m, int low, int high)
{
    return low + (int)rng_below(&m->rng, (uint64_t)(high - low) + 1);
}

bool model_happens(struct model *m, int percent)
{
    return percent && model_draw(m, 0, 99) < percent;
}

void model_require(struct model *m, bool holds, const char *fmt, ...)
{
    if (holds || m->why[0]) return;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(m->why, WHY_BYTES, fmt, ap);
    va_end(ap);
}

void model_trace(const struct model *m, const char *fmt, ...)
{
    if (!getenv("TRACE")) return;
    va_list ap;
    va_start(ap, fmt);
    printf("%lld ", (long long)m->rig.now_ms);
    vprintf(fmt, ap);
    printf("\n");
    va_end(ap);
}

static void print_line(enum log_level level, const char *line, void *arg)
{
    (void)level;
    (void)arg;
    printf("    %s\n", line);
}

static bool is_tracing;

void model_trace_scheduler(void)
{
    is_tracing = getenv("TRACE") != NULL;
    if (is_tracing) logline_set_sink(print_line, NULL);
}

/* ---------------- questions of the leader ---------------- */

static void add_question(struct model *m, struct str subject, uint64_t id)
{
    ARRAY_GROW(m->questions, m->n_questions + 1, m->cap_questions);
    m->questions[m->n_questions++] = (struct model_question){ arena_str(&m->arena, subject), id };
}

void model_ask_master(struct model *m, struct str task_id)
{
    add_question(m, task_id, 0);
}

/* The URL ends with the cluster and the instance, as in "task=test%2Fweb%2Fprod%2Fj1%2F12". */
static void ask_coordinator(struct model *m, const struct effect *e)
{
    struct buf instance = { 0 };
    const char *at = strstr(e->coordinator.url.p, "%2F");
    assert(at);
    while (*at) {
        bool is_slash = strncmp(at, "%2F", 3) == 0;
        buf_addc(&instance, is_slash ? '/' : *at);
        at += is_slash ? 3 : 1;
    }
    add_question(m, str_c(buf_cstr(&instance) + 1), e->coordinator.question);
    buf_release(&instance);
}

static void answer_as_coordinator(struct model *m, struct model_question q)
{
    bool agrees = !m->hooks.coordinator || m->hooks.coordinator(m->observer, q.subject);
    struct str body = str_c(agrees ? "{\"drain\":true}" : "{}");
    rig_step(&m->rig, &(struct sched_event){ .type = EV_COORDINATOR,
                                             .coordinator = { .question = q.id, .status = 200, .body = body } });
}

/* What the leader asks meanwhile waits for the next tick. */
static void answer_questions(struct model *m)
{
    uint32_t n = m->n_questions;
    for (uint32_t i = 0; i < n; i++) {
        if (m->questions[i].id)
            answer_as_coordinator(m, m->questions[i]);
        else
            model_reconcile(m, m->questions[i].subject);
    }
    m->n_questions -= n;
    if (n) memmove(m->questions, m->questions + n, m->n_questions * sizeof(*m->questions));
}

static void read_secrets(struct model *m)
{
    while (m->read.id) {
        struct secret_read result = m->read;
        m->read.id = 0;
        for (struct secret *s = result.secrets.v; s < result.secrets.v + result.secrets.n; s++) {
            s->value = STR("value");
            if (m->hooks.lacks_secret && m->hooks.lacks_secret(m->observer, s->name))
                result.error = arena_strf(&m->arena, "Secret %.*s is missing", STR_ARG(s->name));
        }
        rig_step(&m->rig, &(struct sched_event){ .type = EV_SECRETS, .secrets = &result });
    }
}

/* ---------------- effects ---------------- */

/* The master rejects the tasks of an offer that it has rescinded, and drops its operations. */
static void accept_offer(struct model *m, const struct effect *e)
{
    int agent = (int)strtol(e->launch.agent_id.p + 1, NULL, 10);
    if (m->agents[agent].is_down) {
        for (uint32_t i = 0; i < e->launch.n_tasks; i++) model_ask_master(m, e->launch.tasks[i].task->id);
        return;
    }

    for (uint32_t i = 0; i < e->launch.n_tasks; i++) model_launch(m, agent, e->launch.offer_id, &e->launch.tasks[i]);
    for (uint32_t i = 0; i < e->launch.n_volume_operations; i++)
        model_operate(m, agent, e->launch.offer_id, &e->launch.volume_operations[i]);
    (void)model_take_offer(m, e->launch.offer_id);
}

static void decline_offers(struct model *m, const struct effect *e)
{
    for (uint32_t i = 0; i < e->decline.n; i++) {
        int agent = model_take_offer(m, e->decline.offer_ids[i]);
        if (agent >= 0) m->agents[agent].refused_until_ms = m->rig.now_ms + e->decline.refuse_ms;
    }
}

static void revive(struct model *m)
{
    if (!m->honours_revive) return;
    for (int i = 0; i < m->n_agents; i++) m->agents[i].refused_until_ms = 0;
    m->next_round_ms = m->rig.now_ms;
}

static void receive(struct model *m, const struct effect *e)
{
    if (e->type == EFFECT_LAUNCH) accept_offer(m, e);
    if (e->type == EFFECT_KILL) model_kill(m, e->kill.task_id);
    if (e->type == EFFECT_DECLINE) decline_offers(m, e);
    if (e->type == EFFECT_ACK) model_acknowledge(m, e->ack.task_id);
    if (e->type == EFFECT_REVIVE) revive(m);
    if (e->type == EFFECT_CHECK) model_request_check(m, e->check.task_id, e->check.request);
    if (e->type == EFFECT_COORDINATOR) ask_coordinator(m, e);
    if (e->type == EFFECT_OFFSITE && m->hooks.offsite) m->hooks.offsite(m->observer, e->offsite);
    if (e->type != EFFECT_RECONCILE) return;

    if (!e->reconcile.n) model_ask_master(m, (struct str){ 0 });
    for (uint32_t i = 0; i < e->reconcile.n; i++) model_ask_master(m, e->reconcile.tasks[i].task_id);
}

static void on_step(struct rig *r)
{
    struct model *m = container_of(r, struct model, rig);
    if (m->hooks.step) m->hooks.step(m->observer, r->update.ops, r->update.n_ops);

    for (const struct effect *e = r->update.effects; e < r->update.effects + r->update.n_effects; e++) {
        m->has_crashed |= e->type == EFFECT_LAUNCH && model_happens(m, m->crash_percent);
        if (!m->has_crashed) receive(m, e);
        m->has_crashed |= e->type == EFFECT_LAUNCH && model_happens(m, m->crash_percent);

        /* A call may wait for a read, so even a leader whose calls are lost gets its secrets. */
        if (e->type != EFFECT_SECRETS) continue;
        m->read = (struct secret_read){ .id = e->secrets->id };
        m->read.secrets = secret_list_copy(e->secrets->secrets, &m->arena);
    }
    rig_clear(r);
}

/* ---------------- calls ---------------- */

bool model_call_with(struct model *m, const char *method, const void *args, const char *shown)
{
    struct rig *rig = &m->rig;
    (void)rig_call(rig, method, args);
    while (!rig->reply) {
        read_secrets(m);
        if (!rig->reply) rig_run(rig, 1);
    }
    if (strcmp(method, "getJobStatus") != 0) model_trace(m, "%s %s: %s", method, shown, rig_answer(rig, rig->reply));
    return rig->reply->response_code == API_RESPONSE_CODE_OK;
}

bool model_call(struct model *m, const char *method, const char *fmt, ...)
{
    struct buf json = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&json, fmt, ap);
    va_end(ap);
    for (size_t i = 0; i < json.len; i++)
        if (json.data[i] == '\'') json.data[i] = '"';

    struct arena a = { 0 };
    struct buf error = { 0 };
    const struct tdesc *desc = rig_method(method)->idl->args;
    void *args = arena_alloc(&a, desc->size);
    if (json_read(buf_cstr(&json), json.len, desc, args, &a, JSON_STRICT, &error)) {
        (void)fprintf(stderr, "%s: %s\n", buf_cstr(&json), buf_cstr(&error));
        abort();
    }

    bool is_ok = model_call_with(m, method, args, buf_cstr(&json));
    buf_release(&json);
    buf_release(&error);
    arena_release(&a);
    return is_ok;
}

/* ---------------- leaders ---------------- */

/* The master forgets the offers and the filters of the last leader. */
static void replace_leader(struct model *m, const struct store *state, int64_t pause_ms)
{
    model_trace(m, "failover");
    rig_fail_over_to(&m->rig, state, 0);
    for (struct model_agent *a = m->agents; a < m->agents + m->n_agents; a++) {
        for (int i = 0; i < 2; i++)
            if (a->offers[i].id.p) (void)model_take_offer(m, a->offers[i].id);
        a->refused_until_ms = 0;
    }

    /* Reports of loss that the last leader was holding back are gone with it. */
    EACH_PRESENT(m, p) p->is_acknowledged &= !(p->is_alive && m->agents[p->agent].is_lost);

    m->n_questions = 0;
    m->read.id = 0;
    EACH_RESERVATION(m, r) r->reported_mb = 0;
    m->has_crashed = m->is_connected = false;
    m->failover_ms = m->rig.now_ms;
    m->connect_ms = m->rig.now_ms + pause_ms;
    if (m->hooks.lead) m->hooks.lead(m->observer);
    rig_step(&m->rig, &(struct sched_event){ .type = EV_LEADING });
}

static void register_leader(struct model *m)
{
    m->is_connected = true;
    m->connect_ms = m->rig.now_ms;
    rig_step(&m->rig, &(struct sched_event){ .type = EV_REGISTERED, .registered = { STR("framework-1"), true } });
}

void model_fail_over(struct model *m)
{
    model_restore(m, sched_store(m->rig.s));
}

void model_restore(struct model *m, const struct store *state)
{
    m->has_crashed = true;
    if (m->is_connected) rig_disconnect(&m->rig);

    /* An older state may have a task as pending that was launched later. */
    if (state != sched_store(m->rig.s))
        for (struct rig_name *n = m->rig.names; n; n = n->hh.next) n->launched = false;

    replace_leader(m, state, 0);
    register_leader(m);
}

void model_fail_over_slowly(struct model *m, int64_t pause_ms)
{
    replace_leader(m, sched_store(m->rig.s), pause_ms);
}

/* ---------------- time ---------------- */

/* Prints the holds of each agent if they have changed, as JOB/INSTANCE*CPUS:STATE. */
static void trace_holds(struct model *m)
{
    static const char *const names[HOLD_STATES] = { "preempting", "committed", "place",      "lapsed",   "throttled",
                                                    "lent",       "queued",    "collecting", "clearing", "ready",
                                                    "expired",    "retained",  "planned",    "booked" };
    static char shown[MODEL_AGENTS][512];
    for (int i = 0; i < m->n_agents; i++) {
        struct buf line = { 0 };
        for (const struct hold *h = holds_on(m->rig.s, m->agents[i].host); h; h = h->next)
            buf_addf(&line, " %s/%d*%d:%s%s", h->config->api->job->name.p, h->instance,
                     (int)(h->request.total[RES_CPUS] / MILLI), names[h->state], h->doubt_until_ms ? "?" : "");
        if (strcmp(buf_cstr(&line), shown[i]) != 0) model_trace(m, "holds on a%d:%s", i, buf_cstr(&line));
        (void)snprintf(shown[i], sizeof(shown[i]), "%s", buf_cstr(&line));
        buf_release(&line);
    }
}

static void tick(struct model *m)
{
    read_secrets(m);
    m->n_crashes += m->has_crashed;
    if (m->has_crashed) model_fail_over(m);
    if (!m->is_connected && m->rig.now_ms >= m->connect_ms) register_leader(m);

    model_run_agents(m);
    model_allocate(m);
    answer_questions(m);
    model_run_processes(m);
    model_run_transfers(m);
    model_survey_volumes(m);
    rig_run(&m->rig, m->tick_ms);
    if (is_tracing) trace_holds(m);
}

void model_run(struct model *m, int64_t ms)
{
    for (int64_t end_ms = m->rig.now_ms + ms; m->rig.now_ms < end_ms;) {
        tick(m);
        if (m->why[0]) return;
    }
}

struct model *model_new(uint64_t seed, const struct sched_config *config, int agents, int cpus, char why[256])
{
    assert(agents <= MODEL_AGENTS);
    struct model *m = xcalloc(1, sizeof(*m));
    m->rng.state = seed;
    m->why = why;
    m->tick_ms = TICK_MS;
    m->max_kill_ms = MAX_KILL_MS;
    m->honours_revive = seed % 4 != 0;
    m->n_agents = agents;
    m->agent_cpus = cpus;
    for (int i = 0; i < agents; i++)
        m->agents[i] = (struct model_agent){ .id = arena_strf(&m->arena, "a%d-0", i),
                                             .host = arena_strf(&m->arena, "host%d", i),
                                             .lost_ms = NOT_YET,
                                             .back_ms = NOT_YET };

    rig_init(&m->rig, config);
    m->rig.after_step = on_step;
    m->is_connected = true;
    m->connect_ms = m->rig.now_ms;
    return m;
}

struct model *model_new_brisk(uint64_t seed, const struct sched_config *config, int agents, int cpus, char why[256])
{
    struct model *m = model_new(seed, config, agents, cpus, why);
    m->tick_ms = BRISK_TICK_MS;
    m->max_start_ms = BRISK_START_MS;
    m->max_kill_ms = 0;
    model_run(m, MODEL_ROUND_MS);
    return m;
}

void model_free(struct model *m)
{
    rig_release(&m->rig);
    arena_release(&m->arena);
    free(m->questions);
    free(m);
}
