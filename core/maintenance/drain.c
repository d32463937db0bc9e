/* Draining hosts. Each host in mode DRAINING has rounds: one at once, one at each polling interval, and one at the
 * deadline of its request. A round asks for each task on the host whether it may be stopped; from the deadline on it
 * stops them without asking. When the last task has ended, the host is DRAINED. While a task waits for a
 * replacement elsewhere, there are early rounds in between, which ask no coordinator.
 *
 * Hosts take turns, and a step deals with a limited number of tasks. */
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/base/stats.h"
#include "core/launch/plan.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

enum { ROUND_MARGIN_MS = 2000 }; /* by how much a round may be late */

struct draining_host {
    struct sched_timer round;
    int64_t deadline_ms;          /* monotonic */
    int64_t poll_ms;              /* monotonic: when the next regular round is due */
    int64_t retry_ms;             /* delay of the early round that this round has asked for; -1: none */
    bool is_early;                /* the round in progress */
    bool has_deferred;            /* a task has had to wait for the others of the host */
    bool has_lost_task;           /* one of these has terminated since the round began */
    bool due;                     /* in the list maintenance.due */
    const struct task *held_back; /* the last task that the gate has held back; a counted reference, or NULL */
    struct draining_host *prev, *next;
    struct str name;
    UT_hash_handle hh;
    char bytes[];
};

struct maintenance {
    struct draining_host *hosts;
    struct draining_host *due; /* hosts whose round has come; that of the first is in progress */
    const struct task **tasks; /* of the first, to be asked about; counted references */
    uint32_t n, at;
    struct sched_timer work;
    struct stat *missing_request;
};

static struct draining_host *host_named(const struct maintenance *m, struct str name)
{
    struct draining_host *h = NULL;
    if (name.p) HASH_FIND(hh, m->hosts, name.p, name.n, h);
    return h;
}

/* ---------------- hosts whose round has come ---------------- */

static void drop_tasks(struct maintenance *m)
{
    for (uint32_t i = 0; i < m->n; i++) task_unref(m->tasks[i]);
    free(m->tasks);
    m->tasks = NULL;
    m->n = m->at = 0;
}

static void remove_due(struct maintenance *m, struct draining_host *h)
{
    if (!h->due) return;
    if (m->due == h) drop_tasks(m);
    DL_DELETE(m->due, h);
    h->due = false;
}

/* ---------------- stopping tasks ---------------- */

/* The extras that the job's version wants for moving the task: one for each instance on its host, up to the limit. */
static struct surge_terms maintenance_surge(struct sched *s, const struct task *t)
{
    int32_t most = surge_applies(t->config->api) ? surge_of_job(s, store_job(s->store, task_job(t))) : 0;
    struct surge_terms terms = { .n = most > 0, .config = t->config };
    if (most <= 1) return terms;

    struct task_list l = store_host_current_tasks(s->store, t->slave_host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += l.n;
    for (uint32_t i = 0; i < l.n && terms.n < most; i++)
        terms.n += l.v[i]->instance_id != t->instance_id && !l.v[i]->is_extra &&
                   status_in(l.v[i]->status, TASKS_TO_DRAIN) && job_key_eq(task_job(l.v[i]), task_job(t));
    return terms;
}

struct gate_request maintenance_request(struct sched *s, const struct task *t)
{
    return (struct gate_request){ .cause = GATE_DRAIN,
                                  .task = t,
                                  .message = STR("Draining machine for maintenance."),
                                  .successor = task_moves_if_drained(t) ? t->config : NULL,
                                  .policy = t->config->api->sla_policy,
                                  .max_unavailable = max_unavailable_of(t->config->api),
                                  .surge = maintenance_surge(s, t) };
}

static void on_round(struct sched *s, struct sched_timer *t);
static void drain_task(struct sched *s, struct draining_host *h, const struct task *t);

static void ask_again(struct sched *s, const struct task *t)
{
    struct draining_host *h = host_named(s->maintenance, t->slave_host);
    if (!h) return; /* maintenance has ended while a coordinator was asked */
    drain_task(s, h, t);
    /* The coordinator has agreed after the round. Other tasks have waited for it. */
    if (!h->due || h->is_early) h->poll_ms = s->mono_ms;
    if (!h->due) sched_timer_set(s, &h->round, TIMER_NEEDS_FRAMEWORK, 0, on_round);
}

/* Until the deadline. The clock of the leader that stored the request may have been ahead of ours. */
static int64_t time_left_ms(const struct sched *s, const struct api_host_maintenance_request *r)
{
    int64_t max = LIMIT_TIMER_DELAY_MS;
    if (!r || r->timeout_secs > max / 1000) return max;
    int64_t timeout = r->timeout_secs > 0 ? r->timeout_secs * 1000 : 0;
    int64_t age = s->wall_ms - r->created_timestamp_ms;
    return age > 0 ? timeout - age : timeout;
}

/* The order in which tasks leave a host. */
enum drain_stage {
    STAGE_MOVABLE,
    STAGE_DATA,      /* it is down until the maintenance ends, so it runs for as long as the host cannot be emptied */
    STAGE_PER_AGENT, /* it serves the other tasks of its host */
};

static enum drain_stage stage_of(const struct task *t)
{
    if (t->config->is_per_agent) return STAGE_PER_AGENT;
    return config_plan(t->config)->has_data ? STAGE_DATA : STAGE_MOVABLE;
}

bool maintenance_defers(struct sched *s, const struct task *t, bool is_due)
{
    enum drain_stage stage = stage_of(t);
    if (stage == STAGE_MOVABLE || (stage == STAGE_DATA && is_due)) return false;

    struct task_list l = store_host_current_tasks(s->store, t->slave_host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    s->step.sla_looks += l.n;
    for (uint32_t i = 0; i < l.n; i++)
        if (stage_of(l.v[i]) < stage) return true;
    return false;
}

/* The job's own policy and max_unavailable count; if it has neither, the policy of the request does. */
static void drain_task(struct sched *s, struct draining_host *h, const struct task *t)
{
    if (maintenance_defers(s, t, s->mono_ms >= h->deadline_ms)) {
        h->has_deferred = true;
        return;
    }

    /* The two clocks tick at different instants, so by the stored request the deadline may be 1 ms later. */
    const struct api_host_maintenance_request *request = store_maintenance(s->store, h->name);
    if (h->deadline_ms == s->mono_ms && time_left_ms(s, request) == 1) h->deadline_ms++;

    struct gate_request q = maintenance_request(s, t);
    q.even_if_blocked = request->when_blocked == API_WHEN_BLOCKED_PROCEED;
    q.countdown_ms = h->deadline_ms - s->mono_ms;
    q.spares_coordinator = h->is_early && gate_why(s, t, GATE_DRAIN); /* a deferred task has not asked yet */
    q.ask_again = ask_again;
    bool has_limits = q.policy || q.max_unavailable.amount;
    if (!has_limits) q.policy = request->default_sla_policy;
    if (q.countdown_ms <= 0 || (!has_limits && t->config->is_per_agent)) {
        q.cause = GATE_FORCED_DRAIN;

        /* drainHosts waits for no policy, but extras take only as long as one start. */
        if (request->timeout_secs > 0 || -q.countdown_ms >= FORCED_SURGE_MS) q.surge.n = 0;
    }

    enum gate_verdict verdict = gate_stop(s, &q);
    if (verdict == GATE_ALLOWS) return;

    int64_t retry_ms = gate_retry_ms(verdict, HASH_COUNT(s->maintenance->hosts));
    if (retry_ms >= 0 && (h->retry_ms < 0 || retry_ms < h->retry_ms)) h->retry_ms = retry_ms;
    if (q.surge.n)
        surge_keep(s, store_job(s->store, task_job(t)),
                   ROUND_MARGIN_MS + (retry_ms >= 0 ? retry_ms : s->config.host_maintenance_polling_interval));
    if (h->held_back) task_unref(h->held_back);
    h->held_back = task_ref(t);
}

struct str maintenance_waiting_for(const struct sched *s, struct str host, struct arena *a)
{
    const struct draining_host *h = host_named(s->maintenance, host);
    return gate_explain(s, h ? h->held_back : NULL, GATE_DRAIN, a);
}

/* ---------------- rounds ---------------- */

static void work(struct sched *s, struct sched_timer *t);

static void on_round(struct sched *s, struct sched_timer *t)
{
    struct maintenance *m = s->maintenance;
    struct draining_host *h = container_of(t, struct draining_host, round);
    assert(!h->due);
    h->due = true;
    DL_APPEND(m->due, h);
    if (!sched_timer_is_set(&m->work)) sched_timer_set(s, &m->work, TIMER_NEEDS_FRAMEWORK, 0, work);
}

static void end_round(struct sched *s, struct draining_host *h)
{
    remove_due(s->maintenance, h);
    if (!h->is_early) h->poll_ms = s->mono_ms + s->config.host_maintenance_polling_interval;
    int64_t delay = h->poll_ms - s->mono_ms, left = h->deadline_ms - s->mono_ms;
    if (h->has_lost_task) h->retry_ms = 1;
    if (h->retry_ms >= 0 && h->retry_ms < delay) delay = h->retry_ms;
    sched_timer_set(s, &h->round, TIMER_NEEDS_FRAMEWORK, left > 0 && left < delay ? left : delay, on_round);
}

/* In random order, so that one coordinator that is busy does not always leave out the same tasks. */
static void collect_tasks(struct sched *s, const struct draining_host *h)
{
    struct maintenance *m = s->maintenance;
    struct task_list l = store_host_tasks(s->store, h->name, &s->step.scratch);
    m->tasks = xmalloc(l.n * sizeof(struct task *));
    for (uint32_t i = 0; i < l.n; i++) {
        if (!status_in(l.v[i]->status, TASKS_TO_DRAIN)) continue;
        uint32_t at = (uint32_t)rng_below(&s->rng, m->n + 1);
        m->tasks[m->n++] = m->tasks[at];
        m->tasks[at] = task_ref(l.v[i]);
    }
}

static void begin_round(struct sched *s, struct draining_host *h)
{
    h->is_early = s->mono_ms < h->poll_ms;
    h->retry_ms = -1;
    h->has_lost_task = false;
    if (!store_host_active(s->store, h->name)) {
        maintenance_end(s, h->name, API_MAINTENANCE_MODE_DRAINED);
    } else if (!store_maintenance(s->store, h->name)) {
        stat_add(s->maintenance->missing_request, 1);
        end_round(s, h);
    } else {
        collect_tasks(s, h);
    }
}

/* Does a small part of the first round. */
static void go_on(struct sched *s)
{
    struct maintenance *m = s->maintenance;
    if (!m->tasks) {
        begin_round(s, m->due);
    } else if (m->at == m->n) {
        end_round(s, m->due);
    } else {
        const struct task *t = store_task(s->store, m->tasks[m->at++]->id);
        if (t && status_in(t->status, TASKS_TO_DRAIN)) drain_task(s, m->due, t);
    }
}

static bool is_enough(const struct step *st)
{
    return step_full(st) || st->sla_looks >= LIMIT_STEP_SLA_LOOKS;
}

static void work(struct sched *s, struct sched_timer *t)
{
    struct maintenance *m = s->maintenance;
    for (int i = 0; m->due && i < LIMIT_STEP_DRAINS && !is_enough(&s->step); i++) go_on(s);
    /* A timer of 0 ms would run again in this step. */
    if (m->due) sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, work);
}

/* ---------------- hosts ---------------- */

static void forget_host(struct sched *s, struct draining_host *h)
{
    remove_due(s->maintenance, h);
    sched_timer_cancel(s, &h->round);
    HASH_DEL(s->maintenance->hosts, h);
    if (h->held_back) task_unref(h->held_back);
    free(h);
}

static struct draining_host *add_host(struct maintenance *m, struct str name)
{
    struct draining_host *h = xcalloc(1, sizeof(*h) + name.n + 1);
    memcpy(h->bytes, name.p, name.n);
    h->name = (struct str){ h->bytes, name.n };
    HASH_ADD_KEYPTR(hh, m->hosts, h->name.p, h->name.n, h);
    return h;
}

/* The host must be in mode DRAINING. */
static void start(struct sched *s, struct str host)
{
    struct maintenance *m = s->maintenance;
    struct draining_host *h = host_named(m, host);
    if (!h) h = add_host(m, host);
    h->deadline_ms = s->mono_ms + time_left_ms(s, store_maintenance(s->store, host));
    h->poll_ms = s->mono_ms;
    remove_due(m, h);
    sched_timer_set(s, &h->round, TIMER_NEEDS_FRAMEWORK, 0, on_round);
}

/* ---------------- modes ---------------- */

static void set_mode(struct sched *s, struct str host, enum api_maintenance_mode mode)
{
    struct api_host_attributes *h =
        thrift_clone(&api_host_attributes_desc, store_host(s->store, host), &s->step.scratch);
    h->has_mode = true;
    h->mode = mode;
    h->absence = NULL;
    host_save(s, h);
    struct draining_host *d = host_named(s->maintenance, host);
    if (!d || mode == API_MAINTENANCE_MODE_DRAINING) return;

    struct task_list l = store_host_current_tasks(s->store, host, store_host_active(s->store, host), &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) gate_withdraw(s, l.v[i], GATE_DRAIN);
    forget_host(s, d);
}

void maintenance_schedule(struct sched *s, struct str host)
{
    set_mode(s, host, API_MAINTENANCE_MODE_SCHEDULED);
}

void maintenance_drain(struct sched *s, const struct api_host_maintenance_request *r)
{
    struct api_save_host_maintenance_request op = { .host_maintenance_request = (void *)r };
    step_record(&s->step, &(struct api_op){ .save_host_maintenance_request = &op });
    set_mode(s, r->host, API_MAINTENANCE_MODE_DRAINING);
    start(s, r->host);
}

void maintenance_end(struct sched *s, struct str host, enum api_maintenance_mode mode)
{
    struct api_remove_host_maintenance_request op = { .host = host };
    if (store_maintenance(s->store, host))
        step_record(&s->step, &(struct api_op){ .remove_host_maintenance_request = &op });
    set_mode(s, host, mode);
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    assert(s->config.host_maintenance_polling_interval > 0);
    s->maintenance = xcalloc(1, sizeof(*s->maintenance));
    s->maintenance->missing_request = stats_int(s->stats, "missing_maintenance_request");
}

static void release(struct sched *s)
{
    while (s->maintenance->hosts) forget_host(s, s->maintenance->hosts);
    sched_timer_cancel(s, &s->maintenance->work);
    free(s->maintenance);
}

static bool drain_again(const struct api_host_attributes *h, void *arg)
{
    if (h->mode == API_MAINTENANCE_MODE_DRAINING) start(arg, h->host);
    return true;
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_LEADING) store_each_host(s->store, drain_again, s);
    if (ev->type == EV_INVERSE_OFFERS) maintenance_announced(s, ev);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!c->deleted && !status_in(c->task->status, TASKS_TERMINAL)) return;
    struct draining_host *h = host_named(s->maintenance, c->task->slave_host);
    if (!h) return;
    if (!store_host_active(s->store, h->name)) {
        maintenance_end(s, h->name, API_MAINTENANCE_MODE_DRAINED);
    } else if (h->has_deferred && !c->task->config->is_per_agent) {
        h->has_lost_task = true;
        if (!h->due) sched_timer_set(s, &h->round, TIMER_NEEDS_FRAMEWORK, 0, on_round);
    }
}

const struct sched_feature maintenance_feature = {
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
