#include "core/sched/sched.h"

#include "core/sched/group_support.h"
#include "core/sched/long_command.h"
#include "core/sched/parked_calls.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/sched/sched_impl.h"
#include "core/base/stats.h"
#include "core/store/config_references.h"

#include <assert.h>

/* ---------------- life ---------------- */

static void **state_of(struct sched *s, const struct sched_feature *feature)
{
    return (void **)((char *)s + feature->state.pointer_at);
}

static void list_features(struct sched *s)
{
    uint32_t n = 0, n_added = 0;
    for (const struct sched_feature *const *own = sched_features; *own; own++) {
        assert(n + 1 + sched_extension.n_features - n_added <= MAX_FEATURES);
        s->features[n++] = *own;
        while (n_added < sched_extension.n_features && sched_extension.features[n_added].after == *own)
            s->features[n++] = sched_extension.features[n_added++].feature;
    }
    assert(n_added == sched_extension.n_features);
}

struct sched *sched_new(const struct sched_config *c, struct stats *stats)
{
    assert(stats);
    struct sched *s = xcalloc(1, sizeof *s);
    s->config = *c;
    s->stats = stats;
    s->store = store_new();
    s->rng.state = c->seed;
    sched_counters_init(s);
    list_features(s);
    size_t n_listeners = 0, n_hooked = 0;
    for (const struct sched_feature *const *m = s->features; *m; m++) {
        if ((*m)->on_task_changed) s->changes.listeners[n_listeners++] = *m;
        assert(n_listeners < sizeof(s->changes.listeners) / sizeof(const struct sched_feature *));
        if (feature_has_hooks(*m)) s->hooked[n_hooked++] = *m;
        if ((*m)->state.size) *state_of(s, *m) = xcalloc(1, (*m)->state.size);
        if ((*m)->init) (*m)->init(s);
    }
    return s;
}

void sched_set_tiers(struct sched *s, const struct sched_config *from)
{
    assert(!s->step.update && from->n_tiers);
    s->config.tiers = from->tiers;
    s->config.n_tiers = from->n_tiers;
    s->config.default_tier = from->default_tier;
}

static void cancel_timers(struct sched *s)
{
    for (int needs = 0; needs < TIMER_NEEDS; needs++) {
        struct timers *ts = &s->timers[needs];
        while (ts->n) timers_cancel(ts, timers_first(ts));
        timers_release(ts);
    }
}

void sched_free(struct sched *s)
{
    if (!s) return;
    assert(!s->step.update);
    long_commands_release(s);
    parked_calls_release(s);
    cancel_timers(s);
    for (const struct sched_feature *const *m = s->features; *m; m++) {
        if ((*m)->release) (*m)->release(s);
        cancel_timers(s); /* those that it has set, also of other features */
    }
    for (const struct sched_feature *const *m = s->features; *m; m++)
        if ((*m)->state.size) free(*state_of(s, *m));

    free(s->changes.v);
    arena_release(&s->step.scratch); /* features may have used it before the first step */
    store_free(s->store);
    free(s);
}

int sched_apply(struct sched *s, const struct api_op *op)
{
    assert(!s->leading); /* a leader changes its state only by sched_step() */
    int err = op_resolve_references(s->store, op);
    return err ? err : store_apply(s->store, op);
}

struct store *sched_replace_store(struct sched *s, struct store *state)
{
    assert(!s->leading);
    struct store *old = s->store;
    store_inherit(state, old);
    s->store = state;
    return old;
}

/* ---------------- events ---------------- */

/* The time is copied next to the pointer, so that sorting does not follow the pointer at every comparison. */
struct aged {
    int64_t last_event_ms;
    const struct task *task;
};

static int by_last_event(const void *a, const void *b)
{
    const struct aged *x = a, *y = b;
    int64_t xt = x->last_event_ms, yt = y->last_event_ms;
    return xt != yt ? (xt > yt) - (xt < yt) : str_cmp(x->task->id, y->task->id);
}

int64_t task_age_ms(const struct sched *s, const struct task *t)
{
    int64_t age = s->wall_ms - task_last_event_ms(t);
    return age >= 0 ? age : s->mono_ms - s->leading_ms;
}

static uint32_t replayed_states(const struct sched *s)
{
    uint32_t states = 0;
    for (const struct sched_feature *const *m = s->features; *m; m++) states |= (*m)->replayed_states;
    return states;
}

/* Announces the stored tasks; see sched_feature.replayed_states. */
static void on_leading(struct sched *s)
{
    assert(!s->leading);
    s->leading = true;
    s->leading_ms = s->mono_ms;
    struct task_list l = store_status_tasks(s->store, replayed_states(s), &s->step.scratch);
    struct aged *v = ARENA_ARRAY(&s->step.scratch, struct aged, l.n);
    for (uint32_t i = 0; i < l.n; i++) v[i] = (struct aged){ task_last_event_ms(l.v[i]), l.v[i] };
    if (l.n) qsort(v, l.n, sizeof(*v), by_last_event);
    for (uint32_t i = 0; i < l.n; i++) task_changed(s, v[i].task, -1, false);
    logline(LOG_INFO, "leading", "tasks=%llu announced=%u", (unsigned long long)store_task_count(s->store), l.n);
}

static void save_framework_id(struct sched *s, struct str id)
{
    struct api_save_framework_id op = { .id = id };
    step_record(&s->step, &(struct api_op){ .save_framework_id = &op });
}

static void on_registered(struct sched *s, const struct sched_event *ev)
{
    struct str id = ev->registered.framework_id, known = store_framework_id(s->store);
    s->framework_is_new = known.p && !str_eq(known, id);
    if (ev->registered.first)
        save_framework_id(s, id);
    else
        stat_add(s->count.reregisters, 1);
    stat_set(s->count.registered, 1);
    logline(LOG_INFO, "registered", "framework=%.*s first=%s", STR_ARG(id), ev->registered.first ? "true" : "false");
    s->registered = s->connected = true;
    s->connected_ms = s->mono_ms;
}

static void on_disconnected(struct sched *s)
{
    s->connected = false;
    stat_add(s->count.disconnects, 1);
    stat_set(s->count.registered, 0);
    struct str id = store_framework_id(s->store);
    logline(LOG_WARN, "disconnected", "framework=%.*s", STR_ARG(id));
}

static void on_timer(struct sched *s)
{
    store_collect_garbage(s->store);
    if (parked_calls_are_due(s)) {
        parked_calls_run_one(s);
        return;
    }

    struct long_command *l = long_command_next(s);
    /* Commands and timers take turns, so that neither starves the other. */
    s->command_had_turn = l && !(s->command_had_turn && sched_timers_next(s) <= s->mono_ms);
    if (s->command_had_turn) {
        long_command_go_on(s, l);
        return;
    }
    for (int i = 0; i < LIMIT_STEP_TIMERS && s->step.placed < LIMIT_STEP_PLACED_TASKS && !step_full(&s->step); i++) {
        if (!sched_timers_run_one(s)) return;
        changes_announce(s);
    }
}

static void on_executor_lost(struct sched *s, const struct sched_event *ev)
{
    if (!ev->executor_lost.status) return;
    stat_add(s->count.executors_lost, 1);
    logline(LOG_WARN, "executor-lost", "agent=%s executor=%s status=%d", log_value(ev->executor_lost.agent_id).text,
            log_value(ev->executor_lost.executor_id).text, ev->executor_lost.status);
}

static void save_notified(struct sched *s, struct api_notified_problems *notified)
{
    struct api_remove_tasks carrier = { .has_task_ids = true, .notified = notified };
    step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
}

static void handle(struct sched *s, const struct sched_event *ev)
{
    switch (ev->type) {
    case EV_TIMER:
        on_timer(s);
        return;
    case EV_LEADING:
        on_leading(s);
        return;
    case EV_REGISTERED:
        on_registered(s, ev);
        return;
    case EV_DISCONNECTED:
        on_disconnected(s);
        return;
    case EV_AGENT_LOST:
        stat_add(s->count.slaves_lost, 1);
        logline(LOG_WARN, "agent-lost", "agent=%.*s", STR_ARG(ev->agent_lost.agent_id));
        return;
    case EV_EXECUTOR_LOST:
        on_executor_lost(s, ev);
        return;
    case EV_NOTIFIED:
        save_notified(s, ev->notified);
        return;
    case EV_RECORD:
        step_save_record(&s->step, ev->record);
        return;
    case EV_COMMAND:
        command_run(s, ev, s->mono_ms);
        return;
    default: /* features handle the others */
        return;
    }
}

void sched_step(struct sched *s, const struct sched_event *ev, struct sched_update *update)
{
    assert(s->leading || ev->type == EV_LEADING || ev->type == EV_COMMAND || ev->type == EV_TIMER);
    assert(ev->mono_ms >= s->mono_ms);
    s->mono_ms = ev->mono_ms;
    s->wall_ms = ev->wall_ms;
    store_free_idle_plans(s->store);
    step_begin(&s->step, s->store, update);
    s->step.refers_to_configs = s->config.dlog_config_references && !sched_group_is_mixed(s);
    handle(s, ev);
    for (const struct sched_feature *const *m = s->features; *m && ev->type != EV_TIMER; m++)
        if ((*m)->on_event)
            (*m)->on_event(s, ev);
        else if ((*m)->on_leading && ev->type == EV_LEADING)
            (*m)->on_leading(s);
    changes_announce(s);
    for (const struct sched_feature *const *m = s->features; *m; m++)
        if ((*m)->on_step_end) (*m)->on_step_end(s);
    step_end(&s->step);
}

int64_t sched_timeout(const struct sched *s)
{
    bool has_work = long_command_next(s) || store_has_garbage(s->store) || parked_calls_are_due(s);
    return has_work ? s->mono_ms : sched_timers_next(s);
}

/* ---------------- read access ---------------- */

const struct store *sched_store(const struct sched *s)
{
    return s->store;
}

struct str sched_framework_id(const struct sched *s)
{
    return store_framework_id(s->store);
}
