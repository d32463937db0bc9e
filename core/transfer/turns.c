/* How transfers share the lock (core/operation/lock.h). A dump holds it throughout. A transfer that stops tasks has a
 * place in the queue from its beginning, so that no later release overtakes it, and holds the lock from the stop on. */
#include "core/transfer/transfer_impl.h"

#include "core/operation/migrations.h"
#include "core/record/record.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"
#include "core/volumes/restore.h"

/* Nothing can depend on a job that has never run, such as one into which a copy is restored for a look. */
static bool job_has_run(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if (j && j->n_tasks > j->n_in[API_SCHEDULE_STATUS_PENDING]) return true;
    return record_load(s, key, &s->step.scratch)->n_available_releases > 0;
}

static bool needs_lock(struct sched *s, const struct transfer_order *order)
{
    const struct api_volume_transfer *api = &order->api;
    if (order->is_part_of_upgrade) return false;
    if (api->rehearsal || api->dump) return true;
    if (order->spares_instance) return false;
    if (api->shared) return order->may_stop;
    if (!job_has_run(s, api->job)) return false;

    /* The export of an idle volume neither stops a task nor changes data. */
    return api->kind != API_TRANSFER_KIND_EXPORT || transfer_writer(s, api->job, api->instance);
}

bool transfer_instance_is_down(struct sched *s, const struct api_volume_transfer *api)
{
    if (api->shared) return false;
    const struct job *j = store_job(s->store, api->job);
    return lock_instance_is_down(s, j ? store_job_instance(j, api->instance) : NULL);
}

bool transfer_displaces(struct sched *s, const struct api_volume_transfer *api, const struct listed_transfer *other)
{
    if (((const struct transfer *)other)->is_expendable) return true;

    /* The dump of an instance that is down may hang for as long as the instance does. */
    bool replaces_data = api->kind == API_TRANSFER_KIND_IMPORT || api->kind == API_TRANSFER_KIND_USE;
    bool is_dump = other->api.kind == API_TRANSFER_KIND_EXPORT && other->api.dump;
    return replaces_data && is_dump && transfer_instance_is_down(s, api);
}

/* Whether a new transfer waits for no release. Without a task on the volume, it keeps the instance from starting. */
static bool seizes_lock(struct sched *s, const struct api_volume_transfer *api)
{
    if (api->shared || api->dump || api->rehearsal) return false;
    return !transfer_writer(s, api->job, api->instance) || transfer_instance_is_down(s, api);
}

struct str transfer_lock_forecast(struct sched *s, const struct transfer_order *order)
{
    if (!needs_lock(s, order) || seizes_lock(s, &order->api)) return (struct str){ 0 };
    return lock_forecast(s, LOCK_DATA, order->api.job);
}

/* A rehearsal has none, since it gives way by itself. */
static const char *remedy_of(const struct api_volume_transfer *api, struct arena *a)
{
    if (api->rehearsal) return NULL;
    if (api->shared) return arena_strf(a, "volume abort --shared %s", job_key_text(api->job, a).p).p;
    return arena_strf(a, "volume abort %s/%d", job_key_text(api->job, a).p, api->instance).p;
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
        .remedy = remedy_of(api, &op->arena),
        .is_on_service = !api->shared && record_load(s, api->job, &s->step.scratch)->kind == API_JOB_KIND_SERVICE,
        .since_ms = order->insists_since_ms ? order->insists_since_ms : s->wall_ms,
        .insists = order->insists_since_ms != 0,
    };
    if (seizes_lock(s, api))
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

/* Returns whether the transfer goes on in spite of the obstacle: its instance has gone down since it began to wait. The
 * wait does not count toward the step's limit. */
static bool passes(struct sched *s, struct operation *op, const struct lock_claim *obstacle)
{
    if (op->claim.side == LOCK_DATA && transfer_instance_is_down(s, op->record.transfer)) {
        lock_seize(s, &op->claim);
        return true;
    }

    op->progress_ms = s->mono_ms;
    return operation_wait(op,
                          arena_strf(&s->step.scratch, "it waits for the end of %s", lock_explain(s, obstacle).p).p);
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
    if (obstacle && !passes(s, op, obstacle)) return false;

    if (has_waited) follow_job(s, t);
    return true;
}

bool transfer_may_stop(struct sched *s, struct transfer *t)
{
    struct operation *op = &t->listed.op;
    if (!t->needs_lock || op->claim.state == LOCK_HELD || !lock_obstacle(s, &op->claim)) return true;
    return passes(s, op, lock_queue(s, &op->claim));
}

void transfer_hold_lock(struct sched *s, struct transfer *t)
{
    if (t->needs_lock) lock_seize(s, &t->listed.op.claim);
}

/* ---------------- migrations that a transfer undoes ---------------- */

void transfer_set_copy_time(struct sched *s, struct str id, int64_t copied_ms)
{
    transfer_of(operation_find(s, id))->copied_ms = copied_ms;
}

void transfer_undo_migrations(struct sched *s, struct transfer *t, const struct api_persistent_volume *target)
{
    struct api_volume_transfer *api = &t->listed.api;
    if (api->kind == API_TRANSFER_KIND_MOVE || t->spares_instance || !job_has_run(s, api->job)) return;

    /* `aurora-setup restore` imports the data that was lost, and has compared the times of its copies before. */
    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    bool is_awaited = present && present->lost && store_record(s->store, API_RECORD_KIND_RESTORE, STR(RESTORE_KEY));
    if (is_awaited && !t->copied_ms) return;

    /* A spare has not been written since it became one. The age of an imported file is unknown. */
    int64_t copied_ms = api->kind == API_TRANSFER_KIND_USE ? target->changed_ms : t->copied_ms;
    const struct api_job_key *migration = migrations_undo_since(s, api->job, copied_ms);
    if (!migration) return;

    api->warning = arena_strf(&t->listed.op.arena,
                              "%.*s%sthe data %s from before the last run of %s; the next 'aurora job run' of its "
                              "application repeats that migration",
                              STR_ARG(api->warning), api->warning.n ? "; " : "", copied_ms ? "is" : "may be",
                              job_key_text(migration, &s->step.scratch).p);
}
