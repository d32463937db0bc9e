/* Agents: how they are added, lost, and come back. */
#include "mesos/local/master/state.h"
#include "mesos/local/master/validate.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "mesos/proto.h"

#include <assert.h>
#include <stdlib.h>

const char *agent_pid(const struct agent *a, char out[UPID_TEXT_MAX])
{
    const struct upid *self = &a->m->config.self;
    const uint8_t *ip = (const uint8_t *)&self->ip;
    snprintf(out, UPID_TEXT_MAX, "slave(%u)@%u.%u.%u.%u:%u", a->number, ip[0], ip[1], ip[2], ip[3], self->port);
    return out;
}

struct agent *agent_find(struct master *m, const char *id)
{
    struct agent *a;
    HASH_FIND_STR(m->agents, id, a);
    return a;
}

struct agent *master_find_agent(struct master *m, const char *name)
{
    struct agent *a = agent_find(m, name);
    if (a) return a;
    for (a = m->agents; a; a = a->hh.next) {
        const char *short_id = strrchr(a->id, '-') + 1;
        if (strcmp(short_id, name) == 0 || strcmp(a->hostname, name) == 0) return a;
    }
    return NULL;
}

/* ---------------- executors ---------------- */

struct executor *executor_find(struct agent *a, const struct framework *f, const char *id)
{
    struct executor *e = a->executors;
    while (e && (e->fw != f || strcmp(e->id, id) != 0)) e = e->next;
    return e;
}

struct executor *executor_new(struct agent *a, struct framework *f, const Mesos__ExecutorInfo *info,
                              struct res_table *t)
{
    struct executor *e = xcalloc(1, sizeof(*e));
    e->fw = f;
    e->agent = a;
    e->id = xstrdup(info->executor_id->value);
    res_add_proto(t, &e->res, info->resources, info->n_resources);
    executor_identity(info, f->id, &e->identity);
    LL_PREPEND(a->executors, e);
    return e;
}

void executor_remove(struct agent *a, struct executor *e)
{
    struct task *t;
    DL_FOREACH(a->tasks, t)
    {
        if (t->executor == e) t->executor = NULL;
    }
    if (a->state == AGENT_REGISTERED || a->state == AGENT_DISCONNECTED) res_add(&a->free, &e->res);
    alarm_stop(&a->m->timers, &e->exit);
    LL_DELETE(a->executors, e);
    buf_release(&e->identity);
    res_release(&e->res);
    free(e->id);
    free(e);
}

/* ---------------- making agents ---------------- */

static Mesos__Attribute *attribute_new(const char *name, const char *value)
{
    Mesos__Attribute p = MESOS__ATTRIBUTE__INIT;
    Mesos__Value__Scalar scalar = MESOS__VALUE__SCALAR__INIT;
    Mesos__Value__Text text = MESOS__VALUE__TEXT__INIT;
    char *end;
    p.name = (char *)name;
    scalar.value = strtod(value, &end);
    if (*value && !*end) {
        p.type = MESOS__VALUE__TYPE__SCALAR;
        p.scalar = &scalar;
    } else {
        p.type = MESOS__VALUE__TYPE__TEXT;
        text.value = (char *)value;
        p.text = &text;
    }
    return proto_copy(&p);
}

/* Appends the pattern, with the number instead of each "%d". */
static void expand(struct str pattern, uint32_t number, struct buf *out)
{
    for (uint32_t i = 0; i < pattern.n; i++) {
        if (pattern.p[i] == '%' && i + 1 < pattern.n && pattern.p[i + 1] == 'd') {
            buf_addf(out, "%u", number);
            i++;
        } else {
            buf_addc(out, pattern.p[i]);
        }
    }
}

/* Parses "name:value;name:value" and changes the text. Returns false if a colon is missing. */
static bool add_attributes(struct agent *a, char *text)
{
    for (char *save = NULL, *one = strtok_r(text, ";", &save); one; one = strtok_r(NULL, ";", &save)) {
        char *colon = strchr(one, ':');
        if (!colon || colon == one) return false;
        *colon = 0;
        a->attributes = xrealloc(a->attributes, (a->n_attributes + 1) * sizeof(Mesos__Attribute *));
        a->attributes[a->n_attributes++] = attribute_new(one, colon + 1);
    }
    return true;
}

static void agent_release(struct agent *a)
{
    for (uint32_t i = 0; i < a->n_attributes; i++) mesos__attribute__free_unpacked(a->attributes[i], NULL);
    free(a->attributes);
    free(a->hostname);
    res_release(&a->total);
    res_release(&a->free);
    free(a);
}

void agent_free(struct master *m, struct agent *a)
{
    struct task *t, *next;
    assert(!a->offers);
    DL_FOREACH_SAFE(a->tasks, t, next)
    {
        t->unreachable = t->unreachable && t->on_agent;
        task_drop_agent_half(m, t);
    }
    while (a->executors) executor_remove(a, a->executors);
    refusals_clear(a);
    alarm_stop(&m->timers, &a->timer);
    HASH_DEL(m->agents, a);
    agent_release(a);
}

/* Takes over `total`. */
static struct agent *agent_new(struct master *m, const struct agent_spec *spec, struct res total)
{
    struct agent *a = xcalloc(1, sizeof(*a));
    struct buf text = { 0 };
    a->m = m;
    a->number = m->last_agent + 1;
    expand(spec->hostname, a->number, &text);
    a->hostname = xstrdup(buf_cstr(&text));
    buf_reset(&text);
    expand(spec->attributes, a->number, &text);
    bool ok = add_attributes(a, (char *)buf_cstr(&text));
    buf_release(&text);
    a->total = total;
    a->free = res_copy(&total);
    a->has_gpus = res_scalar(&total, "gpus") > 0;
    if (ok) return a;
    agent_release(a);
    return NULL;
}

static bool has_port(const struct res *r, uint16_t port)
{
    for (const struct res_item *item = r->v; item < r->v + r->n; item++) {
        if (item->kind->type != MESOS__VALUE__TYPE__RANGES || strcmp(item->kind->name, "ports") != 0) continue;
        for (uint32_t i = 0; i < item->n; i++)
            if (item->ranges[i].begin <= port && port <= item->ranges[i].end) return true;
    }
    return false;
}

bool master_offers_port(const struct master *m, uint16_t port)
{
    for (const struct agent *a = m->agents; a; a = a->hh.next)
        if (has_port(&a->total, port)) return true;
    return false;
}

static int parse_shared_ports(struct master *m, struct res *ret, struct buf *err_text)
{
    if (!m->config.shared_ports) return 0;
    struct buf text = { 0 };
    buf_addf(&text, "ports:%s", m->config.shared_ports);
    int err = res_parse(m->table, str_c(buf_cstr(&text)), ret, err_text);
    buf_release(&text);
    return err;
}

int master_add_agents(struct master *m, const struct agent_spec *spec, uint32_t n, int64_t now_ms, struct buf *err_text)
{
    struct res total = { 0 }, shared = { 0 };
    m->now_ms = now_ms;
    if (n > LIMIT_LOCAL_AGENTS || m->n_agents > LIMIT_LOCAL_AGENTS - n) return ERR_TOO_BIG;
    int err = res_parse(m->table, spec->resources, &total, err_text);
    if (!err) err = parse_shared_ports(m, &shared, err_text);
    for (uint32_t i = 0; i < n && !err; i++) {
        struct res own = res_copy(&total);
        /* Real commands run on one machine, where each port exists once. */
        if (m->config.io.run) res_keep_part(&own, i, n);
        res_add(&own, &shared);
        struct agent *a = agent_new(m, spec, own);
        if (!a) {
            /* All agents have the same pattern, so only the first can fail. */
            buf_addf(err_text, "cannot parse attributes '%.*s'", STR_ARG(spec->attributes));
            err = ERR_MALFORMED;
            break;
        }
        if (!reservations_recover(a, err_text)) {
            agent_release(a);
            err = ERR_MALFORMED;
            break;
        }
        snprintf(a->id, sizeof(a->id), "%s-S%u", m->id, m->last_agent++);
        HASH_ADD_STR(m->agents, id, a);
        m->n_agents++;
        offers_candidate(m, a, true);
    }
    res_release(&total);
    res_release(&shared);
    return err;
}

/* ---------------- losing agents ---------------- */

static void rescind_offers(struct master *m, struct agent *a)
{
    struct offered *o, *next;
    DL_FOREACH_SAFE2(a->offers, o, next, agent_next)
    {
        offer_rescind(m, o);
    }
}

/* The master removes an agent. It reports the agent's tasks in a state that their framework knows. */
static void remove_agent(struct master *m, struct agent *a, const char *why)
{
    struct task *t, *next;
    bool gone = a->state == AGENT_GONE;
    DL_FOREACH_SAFE(a->tasks, t, next)
    {
        if (!t->at_master) continue;
        struct framework *f = t->fw;
        bool aware = f->capabilities & CAN_PARTITION;
        struct master_update u = { .task_id = t->id, .agent_id = a->id, .message = why, .with_pid = true };
        u.unreachable_ms = gone ? 0 : a->unreachable_ms;
        u.reason = MESOS__TASK_STATUS__REASON__REASON_SLAVE_REMOVED;
        u.state = aware ? MESOS__TASK_STATE__TASK_UNREACHABLE : MESOS__TASK_STATE__TASK_LOST;
        if (aware && gone) {
            u.state = MESOS__TASK_STATE__TASK_GONE_BY_OPERATOR;
            u.reason = MESOS__TASK_STATUS__REASON__REASON_SLAVE_REMOVED_BY_OPERATOR;
        }
        if (t->custom) u.executor_id = t->executor_id;
        task_set_state(m, t, u.state);
        t->at_master = false;
        t->unreachable = true;
        t->has_status = false;
        if (framework_connected(f)) master_update(m, f, &u);
        if (gone) task_drop_master_half(m, t);
    }
}

static void tell_lost(struct master *m, const struct agent *a)
{
    Mesos__Internal__LostSlaveMessage msg = MESOS__INTERNAL__LOST_SLAVE_MESSAGE__INIT;
    Mesos__SlaveID id = MESOS__SLAVE_ID__INIT;
    struct framework *f;
    id.value = (char *)a->id;
    msg.slave_id = &id;
    DL_FOREACH(m->frameworks, f)
    {
        if (framework_connected(f)) framework_send(m, f, &msg.base);
    }
    logline(LOG_INFO, "agent-lost", "id=%s", a->id);
}

/* The tasks and executors of an agent end without a report, so the master does not notice. */
static void kill_tasks_of(struct master *m, struct agent *a)
{
    struct task *t, *next;
    while (a->executors) executor_remove(a, a->executors);
    DL_FOREACH_SAFE(a->tasks, t, next)
    {
        task_drop_agent_half(m, t);
    }
}

static void lose_agent(struct master *m, struct agent *a, enum agent_state state, const char *why)
{
    rescind_offers(m, a);
    alarm_stop(&m->timers, &a->timer);
    if (a->state == AGENT_RECOVERED) m->n_recovered--;
    a->state = state;
    a->unreachable_ms = m->now_ms;
    remove_agent(m, a, why);
    tell_lost(m, a);
}

static void reregister_timeout(void *arg)
{
    struct agent *a = arg;
    struct buf why = { 0 };
    buf_addf(&why, "agent did not reregister within %gsecs after disconnecting",
             (double)a->m->config.agent_reregister_ms / 1000.0);
    lose_agent(a->m, a, AGENT_UNREACHABLE, buf_cstr(&why));
    buf_release(&why);
}

static void agent_disconnect(struct master *m, struct agent *a)
{
    rescind_offers(m, a);
    a->state = AGENT_DISCONNECTED;
    alarm_start(&m->timers, &a->timer, m->now_ms + m->config.agent_reregister_ms, reregister_timeout, a);
}

int master_lose_agent(struct master *m, struct agent *a, enum agent_loss how, bool kill_tasks, int64_t now_ms)
{
    static const enum agent_state states[] = { AGENT_DISCONNECTED, AGENT_UNREACHABLE, AGENT_GONE, AGENT_DISCONNECTED };
    m->now_ms = now_ms;
    if (a->state == AGENT_GONE || a->state == states[how]) return ERR_REFUSED;
    if (states[how] == AGENT_DISCONNECTED && a->state != AGENT_REGISTERED) return ERR_REFUSED;
    if (states[how] == AGENT_DISCONNECTED) {
        a->restarting = how == AGENT_LOSS_RESTART;
        agent_disconnect(m, a);
    } else if (how == AGENT_LOSS_UNREACHABLE) {
        lose_agent(m, a, AGENT_UNREACHABLE, "health check timed out");
    } else {
        lose_agent(m, a, AGENT_GONE, "Agent has been marked gone");
        kill_tasks = true; /* the master orders it to shut down */
    }
    if (kill_tasks) kill_tasks_of(m, a);
    return 0;
}

/* ---------------- agents that come back ---------------- */

/* Computes what is free on an agent, from the tasks that it reports. */
static void account(struct agent *a)
{
    struct task *t;
    res_release(&a->free);
    a->free = res_copy(&a->total);
    DL_FOREACH(a->tasks, t)
    {
        if (task_uses_resources(t)) res_sub(&a->free, &t->res);
    }
    for (struct executor *e = a->executors; e; e = e->next) res_sub(&a->free, &e->res);
}

/* The master learns about a task from its agent. */
static void readmit_task(struct master *m, struct task *t, const char *why)
{
    struct framework *f = t->fw;
    struct task *other;
    if (f->state == FRAMEWORK_ABSENT) f->state = FRAMEWORK_RECOVERED;
    HASH_FIND_STR(f->tasks, t->id, other);
    if (other && other != t) { /* another task has got the same id in the meantime */
        task_drop_agent_half(m, t);
        return;
    }
    if (!other) HASH_ADD_KEYPTR(hh, f->tasks, t->id, strlen(t->id), t);
    t->unreachable = false;
    t->at_master = true;
    t->has_status = false;
    t->state = t->run_state;
    if (!why || !framework_connected(f)) return;
    struct master_update u = { .task_id = t->id,
                               .agent_id = t->agent->id,
                               .state = t->state,
                               .reason = MESOS__TASK_STATUS__REASON__REASON_SLAVE_REREGISTERED,
                               .message = why,
                               .with_pid = true };
    if (t->custom) u.executor_id = t->executor_id;
    master_update(m, f, &u);
}

static void reregister(struct master *m, struct agent *a, const char *why)
{
    struct task *t, *next;
    alarm_stop(&m->timers, &a->timer);
    if (a->state == AGENT_RECOVERED) m->n_recovered--;
    a->state = AGENT_REGISTERED;
    a->restarting = false;
    DL_FOREACH_SAFE(a->tasks, t, next)
    {
        if (t->on_agent && !t->at_master) {
            readmit_task(m, t, why);
        } else if (!t->on_agent && t->unreachable) {
            task_drop_master_half(m, t); /* the master has already reported it as lost */
        }
    }
    account(a);
    DL_FOREACH_SAFE(a->tasks, t, next)
    {
        if (t->kill_wanted) task_kill(m, t, -1);
        if (t->on_agent) {
            task_resume(m, t);
        } else {
            task_missing(m, t);
        }
    }
    offers_candidate(m, a, true);
    logline(LOG_INFO, "agent-back", "id=%s", a->id);
}

int master_return_agent(struct master *m, struct agent *a, bool kill_tasks, int64_t now_ms)
{
    m->now_ms = now_ms;
    if (a->state == AGENT_REGISTERED || a->state == AGENT_GONE) return ERR_REFUSED;
    if (kill_tasks) kill_tasks_of(m, a);
    reregister(m, a, a->state == AGENT_UNREACHABLE ? "Unreachable agent re-reregistered" : NULL);
    return 0;
}

static void comes_back(void *arg)
{
    struct agent *a = arg;
    reregister(a->m, a, NULL);
}

void agent_recover(struct master *m, struct agent *a, int64_t at_ms)
{
    alarm_stop(&m->timers, &a->timer);
    refusals_clear(a);
    if (a->state == AGENT_GONE || a->state == AGENT_UNREACHABLE) return; /* the master's registry keeps these states */
    a->state = AGENT_RECOVERED;
    m->n_recovered++;
    if (at_ms >= 0) alarm_start(&m->timers, &a->timer, at_ms, comes_back, a);
}
