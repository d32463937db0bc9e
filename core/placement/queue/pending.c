/* Groups of pending tasks and when they are tried.
 *
 * A group is tried first_schedule_delay after its first task has become PENDING, max_tasks_per_schedule_attempt tasks
 * at a time. If tasks are left that fit nowhere, it waits for new offers, and for the end of tasks that its limit
 * constraints count. It also tries again after a penalty that grows, to preempt other tasks.
 * core/placement/queue/turns.c says which group is next.
 *
 * Aurora tries a group only when its penalty is over, and makes at most max_schedule_attempts_per_sec attempts,
 * whatever becomes of them. Here an attempt counts as much as the part of the offers that it looks at, and only if it
 * places nothing. A task that fits is therefore placed at once, and many groups that fit nowhere cost no more than in
 * Aurora. */
#include "core/base/buf.h"
#include "core/base/limits.h"
#include "core/base/stats.h"
#include "core/operation/lock.h"
#include "core/placement/assign/assignment.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/fit/bookings.h"
#include "core/placement/fit/planned.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/thrift/job_key.h"
#include "core/thrift/task_data.h"

#include <assert.h>
#include <math.h>
#include <utlist.h>

/* Aurora forgets why a group waits after this time. */
enum { NEAREST_FIT_MS = 600000 };
/* What it costs to let a group wait, in runs of the filter. */
enum { WAITING_LOOKS = 10 };

/* ---------------- states ---------------- */

static void on_round(struct sched *s, struct sched_timer *t);

static struct group **list_of(struct sched *s, const struct group *g)
{
    struct pending *p = &s->placement->pending;
    return g->is_parked ? &p->parked : &p->lists[g->state];
}

static void set_state(struct sched *s, struct group *g, enum group_state state)
{
    DL_DELETE(*list_of(s, g), g);
    if (g->state == GROUP_READY) turns_end(s, &g->turn);
    g->state = state;
    g->is_parked = state == GROUP_WAITING && g->holds && (g->data.is_pinned || g->pinned_host.p);
    DL_APPEND(*list_of(s, g), g);
    if (state == GROUP_READY) turns_begin(s, &g->turn);
}

void pending_start_round(struct sched *s, int64_t delay_ms)
{
    struct pending *p = &s->placement->pending;
    if (!sched_timer_is_set(&p->round)) sched_timer_set(s, &p->round, TIMER_NEEDS_FRAMEWORK, delay_ms, on_round);
}

static void on_due(struct sched *s, struct sched_timer *t)
{
    struct group *g = container_of(t, struct group, timer);
    if (g->has_met_lack) g->known_upto = g->vetoed_upto = 0;
    g->has_met_lack = false;
    if (g->state != GROUP_READY) set_state(s, g, GROUP_READY);
    pending_start_round(s, 0);
}

void pending_try_after(struct sched *s, struct group *g, int64_t delay_ms)
{
    sched_timer_set(s, &g->timer, TIMER_NEEDS_FRAMEWORK, delay_ms, on_due);
}

void pending_wake_group(struct sched *s, struct group *g)
{
    if (g->state != GROUP_WAITING) return;
    set_state(s, g, GROUP_READY);
    pending_start_round(s, 0);
}

void group_look_again(struct sched *s, struct group *g)
{
    g->vetoed_upto = 0;
    pending_wake_group(s, g);
}

/* A group that does not know yet why it waits looks at any offer. */
void pending_wake(struct sched *s)
{
    struct pending *p = &s->placement->pending;
    struct offer_traits *fresh = &s->placement->offers.fresh;
    for (struct group *g = p->lists[GROUP_WAITING], *next; g && fresh->takes; g = next) {
        next = g->next;
        if (!g->unbooked) continue;
        if (!g->nearest.vetoes.n || traits_may_fit(fresh, &g->need)) set_state(s, g, GROUP_READY);
    }
    *fresh = (struct offer_traits){ 0 };
    if (p->lists[GROUP_READY]) pending_start_round(s, s->config.first_schedule_delay);
}

/* ---------------- groups ---------------- */

static struct group *group_find(const struct sched *s, const void *key)
{
    return group_of(map_find(&s->placement->pending.groups, (struct str){ (const char *)&key, sizeof(key) }));
}

static void go_last(struct sched *s, struct group *g)
{
    turns_go_last(s, &g->turn, g->config->api->priority, g->request.preemptible);
}

static struct group *group_new(struct sched *s, const struct task *t, int64_t delay_ms)
{
    struct config *config = t->config;
    struct group *g = xcalloc(1, sizeof(*g));
    g->config = config_ref(config);
    g->data =
        (struct group_data){ .size = (milli)task_data_mb(config->api) * MILLI, .instance = t->instance_id, .s = s };
    g->key = config;
    if (config_is_pinned(config)) g->key = g;
    g->name = job_key_text(config->api->job, &g->arena);
    group_request_init(s, g);
    g->filter_cost = filter_cost(config->api);
    policy_init(&g->policy, config->api, &s->config, &g->arena);
    g->counts_hosts = config_has_limit_constraint(config->api) || policy_counts(&g->policy);
    g->secrets.list = secret_list_copy(config_plan(config)->secrets, &g->secrets.arena);
    g->penalty_ms = delay_ms;
    turns_join(s, &g->turn, config->api->job->role);
    go_last(s, g);
    if (config->is_per_agent) pinned_init(s, g, t);
    DL_APPEND(*list_of(s, g), g);
    map_add(&s->placement->pending.groups, &g->by_key, (struct str){ (const char *)&g->key, sizeof(g->key) });
    pending_try_after(s, g, delay_ms);
    return g;
}

void pending_new_tiers(struct sched *s)
{
    for (struct group *g = group_of(s->placement->pending.groups.first); g; g = group_of(g->by_key.next)) {
        group_request_init(s, g);
        go_last(s, g);
        g->known_upto = 0;
        group_look_again(s, g);
    }
}

static void group_free(struct sched *s, struct group *g)
{
    assert(g->n_tasks == 0);
    sched_timer_cancel(s, &g->timer);
    preemption_forget_group(s, g);
    job_hosts_forget_group(s, g);
    secrets_forget_group(s, g);
    turns_leave(s, &g->turn);
    DL_DELETE(*list_of(s, g), g);
    cursors_skip(s->placement->pending.cursors, g, group_of(g->by_key.next));
    config_unref(g->config);
    fit_search_release(&g->room_search);
    buf_release(&g->data.obstacle);
    arena_release(&g->arena);
    map_delete(&s->placement->pending.groups, g);
}

struct pending_task *pending_find(const struct sched *s, struct str id)
{
    if (!id.p) return NULL;
    struct table_link *l = table_first(&s->placement->pending.by_id, hash_key(id.p, id.n));
    while (l && !str_eq(container_of(l, struct pending_task, by_id)->id, id)) l = table_next(l);
    return l ? container_of(l, struct pending_task, by_id) : NULL;
}

void pending_add(struct sched *s, const struct task *t, int64_t delay_ms)
{
    if (pending_find(s, t->id)) return;

    struct group *g = group_find(s, t->config);
    if (!g) g = group_new(s, t, delay_ms);
    struct pending_task *p = xcalloc(1, sizeof(*p) + t->id.n + 1);
    memcpy(p->bytes, t->id.p, t->id.n);
    p->id = (struct str){ p->bytes, t->id.n };
    p->group = g;
    p->instance = t->instance_id;
    DL_APPEND(g->head, p);
    if (!g->unbooked) {
        g->unbooked = p;
        pending_wake_group(s, g);
    }

    /* The task may take a planned or retained place that was kept from those before it. */
    if ((planned_any(s) && !t->is_extra) || (s->placement->n_retained && t->ancestor_id.p))
        g->known_upto = g->vetoed_upto = 0;

    struct hold *h = hold_of(s, task_job(t), t->instance_id);
    if (h) {
        hold_set_task(h, p);
        hold_follow_secrets(s, h);
        hold_changed(s, h);
    }
    g->n_tasks++;
    usage_add(&g->turn.role->pending, g->config->usage, 1);
    table_add(&s->placement->pending.by_id, &p->by_id, hash_key(p->id.p, p->id.n));
    pending_wait_on_added(s, p);
}

void pending_remove(struct sched *s, struct str task_id)
{
    struct pending_task *p = pending_find(s, task_id);
    if (!p) return;
    struct group *g = p->group;
    if (p->booking) booking_cancel(s, p->booking);
    pending_wait_on_removed(s, p);
    if (p->hold) hold_set_task(p->hold, NULL);
    if (g->unbooked == p) g->unbooked = p->next;
    DL_DELETE(g->head, p);
    g->n_tasks--;
    usage_add(&g->turn.role->pending, g->config->usage, -1);
    table_remove(&s->placement->pending.by_id, &p->by_id);
    free(p);
    g->nearest = (struct nearest_fit){ 0 };
    if (!g->n_tasks && !g->evaluating) group_free(s, g);
}

void pending_put_first(struct pending_task *p)
{
    struct group *g = p->group;
    assert(!p->booking);
    if (p == g->unbooked) return;
    DL_DELETE(g->head, p);
    DL_PREPEND_ELEM(g->head, g->unbooked, p);
    g->unbooked = p;
}

void pending_clear(struct sched *s)
{
    for (struct group *g; (g = group_of(s->placement->pending.groups.first));) pending_remove(s, g->head->id);
    assert(!s->placement->pending.by_id.n);
    pending_waits_release(s);
    table_release(&s->placement->pending.by_id);
    sched_timer_cancel(s, &s->placement->pending.round);
    secrets_release(s);
}

const struct group *pending_group_of(const struct sched *s, struct str task_id)
{
    const struct pending_task *p = pending_find(s, task_id);
    return p ? p->group : NULL;
}

void group_reason(const struct group *g, const char *separator, struct buf *out)
{
    if (g->secrets.error.p) {
        buf_add_str(out, g->secrets.error);
        return;
    }
    if ((g->data.size || g->data.obstacle.len) && !data_reason(g, out)) return;
    if (!g->unbooked) {
        buf_adds(out, "Waiting for the next offer of the chosen agent");
        return;
    }
    for (uint32_t i = 0; i < g->nearest.vetoes.n; i++) {
        if (i) buf_adds(out, separator);
        veto_text(&g->nearest.vetoes.v[i], out);
    }
    if (g->pinned_host.n)
        buf_addf(out, "%s on %.*s", g->nearest.vetoes.n ? "" : "Waiting to start", STR_ARG(g->pinned_host));
}

/* ---------------- the limiter ---------------- */

/* An attempt of Aurora looks at every offer. In a small cluster that is so cheap that groups need not wait for it. */
static double looks_per_sec(const struct sched *s)
{
    uint32_t offers = map_count(&s->placement->offers.by_id);
    return s->config.max_schedule_attempts_per_sec * (offers > 1000 ? offers : 1000);
}

/* How long the next evaluation has to wait; 0: it may begin. At most what one second gives is saved up. */
static int64_t limiter_wait(struct sched *s)
{
    struct limiter *l = &s->placement->pending.limiter;
    double per_ms = looks_per_sec(s) / 1000;
    l->tokens += (double)(s->mono_ms - l->refilled_ms) * per_ms;
    l->refilled_ms = s->mono_ms;
    if (l->tokens > 1000 * per_ms) l->tokens = 1000 * per_ms;
    return l->tokens > 0 ? 0 : (int64_t)ceil(-l->tokens / per_ms) + 1;
}

/* ---------------- evaluation ---------------- */

/* How many tasks of the group the step's operations have room for. The first one is placed in any case: timers run only
 * while the step is not full. */
static uint32_t room_for(const struct sched *s, const struct group *g, uint32_t placed)
{
    size_t config_bytes = s->step.refers_to_configs ? config_launch_bytes(g->config) : g->config->n_bytes;
    uint32_t room = step_room(&s->step, config_bytes + TASK_BYTES_WITHOUT_CONFIG);
    return room || placed ? room : 1;
}

/* How many tasks the next attempt may try. When the step has reached its limit, an offer that has been begun still gets
 * its share, up to twice the limit: what remains of it comes back only with the next allocation. */
static uint32_t attempt_size(const struct sched *s, const struct assignment *as, uint32_t room)
{
    uint32_t max = (uint32_t)s->config.max_tasks_per_schedule_attempt, placed = s->step.placed;
    if (room < max) max = room;
    if (placed < LIMIT_STEP_PLACED_TASKS) return max;
    if (placed >= 2 * LIMIT_STEP_PLACED_TASKS) return 0;
    return as->share_left < max ? as->share_left : max;
}

struct evaluation {
    uint32_t placed;
    uint32_t looks;   /* at offers */
    bool interrupted; /* by the limit of the step: the remaining tasks may fit */
    bool has_match;   /* an offer fits, so the looks were not in vain */
};

/* Makes attempts as long as they place all tasks that they try. */
static struct evaluation attempt_all(struct sched *s, struct group *g)
{
    struct evaluation e = { 0 };
    struct attempt last = { 0 };
    struct assignment *as = assignment_begin(s, g);
    for (uint32_t n;
         g->unbooked && last.placed == last.tried && (n = attempt_size(s, as, room_for(s, g, e.placed))) > 0;) {
        last = assignment_attempt(s, as, n);
        e.placed += last.placed;
        s->step.placed += last.placed;
    }
    e.interrupted = g->unbooked && (last.placed == last.tried || as->is_interrupted);
    e.has_match = as->match != NULL;
    e.looks = assignment_end(as);
    return e;
}

static void forget_old_reason(struct sched *s, struct group *g)
{
    if (!g->nearest.vetoes.n || s->mono_ms - g->nearest.since_ms < NEAREST_FIT_MS) return;
    g->nearest = (struct nearest_fit){ 0 };
}

static void wait_for_offers(struct sched *s, struct group *g, bool placed)
{
    const struct sched_config *c = &s->config;
    if (!g->has_waited) revive_on_first_wait(s, g);
    g->has_waited = true;
    int64_t last = placed ? c->first_schedule_delay : g->penalty_ms;
    /* New offers wake the group, so retries sooner than the initial penalty would be in vain. */
    if (!placed && last < c->initial_schedule_penalty) last = 0;
    g->penalty_ms = truncated_backoff(s, last, c->initial_schedule_penalty, c->max_schedule_penalty);
    stat_timer_add(s->placement->count.penalty, g->penalty_ms);
    set_state(s, g, GROUP_WAITING);
    int64_t last_resort_ms = g->last_resort.begin_ms ? g->last_resort.begin_ms - s->mono_ms : INT64_MAX;
    pending_try_after(s, g, last_resort_ms < g->penalty_ms ? last_resort_ms : g->penalty_ms);
    revive_on_waiting(s, g);
}

/* For a group that has found no agent. Returns whether it should try again now, with the agents of last resort. */
static bool turns_to_last_resort(struct sched *s, struct group *g)
{
    struct last_resort *r = &g->last_resort;
    if (r->is_on || !g->unbooked) *r = (struct last_resort){ .would_help = r->would_help && g->unbooked };
    if (!r->would_help) return false;

    /* The offers of other agents may be on their way. */
    if (!r->begin_ms) r->begin_ms = s->mono_ms + s->config.max_offer_wait;
    if (s->mono_ms < r->begin_ms) return false;
    r->is_on = true;
    r->would_help = false;
    g->known_upto = g->vetoed_upto = 0;
    return true;
}

/* For a group that has found no agent. A large one has its holds checked in turn. */
static void check_holds(struct sched *s, struct group *g)
{
    if (g->preemption) hold_check(s, g->preemption);
    for (uint32_t i = 0; i < HOLDS_PER_EVALUATION && i < g->n_tasks - g->n_booked && g->holds; i++) {
        if (s->step.sla_looks >= LIMIT_STEP_SLA_LOOKS / 2) return; /* the next check may take the rest */
        struct hold *h = g->holds;
        hold_set_task(h, h->task);
        hold_check(s, h);
    }
}

/* Whether the group is that of a batch job which must wait for an overdue dump. */
static bool awaits_dump(struct sched *s, struct group *g)
{
    enum { POLL_MS = 1000 };
    if (g->config->api->is_service) return false;
    buf_set(&g->data.obstacle, lock_delay_of_run(s, g->config->api->job));
    if (g->data.obstacle.len) pending_try_after(s, g, POLL_MS);
    return g->data.obstacle.len > 0;
}

static void evaluate(struct sched *s, struct group *g)
{
    struct pending *p = &s->placement->pending;
    assert(g->n_tasks > 0);
    bool must_wait = awaits_dump(s, g) || (config_has_storage(g->config) && !storage_ready(s, g));
    if (must_wait || (g->data.size && !data_ready(s, g)) || !secrets_ready(s, g)) {
        if (g->data.obstacle.len) pending_wait_end(s, g);
        set_state(s, g, GROUP_WAITING);
        return;
    }
    g->evaluating = true;
    forget_old_reason(s, g);
    struct evaluation e = attempt_all(s, g);
    g->evaluating = false;
    p->looks_in_step += e.looks;
    if (e.placed)
        go_last(s, g);
    else if (!e.has_match && !g->pinned_host.p && !g->data.is_pinned)
        p->limiter.tokens -= e.looks;
    if (!g->n_tasks)
        group_free(s, g);
    else if (e.interrupted || turns_to_last_resort(s, g))
        set_state(s, g, GROUP_READY); /* at the end of the queue */
    else {
        check_holds(s, g);
        preemption_try(s, g);
        pending_wait_review(s, g);
        wait_for_offers(s, g, e.placed > 0);
        p->looks_in_step += WAITING_LOOKS;
    }
}

/* A turn may take the rest of the step. */
static bool has_time_for_wait(const struct sched *s)
{
    return step_has_capacity(&s->step) && s->step.sla_looks < LIMIT_STEP_SLA_LOOKS / 8;
}

/* Evaluates one entry of the queue per call, so that the engine can end the step in between. */
static void on_round(struct sched *s, struct sched_timer *t)
{
    (void)t;
    struct pending *p = &s->placement->pending;
    if (s->placement->wakeups.has_news) wakeups_flush(s);
    struct turn *next = turns_next(s);
    if (!next) return;

    /* Waits have a budget of their own: fit/wakeups.c. */
    int64_t wait = next->is_wait ? 0 : limiter_wait(s);
    if (wait)
        stat_add(s->placement->count.attempts_blocked, 1);
    else if (p->looks_in_step >= LIMIT_STEP_OFFER_LOOKS || (next->is_wait && !has_time_for_wait(s)))
        wait = 1;
    else if (next->is_wait)
        room_wait_take_turn(s, container_of(next, struct room_wait, turn));
    else
        evaluate(s, container_of(next, struct group, turn));
    if (s->placement->turns.by_share.n) pending_start_round(s, wait);
}
