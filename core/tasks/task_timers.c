/* What happens to a task that stays in a state: transient states time out, kills are repeated, partitions end by
 * policy, and throttled tasks become pending. Each change to such a state starts a timer, which does nothing if the
 * task has changed again by the time it fires. */
#include "core/base/limits.h"
#include "core/base/stats.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/pulling.h"
#include "core/tasks/availability.h"
#include "core/tasks/brake.h"
#include "core/tasks/flapping.h"
#include "core/tasks/kills.h"
#include "core/tasks/tasks.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/task_data.h"

#include <utlist.h>

/* States in which something happens by the passing of time alone. */
#define TASKS_TIMED (TASKS_TRANSIENT | ST(PARTITIONED) | ST(THROTTLED))

/* When to ask again whether a partitioned task may be given up. */
enum { HELD_PARTITION_MS = 10000 };

struct task_timer {
    struct sched_timer timer;
    enum api_schedule_status status; /* of the task when the timer was set */
    int64_t event_ms;    /* timestamp of the event that set it; tells it from an older one of the same status */
    int64_t backoff_ms;  /* kill retries; 0 before this timer's first kill */
    int64_t began_ms;    /* timeouts: when the state began or the first kill was due, on the monotonic clock */
    int64_t policy_secs; /* partitions: partition_secs() when the timer was set */
    struct task_timer *prev, *next;
    struct str id;
    char bytes[];
};

static struct task_timer *timer_of(struct sched_timer *t)
{
    return container_of(t, struct task_timer, timer);
}

static struct task_timer *timer_start(struct sched *s, const struct task *t, enum timer_needs needs, int64_t delay_ms,
                                      sched_timer_fn fire)
{
    struct task_timer *tt = xcalloc(1, sizeof *tt + t->id.n + 1);
    memcpy(tt->bytes, t->id.p, t->id.n);
    tt->id = (struct str){ tt->bytes, t->id.n };
    tt->status = t->status;
    tt->event_ms = task_last_event_ms(t);
    DL_PREPEND(s->task_timers, tt);
    sched_timer_set(s, &tt->timer, needs, delay_ms, fire);
    return tt;
}

static void timer_free(struct sched *s, struct task_timer *tt)
{
    sched_timer_cancel(s, &tt->timer);
    DL_DELETE(s->task_timers, tt);
    free(tt);
}

static void release(struct sched *s)
{
    while (s->task_timers) timer_free(s, s->task_timers);
}

/* The task, or NULL if it has changed since the timer was set. */
static const struct task *unchanged(struct sched *s, const struct task_timer *tt)
{
    const struct task *t = store_task(s->store, tt->id);
    return t && t->status == tt->status && task_last_event_ms(t) == tt->event_ms ? t : NULL;
}

static enum task_result move_on(struct sched *s, const struct task_timer *tt, enum api_schedule_status to,
                                struct str message, const char *cause)
{
    return task_change(
        s, tt->id, &(struct task_order){ .to = to, .only_from = (int)tt->status, .message = message, .cause = cause });
}

/* ---------------- what each timer does ---------------- */

/* A task that is given up is replaced, so one that may still be shutting down must not be: it gets its grace period on
 * top of the timeout, and both count only while kills can reach Mesos. */
static int64_t stop_time_left_ms(struct sched *s, struct task_timer *tt, const struct task *task)
{
    /* The shutdown delay may have grown in place. */
    int64_t delay_ms = kill_delay_left_ms(s, task);
    if (delay_ms) tt->began_ms = s->mono_ms + delay_ms;

    int64_t connected_ms = sched_connected_since(s), from = connected_ms > tt->began_ms ? connected_ms : tt->began_ms;
    return from + kill_grace_ms(s, task) + s->config.transient_task_state_timeout - s->mono_ms;
}

static void on_timeout(struct sched *s, struct sched_timer *t)
{
    struct task_timer *tt = timer_of(t);
    const struct task *task = unchanged(s, tt);
    int64_t left_ms = task && status_in(task->status, TASKS_STOPPING) ? stop_time_left_ms(s, tt, task) : 0;
    if (left_ms > 0) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, left_ms, on_timeout);
        return;
    }

    /* An agent reports nothing during a pull. Ask Mesos, which tells a slow pull from a launch that was lost. */
    if (task && task_may_be_pulling(task) && s->mono_ms - tt->began_ms < LIMIT_PULL_MS) {
        reconcile_tasks(s, (struct task_list){ &task, 1 });
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, s->config.transient_task_state_timeout + RECONCILE_RESPONSE_MS,
                        on_timeout);
        return;
    }

    if (task) kill_pursue_stray(s, task->id, task->slave_id);
    if (task && move_on(s, tt, API_SCHEDULE_STATUS_LOST, STR("Task timed out"), "timeout") == TASK_RESULT_SUCCESS)
        stat_add(s->count.timed_out_tasks, 1);
    timer_free(s, tt);
}

static void on_kill_due(struct sched *s, struct sched_timer *t)
{
    struct task_timer *tt = timer_of(t);
    const struct task *task = unchanged(s, tt);
    if (!task) {
        timer_free(s, tt);
        return;
    }

    /* The shutdown delay runs on the wall clock, which may lag behind the timer. */
    int64_t next_ms = kill_delay_left_ms(s, task);
    if (!next_ms) {
        (tt->backoff_ms ? kill_retry : kill_send)(s, task->id, task->slave_id);
        next_ms = tt->backoff_ms = kill_backoff(s, tt->backoff_ms);
    }
    sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, next_ms, on_kill_due);
}

/* Without a policy the task is LOST at once, unless it has a volume. With -1 it waits for ever: without reschedule, or
 * with a delay that is longer than any timer. */
static int64_t partition_secs(const struct task *t)
{
    const struct api_partition_policy *p = t->config->api->partition_policy;
    if (!p) return task_data_mb(t->config->api) ? UNREACHABLE_WAIT_SECS : 0;
    if (!p->reschedule || p->delay_secs > LIMIT_TIMER_DELAY_MS / 1000) return -1;
    return p->delay_secs > 0 ? p->delay_secs : 0;
}

/* Whether a task that waits by default waits on, because its job has nothing else that clients could reach. */
static bool is_last_hope(struct sched *s, const struct task *t)
{
    if (t->config->api->partition_policy || !task_awaits_agent(s, t)) return false;
    if (task_age_ms(s, t) >= UNREACHABLE_LONGEST_WAIT_SECS * INT64_C(1000)) return false;
    return !job_has_available(s, store_job_of(t), 1, -1);
}

static void on_partition_end(struct sched *s, struct sched_timer *t)
{
    struct task_timer *tt = timer_of(t);
    const struct task *task = unchanged(s, tt);

    /* A policy that has changed in place has its own timer. */
    if (task && partition_secs(task) != tt->policy_secs) task = NULL;

    /* The two clocks tick at different instants, so by the stored timestamps the timer may be 1 ms early. */
    if (task && tt->policy_secs > 0 && s->wall_ms - tt->event_ms == tt->policy_secs * 1000 - 1) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, 1, on_partition_end);
        return;
    }
    if (task && (is_last_hope(s, task) || !brake_allows(s, task->id, task->slave_id))) {
        sched_timer_set(s, t, TIMER_NEEDS_FRAMEWORK, HELD_PARTITION_MS, on_partition_end);
        return;
    }
    if (task) move_on(s, tt, API_SCHEDULE_STATUS_LOST, STR("Task partitioned for too long."), "partition-policy");
    timer_free(s, tt);
}

static void on_throttle_end(struct sched *s, struct sched_timer *t)
{
    struct task_timer *tt = timer_of(t);
    if (unchanged(s, tt)) move_on(s, tt, API_SCHEDULE_STATUS_PENDING, (struct str){ 0 }, "throttle-end");
    timer_free(s, tt);
}

/* ---------------- when they start ---------------- */

/* Without a shutdown delay the first kill has left with the change of state. A task that was already being
 * stopped, for another reason or by the previous leader, has lost its retry timer, and is killed again now. */
static void start_transient(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    bool stopping = status_in(t->status, TASKS_STOPPING);
    int64_t delay_ms = stopping ? kill_delay_left_ms(s, t) : 0;
    int64_t timeout_ms = delay_ms + s->config.transient_task_state_timeout;
    timer_start(s, t, TIMER_NEEDS_FRAMEWORK, timeout_ms, on_timeout)->began_ms = s->mono_ms + delay_ms;
    if (!stopping) return;

    bool is_continued = c->from < 0 || status_in((enum api_schedule_status)c->from, TASKS_STOPPING);
    int64_t backoff_ms = delay_ms || is_continued ? 0 : kill_backoff(s, 0);
    timer_start(s, t, TIMER_NEEDS_FRAMEWORK, delay_ms + backoff_ms, on_kill_due)->backoff_ms = backoff_ms;
}

/* For how long a replayed task has been in its state, by the clock of the leader that wrote the event. That clock may
 * have been ahead of ours. */
static int64_t age_ms(const struct sched *s, const struct task_changed *c)
{
    int64_t age = c->from < 0 || c->is_rewrite ? s->wall_ms - task_last_event_ms(c->task) : 0;
    return age > 0 ? age : 0;
}

static void start_partition(struct sched *s, const struct task_changed *c)
{
    int64_t delay_secs = partition_secs(c->task);
    if (delay_secs < 0) return;
    int64_t delay_ms = delay_secs > 0 ? delay_secs * 1000 - age_ms(s, c) / 1000 * 1000 : 0;
    timer_start(s, c->task, TIMER_NEEDS_FRAMEWORK, delay_ms, on_partition_end)->policy_secs = delay_secs;
}

static void start_throttle(struct sched *s, const struct task_changed *c)
{
    int64_t penalty = throttle_ms(s, c->task);
    stat_timer_add(stats_timer(s->stats, "task_throttle", "ms"), penalty);
    timer_start(s, c->task, TIMER_NEEDS_NOTHING, penalty - age_ms(s, c), on_throttle_end);
}

static void on_task_changed(struct sched *s, const struct task_changed *c)
{
    const struct task *t = c->task;
    /* The same event may have changed the task again. */
    if (c->deleted || !status_in(t->status, TASKS_TIMED) || !task_is_present(t)) return;
    if (c->is_rewrite && t->status != API_SCHEDULE_STATUS_PARTITIONED) return;
    if (status_in(t->status, TASKS_TRANSIENT)) start_transient(s, c);
    if (t->status == API_SCHEDULE_STATUS_PARTITIONED) start_partition(s, c);
    if (t->status == API_SCHEDULE_STATUS_THROTTLED) start_throttle(s, c);
}

const struct sched_feature task_timers_feature = {
    .replayed_states = TASKS_TIMED,
    .hears_rewrites = true,
    .release = release,
    .on_task_changed = on_task_changed,
};
