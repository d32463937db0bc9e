/* The tasks of operations, and the hosts that they keep busy. */
#include "core/launch/task_members.h"
#include "core/operation/operation.h"
#include "core/store/operation_records.h"
#include "core/tasks/kills.h"
#include "core/tasks/status.h"

#include <assert.h>

enum {
    KILL_RETRY_MS = 5000,
    LOCK_PATIENCE_MS = 10 * 1000, /* for which the tasks of an operation that has ended keep its lock */
};

#define EACH_TASK(op, t)                                                                                               \
    for (struct api_operation_task * (t) = (op)->record.tasks; (t) < (op)->record.tasks + (op)->record.n_tasks; (t)++)

/* ---------------- hosts ---------------- */

static bool uses_host(const struct operation *op, struct str host)
{
    EACH_TASK(op, t)
    {
        if (str_eq(t->host, host)) return true;
    }
    return operation_is_active(op) && op->needed_host.p && str_eq(op->needed_host, host);
}

const struct operation *operation_on_host(const struct sched *s, struct str host)
{
    const struct operation *op = operation_next(s, NULL);
    while (op && !uses_host(op, host)) op = operation_next(s, op);
    return op;
}

void operations_evict(struct sched *s, struct str host, int64_t began_by_ms, const char *why)
{
    for (struct operation *op = s->operations->active, *next; op; op = next) {
        next = op->next;
        if (uses_host(op, host) && op->began_ms <= began_by_ms) (void)operation_fail(s, op, "%s", why);
    }
}

struct usage operations_usage(const struct sched *s, struct str agent_id)
{
    struct usage sum = { 0 };
    for (const struct operation *op = NULL; (op = operation_next(s, op));) {
        EACH_TASK(op, t)
        {
            if (str_eq(t->agent_id, agent_id)) usage_add(&sum, operation_task_usage(t), 1);
        }
    }
    return sum;
}

void operations_set_listener(struct sched *s, void (*on_host)(struct sched *s, struct str host))
{
    s->operations->on_host = on_host;
}

void operation_tell_hosts(struct sched *s, const struct operation *op)
{
    if (op->needed_host.p) s->operations->on_host(s, op->needed_host);
}

/* ---------------- tasks ---------------- */

const struct task *operations_fetching_task(const struct sched *s, struct str task_id)
{
    for (const struct operation *op = s->operations->active; op; op = op->next)
        if (op->fetching_task && str_eq(op->fetching_task->id, task_id)) return op->fetching_task;
    return NULL;
}

void operation_add_task(struct sched *s, struct operation *op, const struct api_operation_task *task)
{
    /* With this prefix, leaders of all releases acknowledge the task's updates and do not kill it as unknown. */
    assert(str_has_prefix(task->id, VOLUME_OPENER_PREFIX));
    assert(operation_is_active(op) && !op->killed_ms);

    struct api_operation *r = &op->record;
    r->tasks = ARENA_EXTEND(&op->arena, r->tasks, r->n_tasks, 1);
    r->tasks[r->n_tasks++] = *(struct api_operation_task *)thrift_clone(&api_operation_task_desc, task, &op->arena);
    operation_save(s, op);

    /* From now on the task keeps the host busy. */
    if (str_eq(op->needed_host, task->host)) op->needed_host = (struct str){ 0 };
}

static void remove_task(struct sched *s, struct operation *op, struct api_operation_task *t)
{
    struct str host = t->host;
    *t = op->record.tasks[--op->record.n_tasks];
    operation_save(s, op);
    if (!operation_is_active(op) && !op->record.n_tasks) lock_drop(s, &op->claim);
    s->operations->on_host(s, host);
    if (op->kind->on_room) op->kind->on_room(s, host);
}

void operation_forget_tasks(struct sched *s, struct operation *op)
{
    while (op->record.n_tasks) remove_task(s, op, op->record.tasks);
}

static void on_kill_due(struct sched *s, struct sched_timer *timer)
{
    struct operation *op = container_of(timer, struct operation, kill_timer);

    if (!operation_is_active(op) && s->mono_ms - op->ended_ms >= LOCK_PATIENCE_MS) lock_drop(s, &op->claim);

    /* Give up on a task that Mesos never reports, as on the task of a job. */
    int64_t from_ms = op->killed_ms > sched_connected_since(s) ? op->killed_ms : sched_connected_since(s);
    if (s->mono_ms - from_ms > s->config.transient_task_state_timeout) operation_forget_tasks(s, op);

    EACH_TASK(op, t) kill_send(s, t->id, t->agent_id);
    if (op->record.n_tasks) sched_timer_set(s, timer, TIMER_NEEDS_FRAMEWORK, KILL_RETRY_MS, on_kill_due);
}

void operation_kill_tasks(struct sched *s, struct operation *op, int64_t delay_ms)
{
    if (op->killed_ms || !op->record.n_tasks) return;
    op->killed_ms = s->mono_ms;
    sched_timer_set(s, &op->kill_timer, TIMER_NEEDS_FRAMEWORK, delay_ms, on_kill_due);
}

void operations_on_status(struct sched *s, const struct status_update *u)
{
    if (!str_has_prefix(u->task_id, VOLUME_OPENER_PREFIX) || !status_update_is_final(u)) return;
    for (struct operation *op = NULL; (op = operation_next(s, op));) {
        EACH_TASK(op, t)
        {
            if (!str_eq(t->id, u->task_id)) continue;
            remove_task(s, op, t);
            if (op->kind->on_exit && operation_is_active(op) && !op->killed_ms) op->kind->on_exit(s, op, u);
            return;
        }
    }
}
