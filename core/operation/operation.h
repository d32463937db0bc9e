/* Work with steps, such as the transfer of a volume.
 *
 * A feature supplies a table of steps, and its own part of the stored record. This package runs the steps in order,
 * enforces their time limits, stores the record, and keeps track of the operation's own tasks. Those are Mesos tasks
 * that belong to no job, so Aurora's responses do not show them. They stay on record until they have terminated.
 *
 * A new leader finds the records, and their feature continues or fails each one. Releases up to 0.6.0 ignore the
 * records, and a backup may be restored, so a record that says ACTIVE can be out of date. */
#ifndef AURORA_CORE_OPERATION_OPERATION_H
#define AURORA_CORE_OPERATION_OPERATION_H

#include "core/base/buf.h"
#include "core/operation/lock.h"
#include "core/sched/sched_impl.h"

struct operation;

struct operation_step {
    /* Returns whether the step is complete, and is called again until it is. It may fail the operation. NULL ends the
     * table. */
    bool (*run)(struct sched *s, struct operation *op);
    int32_t phase;    /* for users, in the feature's terms */
    int32_t limit_ms; /* without progress; 0: none */
};

struct operation_kind {
    /* Why the operation must fail now, whatever its step; NULL: it may go on. Optional. */
    const char *(*check)(struct sched *s, struct operation *op);
    /* Brings the feature's part of the record up to date with the step and the message. May be NULL. */
    void (*report)(struct sched *s, struct operation *op);
    /* The state has just become SUCCEEDED or FAILED. */
    void (*on_end)(struct sched *s, struct operation *op);
    /* A task has terminated, or is unreachable, although the operation is active and has not killed it.
     * Optional. */
    void (*on_exit)(struct sched *s, struct operation *op, const struct status_update *u);
    /* One of its tasks has left the host, for whatever reason. Optional. */
    void (*on_room)(struct sched *s, struct str host);
    /* Whether the launch of this task of a job must pull its image. Optional. */
    bool (*pulls_for)(struct sched *s, const struct operation *op, const struct task *t);
    /* Completes "Waiting for ...". */
    struct str (*describe)(const struct operation *op, struct arena *a);
    /* Frees what the struct points to whose first member it is. May be NULL. */
    void (*release)(struct operation *op);
    bool has_own_history; /* so only the last one that has ended is kept */
};

struct operation {
    struct api_operation record;
    const struct operation_kind *kind;
    const struct operation_step *step;   /* NULL: it was inherited, and has not been continued */
    struct str needed_host;              /* where it has yet to launch a task; may be unset */
    const struct api_job_key *migration; /* of a release: its batch job in progress, or NULL. See migrations.h. */
    const struct task *fetching_task;    /* one that is not stored, for as long as it may fetch files; or NULL */
    struct lock_claim claim;             /* it is dropped at the end; one that is held, when the tasks have gone too */
    struct buf message;                  /* what it waits for, or why it has failed */
    struct arena arena;
    /* On the monotonic clock. */
    int64_t began_ms;
    int64_t progress_ms; /* from when the step's limit counts; a step may move it */
    int64_t ended_ms;    /* 0: it is active, or has ended under an earlier leader */
    int64_t killed_ms;   /* when its tasks were given up; 0: it still needs them */
    int64_t tick_ms;     /* from this run of its steps to the next */
    struct sched_timer timer, kill_timer;
    struct operation *prev, *next;
};

/* In both lists the oldest comes first. Features limit the active ones; LIMIT_ENDED_OPERATIONS limits the others
 * of each kind. */
struct operations {
    struct operation *active, *ended;
    struct locks locks;
    uint32_t n_ticks; /* in this step */
    void (*on_host)(struct sched *s, struct str host);
};

extern const struct sched_feature operation_feature;

static inline bool operation_is_active(const struct operation *op)
{
    return op->record.state == API_OPERATION_STATE_ACTIVE;
}

/* ---- operation.c ---- */

/* Takes over an operation with a kind, a first step, and a record that has an id and the feature's part. */
void operation_begin(struct sched *s, struct operation *op);
/* The same for an operation with a kind and a copy of a stored record. If it is active, the caller must continue it or
 * fail it in this step. */
void operation_inherit(struct sched *s, struct operation *op);
/* Goes on at this step. Returns false, and does nothing, if the record is older than the step's limit. */
bool operation_continue(struct sched *s, struct operation *op, const struct operation_step *step);
/* Runs its steps now, or soon. Otherwise that happens a few times a second. */
void operation_advance(struct sched *s, struct operation *op);
void operation_wake(struct sched *s, struct operation *op);
/* For a step that knows when it can go on. */
void operation_tick_within(struct operation *op, int64_t ms);
/* Allocates a zeroed struct of this size whose first member is an operation, with a copy of the record. */
void *operation_new(size_t size, const struct operation_kind *kind, const struct api_operation *record);
/* An id that no operation has, in the step's scratch memory. */
struct str operation_new_id(struct sched *s);
/* Both return false, for a step to return. */
bool operation_wait(struct operation *op, const char *why, ...) __attribute__((format(printf, 2, 3)));
bool operation_fail(struct sched *s, struct operation *op, const char *why, ...) __attribute__((format(printf, 3, 4)));
/* Stores the record. That happens by itself with each new step and state. */
void operation_save(struct sched *s, struct operation *op);
/* Walks through the active operations, and then through the others. NULL is the start and the end. */
struct operation *operation_next(const struct sched *s, const struct operation *op);
/* Also one that has ended; NULL: none. */
struct operation *operation_find(const struct sched *s, struct str id);

/* Whether any operation_kind.pulls_for says so. */
bool operations_pull_for(struct sched *s, const struct task *t);

/* ---- own_tasks.c ---- */

/* The operation.fetching_task with this id; NULL: none. */
const struct task *operations_fetching_task(const struct sched *s, struct str task_id);
/* The task is launched in this step. */
void operation_add_task(struct sched *s, struct operation *op, const struct api_operation_task *task);
/* Kills its tasks after the delay, and again until they have terminated. */
void operation_kill_tasks(struct sched *s, struct operation *op, int64_t delay_ms);

/* An operation that has a task on the host, or needs it; NULL: none. */
const struct operation *operation_on_host(const struct sched *s, struct str host);
/* Fails those among them that began no later than this time on the monotonic clock. */
void operations_evict(struct sched *s, struct str host, int64_t began_by_ms, const char *why);
/* What the tasks of all operations take of the agent. */
struct usage operations_usage(const struct sched *s, struct str agent_id);
/* The function is called when the result of operation_on_host() may have changed. */
void operations_set_listener(struct sched *s, void (*on_host)(struct sched *s, struct str host));

/* ---- for this package ---- */

void operation_tell_hosts(struct sched *s, const struct operation *op);
void operation_forget_tasks(struct sched *s, struct operation *op);
void operations_on_status(struct sched *s, const struct status_update *u);

#endif
