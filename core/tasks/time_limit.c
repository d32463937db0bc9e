#include "core/tasks/time_limit.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/tasks/tasks.h"
#include "core/thrift/job_options.h"

#define TASKS_EXECUTING (ST(STARTING) | ST(RUNNING))

struct limited_task {
    struct map_link by_id; /* first member */
    struct sched_timer timer;
    const struct task *task; /* a counted reference to any version */
};

struct time_limits {
    struct map tasks;
    struct store_walk walk; /* a new leader's search for running tasks with a limit */
    struct sched_timer walk_timer;
};

static int32_t limit_ms(const struct task *t)
{
    return t->config->api->is_service ? 0 : option_positive(task_option(t->config->api, OPTION_TIME_LIMIT));
}

static void forget_task(struct sched *s, struct limited_task *l)
{
    sched_timer_cancel(s, &l->timer);
    task_unref(l->task);
    map_delete(&s->time_limits->tasks, l);
}

static void on_limit(struct sched *s, struct sched_timer *timer)
{
    struct limited_task *l = container_of(timer, struct limited_task, timer);
    struct str message = arena_strf(&s->step.scratch, MESSAGE_TIME_LIMIT "%.10g s.", limit_ms(l->task) / 1000.0);
    struct task_order order = { .to = API_SCHEDULE_STATUS_RESTARTING,
                                .only_from = -1,
                                .message = message,
                                .cause = "time-limit",
                                .note = API_TASK_EVENT_NOTE_TIME_LIMIT };
    task_change(s, l->task->id, &order);
    forget_task(s, l);
}

/* The time counts from the stored start, so neither a failover nor a partition extends it. */
static int64_t execution_began_ms(const struct task *t, int64_t latest_ms)
{
    for (const struct task_event *e = t->events; e < t->events + t->n_events; e++)
        if (status_in(e->status, TASKS_EXECUTING) && e->timestamp_ms < latest_ms) latest_ms = e->timestamp_ms;
    return latest_ms;
}

bool time_limit_was_kept(const struct task *t, const struct status_update *u, enum api_schedule_status to)
{
    if (t->status != API_SCHEDULE_STATUS_RESTARTING || !task_exceeded_time_limit(t)) return false;

    /* A response to a reconciliation has the time of the response. Completed work gets the benefit of the doubt. */
    if (str_eq(u->reason_name, STR("REASON_RECONCILIATION"))) return to == API_SCHEDULE_STATUS_FINISHED;
    return u->timestamp_ms > 0 && u->timestamp_ms - limit_ms(t) < execution_began_ms(t, task_last_event_ms(t));
}

static void watch_task(struct sched *s, const struct task *t)
{
    int64_t limit = limit_ms(t);
    if (!limit || map_find(&s->time_limits->tasks, t->id)) return;
    int64_t started_ms = execution_began_ms(t, s->wall_ms);

    struct limited_task *l = xcalloc(1, sizeof(*l));
    l->task = task_ref(t);
    map_add(&s->time_limits->tasks, &l->by_id, t->id);
    sched_timer_set(s, &l->timer, TIMER_NEEDS_FRAMEWORK, started_ms + limit - s->wall_ms, on_limit);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    if (!c->deleted && status_in(c->task->status, TASKS_EXECUTING)) {
        watch_task(s, c->task);
    } else if (s->time_limits->tasks.first) {
        struct limited_task *l = (struct limited_task *)map_find(&s->time_limits->tasks, c->task->id);
        if (l) forget_task(s, l);
    }
}

static void search_batch(struct sched *s, struct sched_timer *timer)
{
    struct store_walk *walk = &s->time_limits->walk;
    struct task_list l = store_walk_next(s->store, walk, TASKS_EXECUTING, LIMIT_STEP_TIME_LIMIT_LOOKS,
                                         LIMIT_STEP_TIME_LIMIT_LOOKS, &s->step.scratch);
    for (uint32_t i = 0; i < l.n; i++) watch_task(s, l.v[i]);

    if (store_walk_is_over(walk))
        store_walk_end(s->store, walk);
    else
        sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, 1, search_batch);
}

static void on_leading(struct sched *s)
{
    store_walk_begin(s->store, &s->time_limits->walk);
    search_batch(s, &s->time_limits->walk_timer);
}

static void release(struct sched *s)
{
    struct time_limits *all = s->time_limits;
    while (all->tasks.first) forget_task(s, (struct limited_task *)all->tasks.first);
    store_walk_end(s->store, &all->walk);
}

const struct sched_feature time_limit_feature = {
    .state = FEATURE_STATE(time_limits),
    .release = release,
    .on_leading = on_leading,
    .on_task_changed = on_task_changed,
};
