/* How transfers share the lock (core/operation/lock.h). A transfer has a place in the queue from its beginning, and
 * holds the lock from when it could begin to copy. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/record/record.h"
#include "core/record/undone_runs.h"
#include "core/sched/plan.h"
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

static enum lock_rank rank_of(const struct transfer_order *order)
{
    const struct api_volume_transfer *api = &order->api;
    if (api->rehearsal) return LOCK_BACKGROUND;
    if (transfer_is_recovery(api)) return LOCK_RECOVERY;

    /* A backup that has stopped its instance would gain nothing by giving way. */
    return order->gives_way && api->dump ? LOCK_BACKGROUND : LOCK_PLANNED;
}

static enum lock_scope scope_of(const struct api_volume_transfer *api)
{
    return api->rehearsal || (api->dump && api->kind == API_TRANSFER_KIND_EXPORT) ? LOCK_DUMP : LOCK_DATA;
}

bool transfer_displaces(const struct api_volume_transfer *api, const struct listed_transfer *other)
{
    if (((const struct transfer *)other)->is_expendable) return true;
    return transfer_is_recovery(api) && !transfer_is_recovery(&other->api);
}

/* It points into the order. */
static struct lock_claim claim_of(const struct transfer_order *order)
{
    const struct api_volume_transfer *api = &order->api;
    return (struct lock_claim){ .rank = rank_of(order), .scope = scope_of(api), .key = api->job, .is_transfer = true };
}

struct str transfer_lock_forecast(struct sched *s, const struct transfer_order *order)
{
    return needs_lock(s, order) ? lock_forecast(s, claim_of(order)) : (struct str){ 0 };
}

bool transfer_has_consent(struct command *c, const struct transfer_order *order)
{
    if (!transfer_is_recovery(&order->api)) return true;

    struct call_plan plan = plan_begin(c, c->a);
    struct lock_claim claim = claim_of(order);
    if (needs_lock(c->s, order)) lock_plan_harms(c->s, &plan, &claim);
    return plan_settle(c, &plan);
}

/* A rehearsal has none, since it gives way by itself. */
static const char *remedy_of(const struct api_volume_transfer *api, struct arena *a)
{
    if (api->rehearsal) return NULL;
    if (api->shared) return arena_textf(a, "volume abort --shared %s", job_key_text(api->job, a).p);
    return arena_textf(a, "volume abort %s/%d", job_key_text(api->job, a).p, api->instance);
}

void transfer_claim_lock(struct sched *s, struct transfer *t, const struct transfer_order *order)
{
    t->needs_lock = needs_lock(s, order);
    t->follows_job = order->follows_job;
    if (!t->needs_lock) return;

    const struct api_volume_transfer *api = &t->listed.api;
    struct operation *op = &t->listed.op;
    op->claim = claim_of(order);
    op->claim.key = api->job;
    op->claim.noun = api->dump ? "the dump" : arena_textf(&op->arena, "the %s", transfer_noun(api));
    op->claim.remedy = remedy_of(api, &op->arena);
    op->claim.since_ms = order->queued_ms ? order->queued_ms : s->wall_ms;
    (void)lock_queue(s, &op->claim);
}

struct str transfer_rehearsal_obstacle(struct sched *s, const struct api_job_key *job)
{
    const struct lock_claim *other = lock_claims(s, job);
    while (other && other->rank == LOCK_BACKGROUND) other = other->next;
    return other ? lock_describe(s, other) : (struct str){ 0 };
}

/* The release for which the transfer has waited may have changed the job. */
static void follow_job(struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    const struct api_task_config *task =
        t->follows_job && t->target.config ? transfer_next_config(s, api->job, api->instance) : NULL;
    struct config *config = task ? store_intern_config(s->store, task) : NULL;
    if (!config) return;

    config_unref(t->target.config);
    t->target.config = config;
    if (t->target.volume.size_mb < task_data_mb(task)) t->target.volume.size_mb = task_data_mb(task);
    t->can_load = t->can_load && transfer_can_dump(task, &s->step.scratch);
}

void transfer_keep_idle(const struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    bool must_stay_idle = api->shared ? !t->may_stop : !transfer_writer(s, api->job, api->instance);
    t->listed.blocks_launch |= !t->spares_instance && must_stay_idle;
}

static bool resume_after_wait(struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    if (!t->spares_instance && !t->may_stop && transfer_needs_consent(s, api))
        return operation_fail(s, &t->listed.op, "the instance has started meanwhile; give --stop to restart it");

    transfer_keep_idle(s, t);
    if (!api->target_id.p) follow_job(s, t);
    return true;
}

bool transfer_await_lock(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    if (!t->needs_lock || op->claim.state == LOCK_HELD) return true;

    bool has_waited = op->claim.waiting_ms != 0;
    const struct lock_claim *obstacle = lock_take(s, &op->claim);
    if (!obstacle) return !has_waited || resume_after_wait(s, t);

    /* The work that goes first may need the instance. */
    t->listed.blocks_launch = false;

    /* The wait does not count toward the step's limit. */
    op->progress_ms = s->mono_ms;
    return operation_wait(op, "it waits for the end of %s", lock_explain(s, obstacle).p);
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
    const struct api_job_key *migration = runs_undo_since(s, api->job, copied_ms);
    if (!migration) return;

    api->warning = arena_strf(&t->listed.op.arena,
                              "%.*s%sthe data %s from before the last run of %s; the next 'aurora job run' of its "
                              "application repeats that migration",
                              STR_ARG(api->warning), api->warning.n ? "; " : "", copied_ms ? "is" : "may be",
                              job_key_text(migration, &s->step.scratch).p);
}
