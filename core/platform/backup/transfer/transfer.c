/* A transfer as an operation: its beginning, its end, a new leader, and the events that drive it. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/base/logline.h"
#include "core/placement/placement.h"
#include "core/record/facts.h"
#include "core/replace/replace.h"
#include "core/store/operation_records.h"
#include "core/tasks/downloads.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/usage/rows.h"

const struct api_volume_transfer *transfer_find(const struct sched *s, struct str id)
{
    const struct operation *op = operation_find(s, id);
    return op ? op->record.transfer : NULL;
}

const struct task *transfer_writer(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct api_persistent_volume *v = store_instance_volume(s->store, job, instance);
    return v ? volume_user(s->store, v) : NULL;
}

const struct api_task_config *transfer_next_config(struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct job *j = store_job(s->store, job);
    const struct task *t = j ? store_job_instance(j, instance) : NULL;
    const struct api_job_update_details *update = j ? j->active_update : NULL;

    /* An update that is rolling replaces the task as soon as the transfer has ended. */
    const struct api_task_config *config = NULL;
    if (update && update->update->summary->state->status == API_JOB_UPDATE_STATUS_ROLLING_FORWARD)
        config = update_config_after(update, instance);
    if (update && update->update->summary->state->status == API_JOB_UPDATE_STATUS_ROLLING_BACK)
        config = update_config_before(update, instance);

    if (!config && t) config = t->config->api;
    if (!config) config = job_config(s, job);
    return task_data_mb(config) ? config : NULL;
}

/* ---------------- the operation ---------------- */

static enum api_transfer_phase phase_of(const struct operation *op)
{
    if (op->record.state == API_OPERATION_STATE_SUCCEEDED) return API_TRANSFER_PHASE_SUCCEEDED;
    if (op->record.state == API_OPERATION_STATE_FAILED) return API_TRANSFER_PHASE_FAILED;
    return op->record.transfer->has_phase ? op->step->phase : API_TRANSFER_PHASE_PREPARING;
}

static bool target_is_worthless(struct operation *op, const struct api_persistent_volume *target)
{
    const struct api_volume_transfer *api = op->record.transfer;
    if (!target || !target->incomplete || api->kind == API_TRANSFER_KIND_USE) return false;

    if (api->rehearsal) return true;

    /* Keep what an inherited transfer has left. Its record may come from a backup, and the instance may have run on
     * that volume since. */
    if (!op->step) return false;

    /* A failure of the receiver casts no doubt on the source, and the part may have filled the target's disk. */
    if (transfer_of(op)->receiver_has_failed) return true;

    /* If the source's disk has failed, a part of a move is all that is left. */
    return api->kind == API_TRANSFER_KIND_IMPORT || api->bytes == 0;
}

/* It takes disk and quota until a user deletes it. */
static void mention_partial_copy(struct sched *s, struct operation *op)
{
    const struct api_persistent_volume *target = store_volume(s->store, op->record.transfer->id);
    if (!target || !volume_is_kept(target) || !target->incomplete || target_is_worthless(op, target)) return;
    buf_addf(&op->message, "; an incomplete copy stays on %.*s until 'aurora volume delete --id %.*s %s'",
             STR_ARG(target->host), STR_ARG(target->id), job_key_text(target->job, &s->step.scratch).p);
}

static void report(struct sched *s, struct operation *op)
{
    struct api_volume_transfer *api = op->record.transfer;
    enum api_transfer_phase phase = phase_of(op);
    if (phase == API_TRANSFER_PHASE_FAILED && api->phase != phase) mention_partial_copy(s, op);
    api->message = buf_str_or_unset(&op->message);
    if (api->has_phase && api->phase == phase) return;

    THRIFT_SET(api, phase, phase);
    logline(phase == API_TRANSFER_PHASE_FAILED ? LOG_WARN : LOG_INFO, "volume-transfer",
            "id=%s kind=%s instance=%s/%d user=%s phase=%s bytes=%lld why=%s", api->id.p, transfer_noun(api),
            job_key_text(api->job, &s->step.scratch).p, api->instance, log_value(api->user).text,
            tenum_name(&api_transfer_phase_enum, phase), (long long)api->bytes,
            log_value(str_c(buf_cstr(&op->message))).text);
}

/* The instance may start again: its pending task polls for that. */
static void on_end(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    replacement_withdraw(s, replacement_waiting_for(s, transfer_writer(s, api->job, api->instance), PARTY_TRANSFER));
    if (t->load.loader) (void)download_of_secrets_take(s, t->load.loader->id);
    t->has_given_way |= op->claim.must_end && op->record.state == API_OPERATION_STATE_FAILED;
    if (api->rehearsal) dump_dismiss_loader(s, op);
    dump_release(&t->load);
    config_unref(t->target.config);
    config_unref(t->old_config);
    t->target.config = t->old_config = NULL;

    const struct api_persistent_volume *target = store_volume(s->store, api->id);
    if (target_is_worthless(op, target)) placement_delete_volume(s, target);
    if (api->shared && !api->copy_id.p) directory_on_end(s, op);
    if (api->bytes && (api->kind == API_TRANSFER_KIND_EXPORT || api->kind == API_TRANSFER_KIND_MOVE)) {
        struct str job = api->shared ? (struct str){ 0 } : job_key_text(api->job, &s->step.scratch);
        usage_count(s, job, (struct str){ 0 }, &(struct usage_row){ .dumps = 1 });
    }
    if (t->on_end) t->on_end(s, api);
}

static struct str describe(const struct operation *op, struct arena *a)
{
    const struct api_volume_transfer *api = op->record.transfer;
    if (api->shared)
        return arena_strf(a, "the %s of the shared directory %s", transfer_noun(api), job_key_text(api->job, a).p);
    return arena_strf(a, "the %s of the volume of %s/%d", transfer_noun(api), job_key_text(api->job, a).p,
                      api->instance);
}

static void release_transfer(struct operation *op)
{
    dump_release(&transfer_of(op)->load);
    config_unref(transfer_of(op)->target.config);
    config_unref(transfer_of(op)->old_config);
    directory_end_search(&transfer_of(op)->directory);
}

/* With a copy of the record. */
static struct transfer *new_transfer(const struct api_operation *record)
{
    static const struct operation_kind kind = { .check = transfer_find_obstacle,
                                                .report = report,
                                                .on_end = on_end,
                                                .on_exit = transfer_on_task_exit,
                                                .on_room = copy_on_task_gone,
                                                .describe = describe,
                                                .release = release_transfer };
    struct transfer *t = operation_new(sizeof(*t), &kind, record);
    t->listed.api = *t->listed.op.record.transfer;
    t->listed.op.record.transfer = &t->listed.api;
    return t;
}

const struct api_volume_transfer *transfer_begin(struct sched *s, const struct transfer_order *order)
{
    struct listed_transfer *other = transfer_of_instance(s, order->api.job, order->api.instance);
    if (other && !order->api.rehearsal && !order->is_part_of_upgrade) {
        assert(transfer_displaces(&order->api, other));
        transfer_of(&other->op)->has_given_way = true;
        (void)operation_fail(s, &other->op, "it has given way to another transfer, and will be repeated");
    }

    struct str id = operation_new_id(s);
    while (store_volume(s->store, id)) id = operation_new_id(s);

    struct api_volume_transfer ordered = order->api;
    struct transfer *t = new_transfer(&(struct api_operation){ .id = id, .transfer = &ordered });
    struct operation *op = &t->listed.op;
    struct api_volume_transfer *api = &t->listed.api;
    api->id = op->record.id;
    THRIFT_SET(api, started_ms, s->wall_ms);
    api->has_bytes = api->has_expected_bytes = api->has_has_stopped = true;

    t->target = order->target;
    t->target.volume.id = api->id;
    t->target.volume.job = api->job;
    t->target.host = arena_str(&op->arena, order->target.host);
    if (t->target.config) (void)config_ref(t->target.config);
    t->is_live = order->is_live;
    t->spares_instance = order->spares_instance;
    t->may_stop = order->may_stop;
    t->is_expendable = order->is_expendable;
    t->can_load = order->can_load;
    t->load.options.is_rehearsal = api->rehearsal;
    if (order->new_job) t->new_job = thrift_clone(&api_job_configuration_desc, order->new_job, &op->arena);
    t->deploy = order->deploy;
    t->upgrade = order->upgrade;
    t->is_part_of_upgrade = order->is_part_of_upgrade;
    t->on_end = order->on_end;
    t->yields_room = order->yields_room;
    t->backup = order->backup;
    t->backup.excluded = arena_str(&op->arena, order->backup.excluded);
    transfer_keep_idle(s, t);

    if (api->source_id.p && !api->shared)
        op->needed_host = arena_str(&op->arena, store_volume(s->store, api->source_id)->host);
    op->step = transfer_first_step(t);
    transfer_claim_lock(s, t, order);
    operation_begin(s, op);
    return api;
}

bool transfer_has_given_way(const struct sched *s, struct str id)
{
    struct operation *op = operation_find(s, id);
    return transfer_of_operation(op) && transfer_of(op)->has_given_way;
}

bool transfer_blames_dump(const struct sched *s, struct str id)
{
    struct operation *op = operation_find(s, id);
    return transfer_of_operation(op) && transfer_of(op)->blames_dump;
}

int64_t transfer_listing(const struct sched *s, struct str id)
{
    struct operation *op = operation_find(s, id);
    return transfer_of_operation(op) ? transfer_of(op)->listing : 0;
}

void transfer_abort(struct sched *s, struct str id, const char *why)
{
    struct operation *op = operation_find(s, id);
    if (transfer_of_operation(op) && operation_is_active(op)) (void)operation_fail(s, op, "%s", why);
}

/* ---------------- a new leader ---------------- */

/* A copy ends with its leader, which has relayed the archive. A switch to a spare goes on if it has stopped the
 * instance, and that has not started again, as it would have under a leader that ignores the record. */
static bool continue_transfer(struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    const struct task *writer = transfer_writer(s, api->job, api->instance);
    if (api->kind != API_TRANSFER_KIND_USE || api->shared || !api->has_stopped) return false;
    if (writer && writer->status != API_SCHEDULE_STATUS_RESTARTING) return false;

    return operation_continue(s, &t->listed.op, transfer_first_step(t));
}

static void inherit_transfers(struct sched *s)
{
    for (const struct api_operation *record = NULL; (record = store_next_operation(s->store, record));)
        if (record->transfer) operation_inherit(s, &new_transfer(record)->listed.op);

    for (struct operation *op = s->operations->active, *next; op; op = next) {
        next = op->next;
        if (!op->record.transfer) continue;
        struct transfer *t = transfer_of(op);
        t->listed.blocks_launch = t->listed.api.has_stopped;
        if (!continue_transfer(s, t))
            (void)operation_fail(s, op, "the scheduler has restarted, or another one has taken over");
    }
}

/* ---------------- events ---------------- */

/* In a busy cluster, an offer is gone before the next tick. */
static void on_offers(struct sched *s)
{
    for (struct operation *op = s->operations->active, *next; op; op = next) {
        next = op->next;
        if (op->step->run == transfer_await_target || op->step->run == dump_launch_loader ||
            op->step->run == dump_stop_loader)
            operation_advance(s, op);
        else if (op->record.transfer)
            operation_wake(s, op);
    }
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_LEADING) inherit_transfers(s);
    if (ev->type == EV_TRANSFER) transfer_on_report(s, ev->transfer);
    if (ev->type == EV_OFFERS) on_offers(s);
    for (uint32_t i = 0; ev->type == EV_STATUS && s->operations->active && i < s->step.update->statuses_taken; i++)
        dump_on_status(s, &ev->status.v[i]);
}

const struct sched_feature transfer_feature = { .on_event = on_event };
