/* How transfers share the lock (core/operation/lock.h). A dump holds it throughout. A transfer that stops tasks has a
 * place in the queue from its beginning, so that no later release overtakes it, and holds the lock from the stop on. */
#include "core/transfer/transfer_impl.h"

#include "core/tasks/unreachable.h"

static bool needs_lock(struct sched *s, const struct transfer_order *order)
{
    const struct api_volume_transfer *api = &order->api;
    if (api->rehearsal || api->dump) return true;
    if (order->spares_instance) return false;
    if (api->shared) return order->may_stop;

    /* The export of an idle volume neither stops a task nor changes data. */
    return api->kind != API_TRANSFER_KIND_EXPORT || transfer_writer(s, api->job, api->instance);
}

/* A transfer whose instance is down already does not wait: it may be what a release needs. */
static bool instance_is_down(struct sched *s, const struct api_volume_transfer *api)
{
    const struct task *writer = api->shared ? NULL : transfer_writer(s, api->job, api->instance);
    return !api->shared && (!writer || task_awaits_agent(s, writer));
}

struct str transfer_lock_forecast(struct sched *s, const struct transfer_order *order)
{
    if (!needs_lock(s, order) || instance_is_down(s, &order->api)) return (struct str){ 0 };
    return lock_forecast(s, LOCK_DATA, order->api.job);
}

void transfer_claim_lock(struct sched *s, struct transfer *t, const struct transfer_order *order)
{
    t->needs_lock = needs_lock(s, order);
    t->follows_job = order->follows_job;
    if (!t->needs_lock) return;

    const struct api_volume_transfer *api = &t->listed.api;
    struct operation *op = &t->listed.op;
    bool gives_way = api->dump || api->rehearsal;
    op->claim = (struct lock_claim){
        .side = gives_way ? LOCK_DUMP : LOCK_DATA,
        .key = api->job,
        .noun = api->dump ? "the dump" : arena_strf(&op->arena, "the %s", transfer_noun(api)).p,
        .since_ms = order->insists_since_ms ? order->insists_since_ms : s->wall_ms,
        .insists = order->insists_since_ms != 0,
    };
    if (!gives_way && instance_is_down(s, api))
        lock_seize(s, &op->claim);
    else
        (void)lock_queue(s, &op->claim);
}

struct str transfer_rehearsal_obstacle(struct sched *s, const struct api_job_key *job)
{
    struct lock_claim claim = { .side = LOCK_DUMP, .key = job, .awaits_deployments = true };
    const struct lock_claim *other = lock_obstacle(s, &claim);

    /* Unlike a dump, it takes room that a restore, a move or a drain may need. */
    if (!other) other = lock_claims(s, LOCK_DATA, job);
    return other ? lock_describe(s, other) : (struct str){ 0 };
}

/* Returns false, for a step to return. The wait does not count toward the step's limit. */
static bool wait_for(struct sched *s, struct operation *op, const struct lock_claim *obstacle)
{
    op->progress_ms = s->mono_ms;
    return operation_wait(op,
                          arena_strf(&s->step.scratch, "it waits for the end of %s", lock_describe(s, obstacle).p).p);
}

/* The release for which the transfer has waited may have changed the job. */
static void follow_job(struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    const struct api_task_config *task =
        t->follows_job && t->wish.config ? transfer_next_config(s, api->job, api->instance) : NULL;
    struct config *config = task ? store_intern_config(s->store, task) : NULL;
    if (!config) return;

    config_unref(t->wish.config);
    t->wish.config = config;
    if (t->wish.volume.size_mb < task_data_mb(task)) t->wish.volume.size_mb = task_data_mb(task);
    t->can_load = t->can_load && transfer_can_dump(task, &s->step.scratch);
}

bool transfer_await_lock(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    if (!t->needs_lock || op->claim.state == LOCK_HELD) return true;

    bool has_waited = op->claim.waiting_ms != 0;
    const struct lock_claim *obstacle =
        op->claim.side == LOCK_DUMP ? lock_take(s, &op->claim) : lock_queue(s, &op->claim);
    if (obstacle) return wait_for(s, op, obstacle);

    if (has_waited) follow_job(s, t);
    return true;
}

bool transfer_may_stop(struct sched *s, struct transfer *t)
{
    struct operation *op = &t->listed.op;
    if (!t->needs_lock || op->claim.state == LOCK_HELD || !lock_obstacle(s, &op->claim)) return true;
    return wait_for(s, op, lock_queue(s, &op->claim));
}

void transfer_hold_lock(struct sched *s, struct transfer *t)
{
    if (t->needs_lock) lock_seize(s, &t->listed.op.claim);
}
