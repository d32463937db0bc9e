/* What operators may do to tasks: forceTaskState, pruneTasks and the two reconciliations. */
#include "core/base/limits.h"
#include "core/jobs/checks.h"
#include "core/jobs/commands.h"
#include "core/sched/long_command.h"
#include "core/tasks/reconcile.h"
#include "core/tasks/tasks.h"

void cmd_force_task_state(struct command *c)
{
    const struct api_force_task_state_args *args = c->args;
    if (!command_not_blank(c, args->task_id)) return;
    if (!args->has_status || !tenum_name(&api_schedule_status_enum, args->status)) {
        command_fail_argument(c, "status: must be the name of a task state", (struct str){ 0 });
        return;
    }
    if (!command_ready(c)) return;
    if (command_is_dry(c, "move the task to %s.", status_name(args->status))) return;
    struct str user = command_user(c);
    task_change(c->s, args->task_id,
                &(struct task_order){ .to = args->status,
                                      .only_from = -1,
                                      .message = arena_strf(c->a, "Transition forced by %.*s", STR_ARG(user)),
                                      .cause = "force-task-state" });
}

/* ---------------- pruneTasks ---------------- */

/* Ended tasks are compared with the query a few at a time: all of them if it names none. */
struct prune {
    struct long_command l;
    struct api_task_query *query; /* in arena; its task ids are those that are being compared */
    struct task_ids {
        const struct str *v;
        uint32_t n, at;
    } named; /* in the caller's query */
    uint32_t statuses;
    struct store_walk walk; /* if no task is named */
    uint32_t limit, pruned;
};

/* Tasks that are visited in one step to find ended ones. */
#define VISITS 20000

static bool prune_is_over(const struct prune *p)
{
    return p->pruned == p->limit || (p->named.n ? p->named.at == p->named.n : store_walk_is_over(&p->walk));
}

/* The ids of at most n tasks that may match. */
static struct task_ids next_ids(struct sched *s, struct prune *p, uint32_t n)
{
    if (p->named.n) {
        uint32_t left = p->named.n - p->named.at;
        struct task_ids ids = { .v = p->named.v + p->named.at, .n = left < n ? left : n };
        p->named.at += ids.n;
        return ids;
    }
    struct task_list l = store_walk_next(s->store, &p->walk, p->statuses, VISITS, n, &s->step.scratch);
    struct str *ids = ARENA_ARRAY(&s->step.scratch, struct str, l.n);
    for (uint32_t i = 0; i < l.n; i++) ids[i] = l.v[i]->id;
    return (struct task_ids){ .v = ids, .n = l.n };
}

static enum slice prune_slice(struct sched *s, struct long_command *l)
{
    struct prune *p = (struct prune *)l;
    if (prune_is_over(p)) return SLICE_LAST;
    uint32_t left = p->limit - p->pruned;
    struct task_ids ids = next_ids(s, p, left < LIMIT_STEP_CHANGED_TASKS ? left : LIMIT_STEP_CHANGED_TASKS);
    if (ids.n) { /* no ids at all would mean every task */
        p->query->task_ids = (struct str *)ids.v;
        p->query->n_task_ids = ids.n;
        struct task_list found = store_query(s->store, p->query, &s->step.scratch);
        for (uint32_t i = 0; i < found.n; i++)
            if (status_in(found.v[i]->status, p->statuses)) p->pruned += task_delete(s, found.v[i]->id, "prune-tasks");
    }
    return prune_is_over(p) ? SLICE_LAST : SLICE_MORE;
}

static void prune_finish(struct command *c, struct long_command *l)
{
    command_workload(c, "thrift_workload", ((const struct prune *)l)->pruned);
}

static void prune_release(struct sched *s, struct long_command *l)
{
    store_walk_end(s->store, &((struct prune *)l)->walk);
}

static const struct long_command_kind prune_kind = { prune_slice, prune_finish, prune_release };

void cmd_prune_tasks(struct command *c)
{
    const struct api_task_query *sent = ((const struct api_prune_tasks_args *)c->args)->query;
    if (!sent) {
        command_fail_blank(c);
        return;
    }
    uint32_t statuses = sent->n_statuses ? query_statuses(sent) : TASKS_TERMINAL;
    if (statuses & TASKS_ACTIVE) {
        command_fail(c, command_argument_error(c), "Tasks in non-terminal state cannot be pruned.");
        return;
    }
    if (!command_ready(c) || !long_command_room(c)) return;
    if (sent->has_limit && sent->limit < 0) {
        command_fail(c, command_argument_error(c), "limit must not be negative");
        return;
    }
    if (command_is_dry(c, "delete the terminal tasks that match.")) return;
    struct prune *p = xcalloc(1, sizeof(*p));
    p->query = thrift_clone(&api_task_query_desc, sent, &p->l.arena);
    thrift_normalize(&api_task_query_desc, p->query, &p->l.arena);
    p->query->offset = p->query->limit = 0;
    p->named = (struct task_ids){ .v = p->query->task_ids, .n = p->query->n_task_ids };
    p->statuses = statuses & TASKS_TERMINAL;
    p->limit = sent->has_limit ? (uint32_t)sent->limit : UINT32_MAX;
    store_walk_begin(c->s->store, &p->walk);
    long_command_start(c, &p->l, &prune_kind);
}

/* ---------------- reconciliation ---------------- */

void cmd_trigger_explicit_task_reconciliation(struct command *c)
{
    const struct api_explicit_reconciliation_settings *settings =
        ((const struct api_trigger_explicit_task_reconciliation_args *)c->args)->settings;
    if (!settings) {
        command_fail_blank(c);
        return;
    }
    if (settings->has_batch_size && settings->batch_size <= 0 && !c->ev->command.lenient_isset) {
        REJECT(c, "Batch size must be greater than zero.");
        return;
    }
    if (!command_ready(c) || command_is_dry(c, "ask Mesos about all tasks.")) return;
    reconcile_explicit(c->s, settings->has_batch_size ? (uint32_t)settings->batch_size
                                                      : (uint32_t)c->s->config.reconciliation_explicit_batch_size);
}

void cmd_trigger_implicit_task_reconciliation(struct command *c)
{
    if (command_ready(c) && !command_is_dry(c, "ask Mesos for all tasks.")) reconcile_implicit(c->s);
}
