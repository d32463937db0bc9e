/* The steps, the end and the record of an operation. */
#include "core/operation/operation.h"

#include "core/base/alloc.h"
#include "core/base/limits.h"
#include "core/base/uuid.h"

#include <assert.h>
#include <utlist.h>

enum {
    TICK_MS = 250,
    TICKS_PER_STEP = 6,
    EXIT_MS = 5000, /* in which the tasks of an operation that has succeeded exit by themselves */
};

struct operation *operation_next(const struct sched *s, const struct operation *op)
{
    if (!op && s->operations->active) return s->operations->active;
    if (!op || (!op->next && operation_is_active(op))) return s->operations->ended;
    return op->next;
}

struct operation *operation_find(const struct sched *s, struct str id)
{
    struct operation *op = operation_next(s, NULL);
    while (op && !str_eq(op->record.id, id)) op = operation_next(s, op);
    return op;
}

bool operations_pull_for(struct sched *s, const struct task *t)
{
    for (const struct operation *op = s->operations->active; op; op = op->next)
        if (op->kind->pulls_for && op->kind->pulls_for(s, op, t)) return true;
    return false;
}

/* ---------------- the record ---------------- */

static void record_operation(struct sched *s, struct api_operation *record)
{
    struct api_remove_tasks carrier = { .has_task_ids = true, .operation = record };
    step_record(&s->step, &(struct api_op){ .remove_tasks = &carrier });
}

void operation_save(struct sched *s, struct operation *op)
{
    THRIFT_SET(&op->record, changed_ms, s->wall_ms);
    record_operation(s, &op->record);
}

static void free_operation(struct sched *s, struct operation **list, struct operation *op)
{
    DL_DELETE(*list, op);
    lock_drop(s, &op->claim);
    sched_timer_cancel(s, &op->timer);
    sched_timer_cancel(s, &op->kill_timer);
    buf_release(&op->message);
    arena_release(&op->arena);
    if (op->kind->release) op->kind->release(op);
    free(op);
}

/* Removes the oldest operation of the kind that has ended, if there is no room for one more. */
static void prune(struct sched *s, const struct operation_kind *kind)
{
    struct operation *oldest = NULL;
    int n_ended = 0;
    for (struct operation *op = s->operations->ended; op; op = op->next)
        if (op->kind == kind && !n_ended++) oldest = op;
    if (!oldest || (n_ended < LIMIT_ENDED_OPERATIONS && !kind->has_own_history)) return;

    operation_forget_tasks(s, oldest);
    record_operation(s, &(struct api_operation){ .id = oldest->record.id });
    free_operation(s, &s->operations->ended, oldest);
}

/* ---------------- the end ---------------- */

static void end(struct sched *s, struct operation *op, enum api_operation_state outcome)
{
    assert(operation_is_active(op));
    op->record.state = outcome;
    op->ended_ms = s->mono_ms;
    sched_timer_cancel(s, &op->timer);
    prune(s, op->kind);
    DL_DELETE(s->operations->active, op);
    DL_APPEND(s->operations->ended, op);

    if (op->kind->report) op->kind->report(s, op);
    operation_save(s, op);
    operation_kill_tasks(s, op, outcome == API_OPERATION_STATE_SUCCEEDED ? EXIT_MS : 0);
    if (op->claim.state != LOCK_HELD || !op->record.n_tasks) lock_drop(s, &op->claim);
    op->kind->on_end(s, op);
    operation_tell_hosts(s, op);
}

bool operation_wait(struct operation *op, const char *why, ...)
{
    va_list ap;
    va_start(ap, why);
    buf_reset(&op->message);
    buf_vaddf(&op->message, why, ap);
    va_end(ap);
    return false;
}

bool operation_fail(struct sched *s, struct operation *op, const char *why, ...)
{
    va_list ap;
    va_start(ap, why);
    buf_reset(&op->message);
    buf_vaddf(&op->message, why, ap);
    va_end(ap);
    end(s, op, API_OPERATION_STATE_FAILED);
    return false;
}

/* ---------------- the steps ---------------- */

static void on_timer(struct sched *s, struct sched_timer *timer)
{
    if (s->operations->n_ticks++ >= TICKS_PER_STEP)
        sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, 1, on_timer);
    else
        operation_advance(s, container_of(timer, struct operation, timer));
}

void operation_wake(struct sched *s, struct operation *op)
{
    assert(operation_is_active(op));
    sched_timer_set(s, &op->timer, TIMER_NEEDS_NOTHING, 0, on_timer);
}

void operation_tick_within(struct operation *op, int64_t ms)
{
    assert(ms > 0);
    if (ms < op->tick_ms) op->tick_ms = ms;
}

/* Returns whether the step is complete. */
static bool run_step(struct sched *s, struct operation *op)
{
    const char *obstacle = op->kind->check ? op->kind->check(s, op) : NULL;
    if (obstacle) return operation_fail(s, op, "%s", obstacle);
    if (op->step->run(s, op)) return true;
    if (!operation_is_active(op) || !op->step->limit_ms) return false;
    if (s->mono_ms - op->progress_ms <= op->step->limit_ms) return false;

    const char *awaited =
        op->message.len ? arena_str(&s->step.scratch, buf_str(&op->message)).p : "it has made no progress";
    return operation_fail(s, op, "after %d seconds, %s", op->step->limit_ms / 1000, awaited);
}

void operation_advance(struct sched *s, struct operation *op)
{
    assert(operation_is_active(op));
    const struct operation_step *first = op->step;
    op->tick_ms = TICK_MS;
    while (run_step(s, op)) {
        op->step++;
        op->progress_ms = s->mono_ms;
        buf_reset(&op->message);
        if (op->step->run) continue;

        /* The last step and the outcome are one transaction. */
        end(s, op, API_OPERATION_STATE_SUCCEEDED);
        return;
    }
    if (!operation_is_active(op)) return;

    if (op->kind->report) op->kind->report(s, op);
    if (op->step != first) operation_save(s, op);
    sched_timer_set(s, &op->timer, TIMER_NEEDS_NOTHING, op->tick_ms, on_timer);
}

/* ---------------- the beginning ---------------- */

void *operation_new(size_t size, const struct operation_kind *kind, const struct api_operation *record)
{
    struct operation *op = xcalloc(1, size);
    op->kind = kind;
    op->record = *(struct api_operation *)thrift_clone(&api_operation_desc, record, &op->arena);
    return op;
}

struct str operation_new_id(struct sched *s)
{
    struct str id;
    do id = uuid_new(&s->rng, &s->step.scratch);
    while (operation_find(s, id));
    return id;
}

void operation_begin(struct sched *s, struct operation *op)
{
    assert(op->step && !operation_find(s, op->record.id));
    THRIFT_SET(&op->record, state, API_OPERATION_STATE_ACTIVE);
    op->record.has_tasks = true;
    op->began_ms = op->progress_ms = s->mono_ms;
    DL_APPEND(s->operations->active, op);

    if (op->kind->report) op->kind->report(s, op);
    operation_save(s, op);
    operation_tell_hosts(s, op);
    operation_wake(s, op);
}

static int by_change(const struct operation *a, const struct operation *b)
{
    return (a->record.changed_ms > b->record.changed_ms) - (a->record.changed_ms < b->record.changed_ms);
}

void operation_inherit(struct sched *s, struct operation *op)
{
    assert(!op->step);
    struct operation **list = operation_is_active(op) ? &s->operations->active : &s->operations->ended;
    DL_INSERT_INORDER(*list, op, by_change);
    if (!operation_is_active(op)) operation_kill_tasks(s, op, 0);
}

bool operation_continue(struct sched *s, struct operation *op, const struct operation_step *step)
{
    assert(!op->step);
    if (step->limit_ms && s->wall_ms - op->record.changed_ms > step->limit_ms) return false;

    op->step = step;
    op->progress_ms = s->mono_ms;
    operation_wake(s, op);
    return true;
}

/* ---------------- the feature ---------------- */

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type != EV_STATUS) return;
    for (uint32_t i = 0; i < s->step.update->statuses_taken; i++) operations_on_status(s, &ev->status.v[i]);
}

static void on_step_end(struct sched *s)
{
    s->operations->n_ticks = 0;
}

static void release(struct sched *s)
{
    s->operations->locks.on_long_wait = NULL;
    while (s->operations->active) free_operation(s, &s->operations->active, s->operations->active);
    while (s->operations->ended) free_operation(s, &s->operations->ended, s->operations->ended);
    locks_release(s);
}

const struct sched_feature operation_feature = {
    .state = FEATURE_STATE(operations), .release = release, .on_event = on_event, .on_step_end = on_step_end
};
