/* Draining hosts. A visit of a host makes a wish for each task whose turn it is (leaving.c). There is one at the start,
 * one at the deadline, and one whenever tasks that had to wait may go. When the last task has ended, and no operation
 * needs the host, it is DRAINED. Before its first visit, a drain plans a place for each task (plan.h), and holds these
 * places.
 *
 * Hosts take turns, and a step deals with a limited number of tasks. */
#include "core/base/limits.h"
#include "core/base/stats.h"
#include "core/maintenance/maintenance_impl.h"
#include "core/maintenance/plan.h"
#include "core/operation/operation.h"

#include <assert.h>
#include <utlist.h>

enum {
    PLANNING_MS = 3000, /* after which a drain goes ahead without a plan */
    OFFERS_MS = 500,    /* between two plans of a leader that has yet to get all offers */

    /* For how long places are held while none is used: if each task has one, and otherwise. */
    FULL_PLAN_MS = 60 * 60 * 1000,
    PARTIAL_PLAN_MS = 2 * 60 * 1000,
};

/* The hosts of one call. */
struct drain {
    struct map_link by_time; /* first member */
    int64_t created_ms;      /* of their requests */
    struct draining_host *hosts;
    uint32_t n_with_movable;

    bool is_planned;
    struct drain_plan *plan;         /* while it is being made; otherwise NULL */
    struct draining_host *unplanned; /* the next host that `plan` lacks; NULL: none */
    int64_t planning_until_ms;
    struct planned_places places;
};

struct draining_host {
    struct map_link by_name; /* first member */
    struct drain *drain;
    struct sched_timer deadline;
    int64_t deadline_ms; /* monotonic */
    uint32_t n_movable;  /* active tasks at its last visit that have not terminated since; 1 before the first */
    bool has_others;     /* at that visit it had tasks that leave later */
    bool is_due;         /* in the list maintenance.due */
    struct draining_host *prev, *next, *prev_of_drain, *next_of_drain;
};

struct maintenance {
    struct map hosts, drains;
    struct draining_host *due; /* hosts to visit; the visit of the first is in progress */
    const struct task **tasks; /* of the first; counted references */
    uint32_t n, at;
    struct sched_timer work;
    struct stat *missing_request;
};

static struct draining_host *host_named(const struct maintenance *m, struct str name)
{
    return (struct draining_host *)map_find(&m->hosts, name);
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

bool drain_deadline(struct sched *s, struct str host, int64_t *ret_ms)
{
    struct draining_host *h = host_named(s->maintenance, host);
    const struct api_host_maintenance_request *request = h ? store_maintenance(s->store, host) : NULL;
    if (!request) return false;

    /* The two clocks tick at different instants, so by the stored request the deadline may be 1 ms later. */
    if (h->deadline_ms == s->mono_ms && time_left_ms(s, request) == 1) h->deadline_ms++;
    *ret_ms = h->deadline_ms;
    return true;
}

bool drain_host_is_empty(const struct sched *s, struct str host)
{
    return !store_host_active(s->store, host) && !operation_on_host(s, host);
}

bool drain_has_movable_tasks(const struct sched *s, struct str host)
{
    return host_named(s->maintenance, host)->drain->n_with_movable > 0;
}

struct str maintenance_waiting_for(const struct sched *s, struct str host, struct arena *a)
{
    const struct draining_host *h = host_named(s->maintenance, host);
    if (!h) return (struct str){ 0 };

    /* A wait that needs attention says more than any other. */
    const struct replacement *shown = NULL;
    struct task_list l = store_host_current_tasks(s->store, host, LIMIT_STEP_DRAINS, a);
    for (uint32_t i = 0; i < l.n && !(shown && shown->is_stuck); i++) {
        const struct replacement *r = replacement_waiting_for(s, l.v[i], PARTY_DRAIN);
        if (gate_why(r)) shown = r;
    }
    if (shown) return gate_explain(s, shown, a);

    const struct operation *op = operation_on_host(s, host);
    if (op) return arena_strf(a, "It waits for %s.", op->kind->describe(op, a).p);

    if (h->n_movable || !h->has_others || !h->drain->n_with_movable || s->mono_ms >= h->deadline_ms)
        return (struct str){ 0 };
    return STR("Instances that cannot move stop last, after the movable tasks of all hosts of the drain.");
}

/* ---------------- the plan ---------------- */

static void drop_plan(struct drain *d)
{
    drain_plan_free(d->plan);
    d->plan = NULL;
    d->unplanned = NULL;
}

/* The next visit makes another plan. */
static void void_plan(struct sched *s, struct drain *d)
{
    drop_plan(d);
    planned_release(s, &d->places);
    d->is_planned = false;
}

/* Returns whether the plan is finished. */
static bool work_on_plan(struct sched *s, struct drain *d)
{
    if (!d->plan) {
        d->plan = drain_plan_new();
        d->unplanned = d->hosts;
        d->planning_until_ms = s->mono_ms + PLANNING_MS;
    }
    for (; d->unplanned && step_has_capacity(&s->step); d->unplanned = d->unplanned->next_of_drain)
        drain_plan_add_host(s, d->plan, d->unplanned->by_name.key);
    return !d->unplanned && drain_plan_advance(s, d->plan);
}

/* Plans the drain of the host, and holds the places. Returns when to go on with that; 0: the visits may begin. */
static int64_t make_plan(struct sched *s, const struct draining_host *h)
{
    struct drain *d = h->drain;
    bool is_late = s->mono_ms >= h->deadline_ms || (d->plan && s->mono_ms >= d->planning_until_ms);
    if (!is_late) {
        if (!work_on_plan(s, d)) return 1;

        /* A new leader may not have seen all the free room yet. That matters only if jobs compete for it. */
        bool is_full = drain_plan_is_full(d->plan);
        if (!is_full && !fit_offers_are_in(s) && drain_plan_groups(d->plan)->by_config.next) {
            drop_plan(d);
            return OFFERS_MS;
        }
        d->places.idle_ms = is_full ? FULL_PLAN_MS : PARTIAL_PLAN_MS;
        if (!drain_plan_hold(s, d->plan, &d->places)) return 1;
    }
    drop_plan(d);
    d->is_planned = true;
    return 0;
}

/* ---------------- visits ---------------- */

static void work(struct sched *s, struct sched_timer *t);

static void drop_tasks(struct maintenance *m)
{
    for (uint32_t i = 0; i < m->n; i++) task_unref(m->tasks[i]);
    free(m->tasks);
    m->tasks = NULL;
    m->n = m->at = 0;
}

static void remove_due(struct maintenance *m, struct draining_host *h)
{
    if (!h->is_due) return;
    if (m->due == h) drop_tasks(m);
    assert(m->due != h || h->next || h->prev == h);
    DL_DELETE(m->due, h);
    h->is_due = false;
}

/* A visit in progress begins again, since it may have passed over tasks that can go now. */
static void visit_soon(struct sched *s, struct draining_host *h)
{
    struct maintenance *m = s->maintenance;
    remove_due(m, h);
    h->is_due = true;
    DL_APPEND(m->due, h);
    if (!sched_timer_is_set(&m->work)) sched_timer_set(s, &m->work, TIMER_NEEDS_FRAMEWORK, 0, work);
}

static void on_deadline(struct sched *s, struct sched_timer *t)
{
    visit_soon(s, container_of(t, struct draining_host, deadline));
}

/* When the last task that can move has left the hosts of the drain, the instances with data may go. */
static void set_movable(struct sched *s, struct draining_host *h, uint32_t n)
{
    struct drain *d = h->drain;
    bool was_last = h->n_movable && !n && d->n_with_movable == 1;
    d->n_with_movable += (n > 0) - (h->n_movable > 0);
    h->n_movable = n;
    if (!was_last) return;

    for (struct draining_host *other = d->hosts; other; other = other->next_of_drain)
        if (other->has_others && other != h) visit_soon(s, other);
}

/* The largest first, or a small task could take a part of the only place that a large one has. */
static int by_size(const void *a, const void *b)
{
    const struct task *x = *(const struct task *const *)a, *y = *(const struct task *const *)b;
    if (x->config->usage.cpus != y->config->usage.cpus) return x->config->usage.cpus > y->config->usage.cpus ? -1 : 1;
    if (x->config->usage.ram_mb != y->config->usage.ram_mb)
        return x->config->usage.ram_mb > y->config->usage.ram_mb ? -1 : 1;
    return (x->instance_id > y->instance_id) - (x->instance_id < y->instance_id);
}

static void collect_tasks(struct sched *s, struct draining_host *h)
{
    struct maintenance *m = s->maintenance;
    struct str host = h->by_name.key;
    struct task_list l = store_host_current_tasks(s->store, host, store_host_active(s->store, host), &s->step.scratch);
    m->tasks = xmalloc(l.n * sizeof(struct task *));
    uint32_t n_movable = 0;
    for (uint32_t i = 0; i < l.n; i++) {
        n_movable += drain_stage_of(l.v[i]) == DRAIN_MOVABLE;
        if (status_in(l.v[i]->status, TASKS_TO_DRAIN)) m->tasks[m->n++] = task_ref(l.v[i]);
    }
    if (m->n <= LIMIT_HOST_VICTIMS) qsort((void *)m->tasks, m->n, sizeof(struct task *), by_size);
    h->has_others = n_movable < l.n;
    set_movable(s, h, n_movable);
}

static void begin_visit(struct sched *s, struct draining_host *h)
{
    int64_t deadline_ms;
    if (drain_host_is_empty(s, h->by_name.key)) {
        maintenance_end(s, h->by_name.key, API_MAINTENANCE_MODE_DRAINED);
        return;
    }

    /* Without its request, which only damage explains, a drain stops nothing. The metric keeps saying so. */
    if (!drain_deadline(s, h->by_name.key, &deadline_ms)) {
        stat_add(s->maintenance->missing_request, 1);
        remove_due(s->maintenance, h);
        sched_timer_set(s, &h->deadline, TIMER_NEEDS_FRAMEWORK, s->config.host_maintenance_polling_interval,
                        on_deadline);
        return;
    }

    collect_tasks(s, h);
    if (deadline_ms > s->mono_ms)
        sched_timer_set(s, &h->deadline, TIMER_NEEDS_FRAMEWORK, deadline_ms - s->mono_ms, on_deadline);
    else
        operations_evict(s, h->by_name.key, deadline_ms, "the drain of its host has timed out");
}

/* Does a small part of the first visit. */
static void go_on(struct sched *s)
{
    struct maintenance *m = s->maintenance;
    if (!m->tasks) {
        begin_visit(s, m->due);
    } else if (m->at == m->n) {
        remove_due(m, m->due);
    } else {
        const struct task *t = store_task(s->store, m->tasks[m->at++]->id);
        if (t && status_in(t->status, TASKS_TO_DRAIN)) maintenance_visit_task(s, t);
    }
}

static void work(struct sched *s, struct sched_timer *t)
{
    struct maintenance *m = s->maintenance;
    int64_t pause_ms = 0;
    for (int i = 0; m->due && !pause_ms && i < LIMIT_STEP_DRAINS && step_has_capacity(&s->step); i++) {
        if (m->due->drain->is_planned)
            go_on(s);
        else
            pause_ms = make_plan(s, m->due);
    }

    /* A timer of 0 ms would run again in this step. */
    if (m->due) sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, pause_ms ? pause_ms : 1, work);
}

/* ---------------- hosts ---------------- */

static void forget_host(struct sched *s, struct draining_host *h)
{
    struct maintenance *m = s->maintenance;
    struct drain *d = h->drain;
    remove_due(m, h);
    set_movable(s, h, 0);
    sched_timer_cancel(s, &h->deadline);
    if (d->unplanned == h) d->unplanned = h->next_of_drain;
    DL_DELETE2(d->hosts, h, prev_of_drain, next_of_drain);
    map_delete(&m->hosts, h);
    if (d->hosts) return;

    void_plan(s, d);
    map_delete(&m->drains, d);
}

/* The other hosts need another plan if this one leaves their drain with its tasks. */
static void leave_drain(struct sched *s, struct draining_host *h)
{
    struct draining_host *other = h->next_of_drain ? h->next_of_drain : h->drain->hosts;
    if (other != h && store_host_active(s->store, h->by_name.key)) {
        void_plan(s, h->drain);
        visit_soon(s, other);
    }
    forget_host(s, h);
}

static struct drain *drain_since(struct maintenance *m, int64_t created_ms)
{
    struct drain *d = (struct drain *)map_find(&m->drains, (struct str){ (const char *)&created_ms, sizeof(int64_t) });
    if (d) return d;
    d = xcalloc(1, sizeof(*d));
    d->created_ms = created_ms;
    map_add(&m->drains, &d->by_time, (struct str){ (const char *)&d->created_ms, sizeof(int64_t) });
    return d;
}

/* The host must be in mode DRAINING. A new request replaces the one that it had. */
static void start(struct sched *s, struct str host)
{
    struct maintenance *m = s->maintenance;
    struct draining_host *h = host_named(m, host);
    if (h) leave_drain(s, h);

    const struct api_host_maintenance_request *request = store_maintenance(s->store, host);
    h = map_add_new(&m->hosts, host, sizeof(*h));
    h->deadline_ms = s->mono_ms + time_left_ms(s, request);
    h->drain = drain_since(m, request ? request->created_timestamp_ms : 0);
    DL_APPEND2(h->drain->hosts, h, prev_of_drain, next_of_drain);
    void_plan(s, h->drain);
    set_movable(s, h, 1);
    visit_soon(s, h);
}

/* ---------------- modes ---------------- */

void maintenance_set_mode(struct sched *s, struct str host, enum api_maintenance_mode mode)
{
    struct api_host_attributes *h =
        thrift_clone(&api_host_attributes_desc, store_host(s->store, host), &s->step.scratch);
    THRIFT_SET(h, mode, mode);
    h->absence = NULL;
    host_save(s, h);
    struct draining_host *d = host_named(s->maintenance, host);
    if (!d || mode == API_MAINTENANCE_MODE_DRAINING) return;

    struct task_list l = store_host_current_tasks(s->store, host, store_host_active(s->store, host), &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) replacement_withdraw(s, replacement_waiting_for(s, l.v[i], PARTY_DRAIN));
    leave_drain(s, d);
}

struct api_host_maintenance_request drain_request(int64_t timeout_secs, struct arena *a)
{
    struct api_sla_policy *policy = ARENA_NEW(a, struct api_sla_policy);
    policy->percentage_sla_policy = ARENA_NEW(a, struct api_percentage_sla_policy);
    policy->percentage_sla_policy->has_percentage = policy->percentage_sla_policy->has_duration_secs = true;
    return (struct api_host_maintenance_request){ .default_sla_policy = policy,
                                                  .has_timeout_secs = true,
                                                  .timeout_secs = timeout_secs };
}

void maintenance_drain(struct sched *s, const struct api_host_maintenance_request *r)
{
    struct api_save_host_maintenance_request op = { .host_maintenance_request = (void *)r };
    step_record(&s->step, &(struct api_op){ .save_host_maintenance_request = &op });
    maintenance_set_mode(s, r->host, API_MAINTENANCE_MODE_DRAINING);
    start(s, r->host);
}

void maintenance_end(struct sched *s, struct str host, enum api_maintenance_mode mode)
{
    struct api_remove_host_maintenance_request op = { .host = host };
    if (store_maintenance(s->store, host))
        step_record(&s->step, &(struct api_op){ .remove_host_maintenance_request = &op });
    maintenance_set_mode(s, host, mode);
}

static void on_operation(struct sched *s, struct str name)
{
    /* The end of an operation may end the drain. */
    struct draining_host *h = host_named(s->maintenance, name);
    if (h) {
        visit_soon(s, h);
        return;
    }

    /* A host that an operation begins to use, as for a move, is DRAINING again until that has ended. */
    const struct api_host_attributes *host = store_host(s->store, name);
    if (!host || host->mode != API_MAINTENANCE_MODE_DRAINED || !operation_on_host(s, name)) return;
    struct api_host_maintenance_request request = drain_request(LIMIT_TIMER_DELAY_MS / 1000, &s->step.scratch);
    request.host = name;
    THRIFT_SET(&request, created_timestamp_ms, s->wall_ms);
    maintenance_drain(s, &request);
}

/* ---------------- the feature ---------------- */

static void init(struct sched *s)
{
    assert(s->config.host_maintenance_polling_interval > 0);
    s->maintenance->missing_request = stats_int(s->stats, "missing_maintenance_request");
    operations_set_listener(s, on_operation);
}

static void release(struct sched *s)
{
    while (s->maintenance->hosts.first) forget_host(s, (struct draining_host *)s->maintenance->hosts.first);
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
    if (!s->maintenance->hosts.first) return;
    struct draining_host *h = host_named(s->maintenance, c->task->slave_host);

    /* An instance that is drained without a plan is down, so it comes before those that still run. */
    bool is_forced = !h || s->mono_ms >= h->deadline_ms;
    if (is_forced && c->task->status == API_SCHEDULE_STATUS_DRAINING) planned_release_all(s);

    if (!h || task_was_in(c, TASKS_TERMINAL)) return;

    /* A launch may have been under way when the drain began. */
    if (c->task->status == API_SCHEDULE_STATUS_ASSIGNED) visit_soon(s, h);
    if (!c->deleted && !status_in(c->task->status, TASKS_TERMINAL)) return;

    if (drain_host_is_empty(s, h->by_name.key)) {
        maintenance_end(s, h->by_name.key, API_MAINTENANCE_MODE_DRAINED);
        return;
    }

    /* The next stage may begin only with the last task of this one. A visit counts them again. */
    if (drain_stage_of(c->task) == DRAIN_MOVABLE && h->n_movable > 1)
        h->n_movable--;
    else if (drain_stage_of(c->task) != DRAIN_PER_AGENT)
        visit_soon(s, h);
}

const struct sched_feature maintenance_feature = {
    .state = FEATURE_STATE(maintenance),
    .init = init,
    .release = release,
    .on_event = on_event,
    .on_task_changed = on_task_changed,
};
