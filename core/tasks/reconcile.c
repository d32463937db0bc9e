/* Reconciliation: asking Mesos about the state of our tasks. An explicit run names all tasks, in batches; an implicit
 * one asks for everything that Mesos knows. The answers are ordinary status updates. As in Aurora, intervals are whole
 * minutes.
 *
 * A scheduler or a master that dies may take launches with it that are in the log, but have not reached an agent. So
 * after each registration, the tasks that were ASSIGNED then are asked about until Mesos has responded for all. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/stats.h"
#include "core/tasks/group_status.h"
#include "core/tasks/reconcile.h"

#include <assert.h>

/* Tasks that one step visits to fill a batch. */
#define VISITS 20000

struct reconcile {
    struct sched_timer explicit_run, implicit_run; /* regular ones */
    struct sched_timer explicit_batch;             /* of the explicit run in progress */
    struct sched_timer implicit_now;
    struct store_walk walk; /* of the explicit run */
    uint32_t batch_size;
    int64_t began_ms;   /* of the explicit run, on the monotonic clock */
    int64_t current_ms; /* from when on reconcile_is_current() holds */
    struct {
        struct sched_timer timer;
        struct store_walk walk;
        uint32_t last_change; /* store_task_changes() at the registration; later launches are not in doubt */
        bool found;           /* the current round has asked about a task */
    } launches;
};

enum { MINUTE_MS = 60000, SECOND_MS = 1000 };
/* Before each round of questions about launches: those of the last leader may still be on their way. */
enum { LAUNCH_ROUND_MS = 5 * SECOND_MS };

static int64_t whole(int64_t ms, int64_t unit)
{
    return ms / unit * unit;
}

/* At least one unit: an interval of 0 would run for ever in one step. */
static int64_t interval(int64_t ms, int64_t unit)
{
    return ms < unit ? unit : whole(ms, unit);
}

/* The usual pause between batches, or less if a run would take longer than the time from one run to the next: with the
 * default flags from 720,000 tasks on. */
static int64_t batch_pause(const struct sched *s)
{
    int64_t pause = whole(s->config.reconciliation_explicit_batch_interval, SECOND_MS);
    int64_t batches = (int64_t)store_task_count(s->store) / s->reconcile->batch_size + 1;
    int64_t most = interval(s->config.reconciliation_explicit_interval, MINUTE_MS) / batches;
    return pause < most ? pause : most > 1 ? most : 1;
}

void reconcile_tasks(struct sched *s, struct task_list l)
{
    if (!l.n) return; /* an empty list would ask for all tasks */
    struct arena *a = &s->step.update->arena;
    struct effect *e = step_effect(&s->step, EFFECT_RECONCILE);
    const struct str *sidecars = NULL;
    uint32_t total = l.n;
    for (uint32_t i = 0; i < l.n; i++) total += members_sidecar_ids(s, l.v[i], &sidecars);

    struct task_on_agent *batch = ARENA_ARRAY(a, struct task_on_agent, total);
    for (uint32_t i = 0; i < l.n; i++) {
        struct str agent_id = arena_str(a, l.v[i]->slave_id);
        batch[e->reconcile.n++] = (struct task_on_agent){ arena_str(a, l.v[i]->id), agent_id };
        for (uint32_t j = 0, n = members_sidecar_ids(s, l.v[i], &sidecars); j < n; j++)
            batch[e->reconcile.n++] = (struct task_on_agent){ arena_str(a, sidecars[j]), agent_id };
    }
    e->reconcile.tasks = batch;
}

void reconcile_job(struct sched *s, const struct job *j)
{
    struct task_list all = store_job_current_tasks(s->store, &j->key, &s->step.scratch), batch = { all.v, 0 };
    for (uint32_t i = 0; i < all.n; i++) {
        if (all.v[i]->status == API_SCHEDULE_STATUS_RUNNING) batch.v[batch.n++] = all.v[i];
        if (batch.n < s->config.reconciliation_explicit_batch_size) continue;
        reconcile_tasks(s, batch);
        batch.n = 0;
    }
    reconcile_tasks(s, batch);
    s->step.sla_looks += all.n;
}

void reconcile_host(struct sched *s, struct str host)
{
    struct task_list all = store_host_current_tasks(s->store, host, LIMIT_HOST_VICTIMS, &s->step.scratch);
    struct task_list reported = { all.v, 0 };
    for (uint32_t i = 0; i < all.n; i++)
        if (all.v[i]->status != API_SCHEDULE_STATUS_ASSIGNED) reported.v[reported.n++] = all.v[i];
    reconcile_tasks(s, reported);
}

static void send_batch(struct sched *s, struct sched_timer *t)
{
    struct reconcile *r = s->reconcile;
    struct task_list l =
        store_walk_next(s->store, &r->walk, TASKS_SLAVE_ASSIGNED, VISITS, r->batch_size, &s->step.scratch);
    reconcile_tasks(s, l);
    if (store_walk_is_over(&r->walk)) {
        if (r->current_ms == INT64_MAX && r->began_ms >= s->connected_ms)
            r->current_ms = s->mono_ms + RECONCILE_RESPONSE_MS;
        return;
    }
    /* After a stretch without such tasks the next step goes on: a timer of 0 ms would run again in this one. */
    int64_t pause = l.n ? batch_pause(s) : 1;
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, pause, send_batch);
}

static void begin_explicit(struct sched *s, struct sched_timer *t)
{
    stat_add(s->count.explicit_runs, 1);
    s->reconcile->began_ms = s->mono_ms;
    store_walk_begin(s->store, &s->reconcile->walk);
    logline(LOG_INFO, "reconcile", "kind=explicit tasks=%llu", (unsigned long long)store_task_count(s->store));
    send_batch(s, t);
}

static void begin_launch_round(struct sched *s, struct sched_timer *t);

/* Asks about the next batch of launches that are in doubt. A new master does not respond for an agent that has not
 * returned yet, so rounds follow until one finds no such task; the timeout of ASSIGNED bounds them. */
static void ask_about_launches(struct sched *s, struct sched_timer *t)
{
    struct reconcile *r = s->reconcile;
    uint32_t batch_size = (uint32_t)s->config.reconciliation_explicit_batch_size;
    struct task_list assigned =
        store_walk_next(s->store, &r->launches.walk, ST(ASSIGNED), VISITS, batch_size, &s->step.scratch);

    /* A later launch may still wait for its offer to fill up, and Mesos would report that task as gone. */
    struct task_list in_doubt = { assigned.v, 0 };
    for (uint32_t i = 0; i < assigned.n; i++)
        if ((int32_t)(assigned.v[i]->change - r->launches.last_change) <= 0) in_doubt.v[in_doubt.n++] = assigned.v[i];
    reconcile_tasks(s, in_doubt);
    r->launches.found |= in_doubt.n > 0;

    if (!store_walk_is_over(&r->launches.walk))
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, in_doubt.n == batch_size ? SECOND_MS : 1, ask_about_launches);
    else if (r->launches.found)
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, LAUNCH_ROUND_MS, begin_launch_round);
}

static void begin_launch_round(struct sched *s, struct sched_timer *t)
{
    s->reconcile->launches.found = false;
    store_walk_begin(s->store, &s->reconcile->launches.walk);
    ask_about_launches(s, t);
}

void reconcile_explicit(struct sched *s, uint32_t batch_size)
{
    s->reconcile->batch_size = batch_size;
    sched_timer_set(s, &s->reconcile->explicit_batch, TIMER_NEEDS_FRAMEWORK, 0, begin_explicit);
}

static void begin_implicit(struct sched *s, struct sched_timer *t)
{
    (void)t;
    stat_add(s->count.implicit_runs, 1);
    logline(LOG_INFO, "reconcile", "kind=implicit");
    step_effect(&s->step, EFFECT_RECONCILE);
}

void reconcile_implicit(struct sched *s)
{
    sched_timer_set(s, &s->reconcile->implicit_now, TIMER_NEEDS_FRAMEWORK, 0, begin_implicit);
}

bool reconcile_is_current(const struct sched *s)
{
    return s->mono_ms >= s->reconcile->current_ms;
}

static void on_explicit(struct sched *s, struct sched_timer *t)
{
    if (sched_timer_is_set(&s->reconcile->explicit_batch)) { /* the last run is still in progress */
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, MINUTE_MS, on_explicit);
        return;
    }
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, interval(s->config.reconciliation_explicit_interval, MINUTE_MS),
                    on_explicit);
    reconcile_explicit(s, (uint32_t)s->config.reconciliation_explicit_batch_size);
}

static void on_implicit(struct sched *s, struct sched_timer *t)
{
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, interval(s->config.reconciliation_implicit_interval, MINUTE_MS),
                    on_implicit);
    reconcile_implicit(s);
}

static void init(struct sched *s)
{
    assert(s->config.reconciliation_explicit_batch_size > 0);
    assert(s->config.reconciliation_explicit_batch_size <= UINT32_MAX);
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    const struct sched_config *c = &s->config;
    if (ev->type != EV_REGISTERED) return;

    /* Mesos has killed all tasks with the old framework, and does not say so unless it is asked. */
    if (s->framework_is_new) reconcile_explicit(s, (uint32_t)c->reconciliation_explicit_batch_size);

    s->reconcile->current_ms = store_busy_agents(s->store) ? INT64_MAX : s->mono_ms;
    int64_t first = whole(c->reconciliation_initial_delay, MINUTE_MS);
    int64_t spread = whole(c->reconciliation_schedule_spread, MINUTE_MS);
    /* Each later registration starts the delay again: a new master may not know our tasks, and does not say so. Before
     * its agents have returned, it does not answer. */
    sched_timer_set(s, &s->reconcile->explicit_run, TIMER_NEEDS_FRAMEWORK, first, on_explicit);
    s->reconcile->launches.last_change = store_task_changes(s->store);
    if (store_status_count(s->store, API_SCHEDULE_STATUS_ASSIGNED))
        sched_timer_set(s, &s->reconcile->launches.timer, TIMER_NEEDS_FRAMEWORK, LAUNCH_ROUND_MS, begin_launch_round);
    if (sched_timer_is_set(&s->reconcile->implicit_run)) return;
    sched_timer_set(s, &s->reconcile->implicit_run, TIMER_NEEDS_FRAMEWORK, first + spread, on_implicit);
}

static void release(struct sched *s)
{
    struct reconcile *r = s->reconcile;
    store_walk_end(s->store, &r->walk);
    store_walk_end(s->store, &r->launches.walk);
}

const struct sched_feature reconcile_feature = {
    .state = FEATURE_STATE(reconcile),
    .init = init,
    .release = release,
    .on_event = on_event,
};
