/* The steps of a transfer. */
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "core/replace/replace.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/fit.h"
#include "core/placement/placement.h"
#include "core/quota/quota.h"
#include "core/record/facts.h"
#include "core/store/operation_records.h"
#include "core/tasks/downloads.h"
#include "core/tasks/kills.h"
#include "core/tasks/status.h"
#include "core/tasks/update_configs.h"
#include "core/thrift/job_key.h"
#include "core/platform/backup/transfer/transfer_impl.h"
#include "core/usage/rows.h"
#include "core/volumes/layout.h"
#include "core/volumes/volume_use.h"

#include <assert.h>

enum {
    RETURN_MS = 20 * 1000, /* enough for an agent's process to restart */
    REOFFER_MS = 2 * 1000, /* until Mesos offers the room of a task that has terminated */
    LET_GO_MS = 10 * 1000,
    OFFER_MS = 30 * 1000,
    START_MS = 2 * 60 * 1000,
    STALL_MS = 10 * 60 * 1000,
    VERIFY_MS = 24 * 3600 * 1000,
};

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

/* ---------------- obstacles ---------------- */

const char *transfer_creation_obstacle(const struct sched *s, const struct api_persistent_volume *v)
{
    if (!s->config.has_mesos_role) return "the scheduler runs without -mesos_role";
    if (store_volume_count(s->store) >= LIMIT_VOLUMES) return "the cluster has too many volumes";
    enum quota_class class = volume_quota_class(v);
    if (class != QUOTA_PROD_SHARED && !volume_needs_quota(s, class)) return NULL;

    int64_t needed_mb = quota_used(s, v->job->role, QUOTA_PROD_SHARED).disk_mb + v->size_mb;

    /* The new volume takes the place of a lost one. */
    const struct api_persistent_volume *present = store_instance_volume(s->store, v->job, v->instance);
    if (present && present->lost && v->size_mb <= present->size_mb) return NULL;
    if (present && present->lost) needed_mb -= present->size_mb;

    if (needed_mb <= quota_amount(store_quota(s->store, v->job->role)).disk_mb) return NULL;
    return "the role's disk quota has no room for a further volume; raise it, or delete a spare";
}

const char *transfer_size_obstacle(struct sched *s, const struct api_volume_transfer *api, int64_t size_mb)
{
    if (api->kind != API_TRANSFER_KIND_MOVE) return NULL;
    const struct api_persistent_volume *source = store_volume(s->store, api->source_id);
    int64_t used_mb = source ? volume_used_bytes(s, source) / (1 << 20) : 0;
    if (used_mb <= size_mb) return NULL;
    return arena_textf(&s->step.scratch,
                       "its files took %lld MB when they were last measured, and the new volume has %lld MB; raise "
                       "\"data.size\", or delete files",
                       (long long)used_mb, (long long)size_mb);
}

/* The volume that the instance gets, if that takes it to another host; else NULL. On the same host, or without a
 * present volume, the instance gains nothing if the switch is called off. */
static const struct api_persistent_volume *remote_target(const struct sched *s, const struct api_volume_transfer *api)
{
    const struct api_persistent_volume *target = api->target_id.p ? store_volume(s->store, api->target_id) : NULL;
    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    if (api->rehearsal || !target || !present || present->lost || str_eq(present->host, target->host)) return NULL;

    /* An instance that is not running may be switched to any spare. */
    bool stops = api->has_stopped || transfer_writer(s, api->job, api->instance);
    return api->kind != API_TRANSFER_KIND_USE || stops ? target : NULL;
}

static const char *side_name(const struct api_volume_transfer *api, enum transfer_side side)
{
    if (transfer_side_is_client(api, side)) return api->offsite ? "restic" : "the client";
    if (api->copy_id.p) return "restic";
    if (api->shared) return "the task on the agent of the shared storage";
    return side == SIDE_SENDER ? "the task on the volume's agent" : "the task on the new volume's agent";
}

/* The receiver of a volume stays after its work, because it holds the instance's room. */
static bool side_is_needed(const struct transfer *t, enum transfer_side side)
{
    if (t->load.options.is_restarted) return false;
    if (side == SIDE_RECEIVER && !t->listed.api.shared) return !t->listed.op.killed_ms;
    return t->sides[side].state != SIDE_DONE;
}

static const char *find_obstacle_to_dump(const struct sched *s, const struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    if (api->kind == API_TRANSFER_KIND_IMPORT && t->content == CONTENT_DUMP && !t->can_load)
        return "the copy is a dump, which only a deployed job with \"data.backup.dump\" can load";
    if (!api->dump) return NULL;
    if (t->is_part_of_upgrade && !upgrade_awaiting_dump(s, api->job, api->instance)) return "its restore has ended";

    /* The files of a running database must never count as its dump. */
    if (t->content == CONTENT_FILES) return "the aurora-volume of the volume's agent has sent files instead of a dump";
    if (api->target_id.p && !store_volume(s->store, api->target_id)) return "the new volume is gone";
    return NULL;
}

static const char *find_obstacle_to_rehearsal(struct sched *s, struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    if (t->content == CONTENT_FILES) return "the copy has files, and only a dump can be rehearsed";
    if (!t->new_job && !transfer_next_config(s, api->job, api->instance)) return "the job is gone";

    struct str other = transfer_rehearsal_obstacle(s, api->job);
    if (!other.p) other = rehearsal_room_wanted_by(s, t);
    if (!other.p && !t->listed.op.claim.must_end) return NULL;
    t->has_given_way = true;
    return arena_textf(&s->step.scratch, "it has given way to %s", other.p ? other.p : "a deployment");
}

/* A transfer that cannot succeed fails as early as possible: before the stop, or else before the rest of the copy. */
static const char *find_obstacle(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    struct arena *a = &s->step.scratch;
    if (op->claim.must_end && op->claim.rank != LOCK_BACKGROUND) return "a revert or a restore has ended it";
    if (op->claim.must_end && !api->rehearsal) return "it has given way to other work, and will be repeated";

    for (enum transfer_side side = 0; side < TRANSFER_SIDES; side++)
        if (t->sides[side].state != SIDE_ABSENT && side_is_needed(t, side) &&
            s->mono_ms - t->sides[side].heard_ms > SILENCE_MS)
            return arena_textf(a, "%s has been silent for %d seconds", side_name(api, side), SILENCE_MS / 1000);

    const char *of_rehearsal = api->rehearsal ? find_obstacle_to_rehearsal(s, t) : NULL;
    if (of_rehearsal) return of_rehearsal;

    if (t->old_config && !store_volume(s->store, t->old_volume_id)) return "the volume is gone";

    const char *of_dump = find_obstacle_to_dump(s, t);
    if (of_dump || api->shared) return of_dump;

    /* An unreachable volume cannot be read, and its task may be serving. */
    const struct task *writer = transfer_writer(s, api->job, api->instance);
    if (api->source_id.p && !t->spares_instance && writer && writer->status == API_SCHEDULE_STATUS_PARTITIONED)
        return "the volume's agent is unreachable";

    /* After the stop, the copy itself tells whether the files fit. */
    const char *excess = api->has_stopped ? NULL : transfer_size_obstacle(s, api, t->target.volume.size_mb);
    if (excess) return excess;

    const struct api_persistent_volume *target = remote_target(s, api);
    if (!target) return NULL;

    /* The target keeps room only for the config with which the copy began. */
    const struct api_task_config *next = transfer_next_config(s, api->job, api->instance);
    if (next && t->target.config && config_is_larger(&(struct config){ .usage = config_usage(next) }, t->target.config))
        return "an update has made the instance larger than its room on the new volume's agent";

    const char *misfit = copy_host_obstacle(s, target, next);
    return misfit ? arena_textf(a, "the instance could not start on %.*s (%s)", STR_ARG(target->host), misfit) : NULL;
}

/* ---------------- the steps ---------------- */

static struct transfer_task task_for(const struct transfer *t, enum transfer_side side,
                                     const struct api_persistent_volume *v)
{
    return (struct transfer_task){ .transfer_id = t->listed.api.id,
                                   .volume_id = v->id,
                                   .side = side,
                                   .copy_bytes = transfer_copy_bytes(&t->listed.api),
                                   .is_live = t->is_live,
                                   .verifies = t->listed.api.kind == API_TRANSFER_KIND_MOVE,
                                   .for_docker = v->for_docker };
}

/* Brings the job's images to the chosen agent before a running instance stops, or a dump's loader needs them. */
static bool await_images(struct sched *s, struct operation *op, const struct offer *o)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    const struct task *task = store_instance(s->store, api->job, api->instance);
    bool has_loader = api->dump || t->upgrade;
    if (!has_loader && (!task || !task->slave_id.p)) return true;

    struct str why;
    const struct config *next = has_loader ? t->target.config : task->config;
    enum gate_verdict v = gate_check_images(s, task, next, o->agent_id, op->began_ms, &why);
    if (v == GATE_ALLOWS) return true;
    if (v != GATE_WAITS_FOR_IMAGE) return operation_fail(s, op, "%s", why.p);

    /* Stay with this agent. The pull has a time limit of its own. */
    if (!t->target.host.p) t->target.host = arena_str(&op->arena, o->hostname);
    op->progress_ms = s->mono_ms;
    return operation_wait(op, "the job's image is being pulled");
}

/* A copy that is larger than the volume gets one that it fills to three quarters, which is below the problem's mark. */
static void size_volume_for_copy(struct transfer *t)
{
    int64_t copy_mb = transfer_copy_bytes(&t->listed.api) >> 20;
    if (copy_mb > INT32_MAX / 2) copy_mb = INT32_MAX / 2;
    if (copy_mb > t->target.volume.size_mb) t->target.volume.size_mb = copy_mb + copy_mb / 3 + 1;
}

/* An agent that has room for the new volume, and the job's images. NULL: the transfer waits, or has failed. */
static const struct offer *await_agent(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const char *obstacle = transfer_creation_obstacle(s, &t->target.volume);
    if (obstacle) {
        (void)operation_fail(s, op, "%s", obstacle);
        return NULL;
    }

    /* An offer that was declined a moment ago is no reason to change the agent. */
    t->target.awaits_own_offer = s->mono_ms - op->progress_ms < OFFER_MS / 3;
    struct buf why = { 0 };
    const struct offer *o = copy_find_agent(s, &t->target, &why);
    if (!o)
        (void)operation_wait(op, "no agent has room for the instance and a new volume of %lld MB (%s)",
                             (long long)t->target.volume.size_mb, buf_cstr(&why));
    buf_release(&why);
    return o && await_images(s, op, o) ? o : NULL;
}

/* An upgrade stops the instance long before it creates the volume. */
static bool foresee_volume(struct sched *s, struct operation *op)
{
    return await_agent(s, op) != NULL;
}

/* With its receiver, unless it is for a dump. */
static bool create_volume(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    struct api_volume_transfer *api = &t->listed.api;
    size_volume_for_copy(t);
    t->target.is_for_dump = api->dump;
    const struct offer *o = await_agent(s, op);
    if (!o) return false;

    api->target_id = api->id;
    api->target_host = arena_str(&op->arena, o->hostname);
    t->load.created_ms = s->mono_ms;
    download_store_key(s);

    /* The loader of a dump starts only after the instance has stopped, and a drain must not end in between. */
    if (api->dump) op->needed_host = api->target_host;
    if (api->dump)
        copy_create_volume(s, &t->target, o);
    else
        copy_launch_receiver(s, op, &t->target, o, task_for(t, SIDE_RECEIVER, &t->target.volume));
    return true;
}

static bool launch_sender(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_persistent_volume *v = store_volume(s->store, t->listed.api.source_id);
    if (!v) return operation_fail(s, op, "the volume is gone");

    /* The wait for -volume_reuse_delay does not count toward the limit. */
    if (volume_busy_ms(s, v)) op->progress_ms = s->mono_ms;

    download_store_key(s);
    const char *obstacle = copy_launch_beside(s, op, v, task_for(t, SIDE_SENDER, v));
    return !obstacle || operation_wait(op, "%s", obstacle);
}

static bool await_side(struct operation *op, enum transfer_side side)
{
    if (transfer_of(op)->sides[side].state != SIDE_ABSENT) return true;
    return operation_wait(op, "%s has not connected yet", side_name(op->record.transfer, side));
}

static bool await_sender(struct sched *s, struct operation *op)
{
    (void)s;
    return await_side(op, SIDE_SENDER);
}

static bool await_receiver(struct sched *s, struct operation *op)
{
    (void)s;
    return await_side(op, SIDE_RECEIVER);
}

/* A client tells the size of its archive when it connects, but restic only with its first bytes. */
static bool await_size(struct sched *s, struct operation *op)
{
    (void)s;
    const struct transfer *t = transfer_of(op);
    if (!t->listed.api.offsite || t->content != CONTENT_UNKNOWN || t->sides[SIDE_SENDER].state == SIDE_DONE)
        return true;
    return operation_wait(op, "nothing has been sent yet");
}

/* The engine may try between two ticks. It must not stop the instance for a transfer that fails at the next one. */
static void review_stop(struct sched *s, struct replacement *r)
{
    struct operation *op = r->request.arg;
    r->request.turn = find_obstacle(s, op) || !transfer_await_lock(s, op) ? REPLACE_DELAYED : REPLACE_NOW;
}

static void note_stop(struct sched *s, struct replacement *r)
{
    struct operation *op = r->request.arg;
    transfer_of(op)->listed.blocks_launch = true;
    op->record.transfer->has_stopped = true;
    op->progress_ms = s->mono_ms + kill_grace_ms(s, r->request.task);
    operation_save(s, op);
}

/* The task is restarted, and its successor waits. So the instance returns after a failover too. */
static bool stop_instance(struct sched *s, struct operation *op)
{
    static const struct replacement_hooks hooks = { .review = review_stop, .on_stop = note_stop };
    struct transfer *t = transfer_of(op);
    struct api_volume_transfer *api = &t->listed.api;
    if (t->spares_instance) return true;
    const struct task *writer = transfer_writer(s, api->job, api->instance);

    /* Other work has gone ahead while this stop was waiting for the job's limits. */
    if (!transfer_await_lock(s, op)) {
        replacement_withdraw(s, replacement_waiting_for(s, writer, PARTY_TRANSFER));
        return false;
    }

    t->listed.blocks_launch = true;
    if (!writer) return true;
    if (status_in(writer->status, TASKS_STOPPING)) return operation_wait(op, "the instance is stopping");

    struct arena *a = &s->step.scratch;
    struct replacement *r = replacement_waiting_for(s, writer, PARTY_TRANSFER);
    if (!r) {
        struct replacement_request w = { .cause = api->kind == API_TRANSFER_KIND_MOVE ? GATE_MOVE : GATE_TRANSFER,
                                         .task = writer,
                                         .message = arena_strf(a, "Stopped for the %s of its volume by %.*s",
                                                               transfer_noun(api), STR_ARG(api->user)),
                                         .batch = 1,
                                         .hooks = &hooks,
                                         .arg = op };
        r = replacement_start(s, &w);
    }
    if (!replacement_waits(r)) {
        note_stop(s, r);
        return operation_wait(op, "the instance is stopping");
    }

    /* A stop that the job's limits or its coordinator hold up lets the releases go first. */
    if (s->mono_ms - op->progress_ms > LET_GO_MS) lock_drop(s, &op->claim);
    return operation_wait(op, "%s",
                          gate_why(r) ? arena_textf(a, "the instance %s", gate_why(r)) : "it waits for its turn");
}

/* Where there is room for both, the instance runs until the dump has been loaded, so a failure costs no outage. */
static bool make_room_for_loader(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    bool is_stopping = t->listed.blocks_launch;

    /* A rehearsal that is giving way must not cost the instance an outage. */
    if (!is_stopping && !api->rehearsal && rehearsal_takes_room(s, store_volume(s->store, api->id)->agent_id))
        t->load.vacated_ms = s->mono_ms;
    if (t->load.vacated_ms && s->mono_ms - t->load.vacated_ms < REOFFER_MS)
        return operation_wait(op, "a rehearsal is giving way");

    t->load.is_beside = !is_stopping && dump_fits_beside(s, op);
    if (t->load.is_beside) return true;
    if (api->rehearsal) return operation_fail(s, op, "the agent has no room for a second instance of the job");
    return stop_instance(s, op);
}

static bool stop_after_load(struct sched *s, struct operation *op)
{
    return !transfer_of(op)->load.is_beside || stop_instance(s, op);
}

static bool await_delivery(struct sched *s, struct operation *op)
{
    (void)s;
    return transfer_of(op)->is_delivered;
}

static bool verify(struct sched *s, struct operation *op)
{
    const struct side *sides = transfer_of(op)->sides, *sender = &sides[SIDE_SENDER], *receiver = &sides[SIDE_RECEIVER];
    if (sender->state != SIDE_DONE || receiver->state != SIDE_DONE) return false;
    if (sender->stream_sum != receiver->stream_sum)
        return operation_fail(s, op, "the archive was corrupted on its way");
    if (sender->files_sum != receiver->files_sum)
        return operation_fail(s, op, "the copied files differ from their source");

    /* The volume of a dump is complete only when its loader has stopped. */
    const struct api_persistent_volume *target = store_volume(s->store, op->record.id);
    if (!target || op->record.transfer->dump) return true;

    struct arena *a = &s->step.scratch;
    struct layout copied = layout_parse(transfer_of(op)->copied_layout, a);
    if (copied.n && op->record.transfer->kind == API_TRANSFER_KIND_IMPORT)
        volume_set_layout(s, target, layout_keeping(copied, layout_of_volume(target), a), (struct layout){ 0 });
    volume_complete_copy(s, store_volume(s->store, op->record.id));
    return true;
}

/* Tasks outlive the process of their agent, so only an offer proves that the instance could start there. */
static bool await_target(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    const struct api_persistent_volume *target = store_volume(s->store, api->target_id);
    if (!target || copy_agent_is_offered(s, target) || volume_was_offered(s, target)) return true;

    /* The receiver may fill the agent, so it is killed to bring an offer about. The switch follows in the step of that
     * offer, before another task can take the room. */
    operation_kill_tasks(s, op, 0);

    /* Giving up early helps only if the instance can return to another agent. After a restart of the master, that one
     * may be missing too. */
    const struct api_persistent_volume *present = store_instance_volume(s->store, api->job, api->instance);
    bool could_return = remote_target(s, api) && s->connected && roster_has_heard(s, present->host);
    if (!t->missed_ms || !could_return) t->missed_ms = s->mono_ms;

    struct str why = arena_strf(&s->step.scratch, "the agent on %.*s is not connected to Mesos", STR_ARG(target->host));
    if (s->mono_ms - t->missed_ms > RETURN_MS) return operation_fail(s, op, "%s", why.p);
    return operation_wait(op, "%s", why.p);
}

static bool switch_volume(struct sched *s, struct operation *op)
{
    const struct api_volume_transfer *api = op->record.transfer;
    if (api->rehearsal) return true;

    const struct api_persistent_volume *target = store_volume(s->store, api->target_id);
    if (!target) return operation_fail(s, op, "the volume is gone");
    assert(transfer_of(op)->spares_instance || !transfer_writer(s, api->job, api->instance));
    transfer_undo_migrations(s, transfer_of(op), target);
    volume_put_first(s, target);
    placement_follow_volume(s, api->job, api->instance);
    return true;
}

static bool deploy_new_job(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const char *rejection = t->new_job && !t->listed.api.rehearsal ? t->deploy(s, &t->listed.api, t->new_job) : NULL;
    return !rejection || operation_fail(s, op, "%s", rejection);
}

static bool choose_steps(struct sched *s, struct operation *op);
static bool restart_loader(struct sched *s, struct operation *op);
static bool continue_as_import(struct sched *s, struct operation *op);

/* The instance is stopped as late as possible. */
/* clang-format off */
#define STEP(run, phase, limit_ms) { run, API_TRANSFER_PHASE_##phase, limit_ms }
static const struct operation_step steps[][12] = {
    [API_TRANSFER_KIND_EXPORT] = {
        STEP(await_receiver, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(stop_instance, STOPPING, STALL_MS),
        STEP(launch_sender, COPYING, OFFER_MS),
        STEP(await_sender, COPYING, START_MS),
        STEP(await_delivery, COPYING, STALL_MS),
        STEP(verify, VERIFYING, STALL_MS),
    },
    [API_TRANSFER_KIND_IMPORT] = {
        STEP(await_sender, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(await_size, PREPARING, STALL_MS),
        STEP(choose_steps, PREPARING, STALL_MS),
        STEP(create_volume, PREPARING, OFFER_MS),
        STEP(await_receiver, PREPARING, START_MS),
        STEP(await_delivery, COPYING, STALL_MS),
        STEP(verify, VERIFYING, VERIFY_MS),
        STEP(stop_instance, STOPPING, STALL_MS),
        STEP(await_target, STOPPING, STALL_MS),
        STEP(switch_volume, STOPPING, 0),
    },
    [API_TRANSFER_KIND_MOVE] = {
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(create_volume, PREPARING, OFFER_MS),
        STEP(await_receiver, PREPARING, START_MS),
        STEP(stop_instance, STOPPING, STALL_MS),
        STEP(launch_sender, COPYING, OFFER_MS),
        STEP(await_sender, COPYING, START_MS),
        STEP(await_delivery, COPYING, STALL_MS),
        STEP(verify, VERIFYING, VERIFY_MS),
        STEP(await_target, VERIFYING, STALL_MS),
        STEP(switch_volume, VERIFYING, 0),
    },
    [API_TRANSFER_KIND_USE] = {
        STEP(stop_instance, STOPPING, STALL_MS),
        STEP(switch_volume, STOPPING, 0),
    },
};

static const struct operation_step directory_steps[][13] = {
    [API_TRANSFER_KIND_EXPORT] = {
        STEP(directory_check_users, PREPARING, STALL_MS),
        STEP(await_receiver, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(directory_prepare, PREPARING, START_MS),
        STEP(directory_stop_users, STOPPING, STALL_MS),
        STEP(directory_launch_side, COPYING, OFFER_MS),
        STEP(await_sender, COPYING, START_MS),
        STEP(await_delivery, COPYING, STALL_MS),
        STEP(verify, VERIFYING, STALL_MS),
    },
    [API_TRANSFER_KIND_IMPORT] = {
        STEP(directory_check_users, PREPARING, STALL_MS),
        STEP(await_sender, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(await_size, PREPARING, STALL_MS),
        STEP(directory_prepare, PREPARING, START_MS),
        STEP(directory_launch_side, PREPARING, OFFER_MS),
        STEP(await_receiver, PREPARING, START_MS),
        STEP(await_delivery, COPYING, STALL_MS),
        STEP(verify, VERIFYING, VERIFY_MS),
        STEP(directory_dismiss_receiver, VERIFYING, START_MS),
        STEP(directory_stop_users, STOPPING, STALL_MS),
        STEP(directory_switch, STOPPING, OFFER_MS),
    },
    [API_TRANSFER_KIND_USE] = {
        STEP(directory_check_users, PREPARING, STALL_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(directory_prepare, PREPARING, START_MS),
        STEP(directory_stop_users, STOPPING, STALL_MS),
        STEP(directory_switch, STOPPING, OFFER_MS),
    },
};

/* The export of an off-site copy. */
static const struct operation_step download_steps[5] = {
    STEP(await_receiver, PREPARING, SILENCE_MS),
    STEP(await_sender, PREPARING, SILENCE_MS),
    STEP(await_delivery, COPYING, STALL_MS),
    STEP(verify, VERIFYING, STALL_MS),
};

/* A database may work for hours without reading or writing its dump. A backup has a time limit of its own. */
static const struct operation_step dump_steps[][17] = {
    [API_TRANSFER_KIND_EXPORT] = {
        STEP(await_receiver, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(dump_launch_sender, COPYING, OFFER_MS),
        STEP(await_sender, COPYING, START_MS),
        STEP(await_delivery, COPYING, VERIFY_MS),
        STEP(verify, VERIFYING, STALL_MS),
    },
    [API_TRANSFER_KIND_IMPORT] = {
        STEP(choose_steps, PREPARING, STALL_MS),
        STEP(dump_read_secrets, PREPARING, START_MS),
        STEP(create_volume, PREPARING, OFFER_MS),
        STEP(dump_check_space, PREPARING, START_MS),
        STEP(make_room_for_loader, STOPPING, STALL_MS),
        STEP(dump_launch_loader, COPYING, START_MS),
        STEP(dump_await_loader, COPYING, STALL_MS),
        STEP(dump_launch_receiver, COPYING, OFFER_MS),
        STEP(await_receiver, COPYING, START_MS),
        STEP(await_delivery, COPYING, VERIFY_MS),
        STEP(verify, COPYING, VERIFY_MS),
        STEP(dump_stop_loader, VERIFYING, STALL_MS),
        STEP(restart_loader, VERIFYING, STALL_MS),
        STEP(stop_after_load, STOPPING, STALL_MS),
        STEP(deploy_new_job, VERIFYING, 0),
        STEP(switch_volume, VERIFYING, 0),
    },
};

/* The rest of the import of a dump into a container. */
static const struct operation_step check_steps[12] = {
    STEP(restart_loader, VERIFYING, STALL_MS),
    STEP(dump_read_secrets, VERIFYING, START_MS),
    STEP(dump_launch_loader, VERIFYING, START_MS),
    STEP(dump_await_loader, VERIFYING, STALL_MS),
    STEP(dump_launch_checker, VERIFYING, OFFER_MS),
    STEP(dump_await_checker, VERIFYING, START_MS),
    STEP(dump_await_check, VERIFYING, VERIFY_MS),
    STEP(dump_stop_loader, VERIFYING, STALL_MS),
    STEP(stop_after_load, STOPPING, STALL_MS),
    STEP(deploy_new_job, VERIFYING, 0),
    STEP(switch_volume, VERIFYING, 0),
};

/* What precedes the import of an upgrade. */
static const struct operation_step upgrade_steps[12] = {
    STEP(transfer_await_lock, PREPARING, 0),
    STEP(foresee_volume, PREPARING, OFFER_MS),
    STEP(upgrade_choose_old_version, PREPARING, 0),
    STEP(dump_read_secrets, PREPARING, START_MS),
    STEP(stop_instance, STOPPING, STALL_MS),
    STEP(dump_launch_loader, COPYING, START_MS),
    STEP(dump_await_loader, COPYING, STALL_MS),
    STEP(upgrade_dump, COPYING, 0),
    STEP(dump_stop_loader, COPYING, STALL_MS),
    STEP(upgrade_begin_load, COPYING, STALL_MS),
    STEP(continue_as_import, COPYING, 0),
};
/* clang-format on */

static bool continue_as_import(struct sched *s, struct operation *op)
{
    (void)s;
    op->step = steps[API_TRANSFER_KIND_IMPORT];
    return true;
}

/* Only a new container shows what is on the volume. Without Docker, the script has restarted the command itself. */
static bool restart_loader(struct sched *s, struct operation *op)
{
    if (!config_plan(transfer_of(op)->target.config)->in_docker) return true;
    if (op->record.n_tasks) return operation_wait(op, "the job is stopping on the new volume");
    dump_renew_loader(s, op);
    transfer_of(op)->load.options.is_restarted = true;
    op->step = check_steps;
    return true;
}

bool transfer_awaits_room(const struct sched *s, const struct operation *op)
{
    bool launches = op->step->run == launch_sender || op->step->run == dump_launch_sender ||
                    op->step->run == directory_prepare || op->step->run == directory_launch_side;
    return launches && s->mono_ms - op->progress_ms > REOFFER_MS;
}

/* A job with dumps may also have copies of its files, so the first bytes decide how its import goes on. */
static bool choose_steps(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    struct api_volume_transfer *api = &t->listed.api;
    if (!t->can_load) return true;
    if (t->content == CONTENT_UNKNOWN && t->sides[SIDE_SENDER].state != SIDE_DONE)
        return operation_wait(op, "nothing has been sent yet");

    if (t->content == CONTENT_DUMP) {
        THRIFT_SET(api, dump, true);
        op->step = dump_steps[API_TRANSFER_KIND_IMPORT];
        return true;
    }
    if (t->new_job && transfer_next_config(s, api->job, api->instance))
        return operation_fail(
            s, op,
            "the copy has files, which another version cannot load; choose a dump with --id, or leave out --job-file");
    return true;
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

/* A task reports its own errors before it exits, unless it cannot. */
static const char *explain_exit(const struct status_update *u, struct arena *a)
{
    if (str_eq(u->message, STR("Command exited with status 127")))
        return "aurora-volume is not installed there; the package aurora-mesos has it";
    if (str_eq(u->message, STR("Command exited with status 69")))
        return "it must reach the scheduler (-task_files_url) and trust its certificate";
    return u->message.n ? arena_str(a, utf8_cut(u->message, LIMIT_STATUS_MESSAGE_BYTES)).p : "Mesos gives no reason";
}

/* Returns to the step that has launched a side or a loader. The present step waits for that task. */
static void undo_launch(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    struct api_volume_transfer *api = &t->listed.api;
    op->step--;
    op->progress_ms = s->mono_ms;

    /* Mesos has dropped the volume's creation with its receiver. */
    const struct api_persistent_volume *target = store_volume(s->store, api->id);
    if (op->step->run == create_volume && target) {
        volume_cancel_copy(s, target);
        api->target_id = api->target_host = (struct str){ 0 };
        operation_save(s, op);
    }

    if (op->step->run == dump_launch_loader) {
        (void)download_of_secrets_take(s, t->load.loader->id);
        task_unref(t->load.loader);
        op->fetching_task = t->load.loader = NULL;
        if (!t->old_config) op->needed_host = api->target_host;
    }
}

static bool awaits_launch(const struct operation_step *step)
{
    return step->run == await_sender || step->run == await_receiver || step->run == dump_await_loader ||
           step->run == dump_await_checker;
}

/* Returns whether the task will be launched again. Mesos rejects a launch whose offer it has just withdrawn. */
static bool launch_again(struct sched *s, struct operation *op, const struct status_update *u)
{
    enum { MOST_REJECTIONS = 5 };
    struct transfer *t = transfer_of(op);
    if (!status_update_rejects_launch(u)) return false;
    if (++t->n_rejections > MOST_REJECTIONS) {
        (void)operation_fail(s, op, "Mesos keeps rejecting the launch of its task");
        return true;
    }

    if (awaits_launch(op->step))
        undo_launch(s, op);
    else if (op->step->run == dump_check_space)
        t->load.space = SPACE_UNCHECKED;
    else if (t->listed.api.shared && !str_has_prefix(u->task_id, TRANSFER_TASK_PREFIX))
        directory_on_rejected_script(s, op);
    else
        return false;
    operation_wake(s, op);
    return true;
}

static void on_task_exit(struct sched *s, struct operation *op, const struct status_update *u)
{
    if (launch_again(s, op, u)) return;
    if (str_has_prefix(u->task_id, LOADER_TASK_PREFIX)) {
        dump_on_loader_exit(s, op, u);
        return;
    }
    if (op->step->run == dump_check_space) {
        dump_on_check_exit(s, op, u);
        return;
    }
    if (!str_has_prefix(u->task_id, TRANSFER_TASK_PREFIX)) {
        directory_on_script_exit(s, op, u);
        return;
    }

    struct arena *a = &s->step.scratch;
    bool is_sender = str_eq(u->task_id, transfer_task_id(op->record.id, SIDE_SENDER, a));
    enum transfer_side side = is_sender ? SIDE_SENDER : SIDE_RECEIVER;
    const struct load_work *load = &transfer_of(op)->load;
    if (is_sender && load->options.is_restarted && load->checker.state != SIDE_DONE)
        (void)operation_fail(s, op, "the task that checks the loaded data has terminated: %s", explain_exit(u, a));
    if (!side_is_needed(transfer_of(op), side)) return;

    transfer_of(op)->receiver_has_failed = !is_sender && u->state == MESOS_FAILED;
    const char *name = side_name(op->record.transfer, side);
    (void)operation_fail(s, op, "%s has terminated: %s", name, explain_exit(u, a));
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
    static const struct operation_kind kind = { .check = find_obstacle,
                                                .report = report,
                                                .on_end = on_end,
                                                .on_exit = on_task_exit,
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
    transfer_keep_idle(s, t);

    if (api->source_id.p && !api->shared)
        op->needed_host = arena_str(&op->arena, store_volume(s->store, api->source_id)->host);
    op->step = api->shared ? directory_steps[api->kind] : steps[api->kind];
    if (api->dump) op->step = dump_steps[api->kind];
    if (api->copy_id.p) op->step = download_steps;
    if (t->upgrade) op->step = upgrade_steps;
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

    return operation_continue(s, &t->listed.op, steps[api->kind]);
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

static void add_warning(struct sched *s, struct operation *op, struct str text)
{
    struct api_volume_transfer *api = op->record.transfer;
    if (text.n && api->warning.n) text = arena_strf(&s->step.scratch, "%s; %.*s", api->warning.p, STR_ARG(text));
    if (text.n) api->warning = arena_str(&op->arena, text);
}

/* Moves what follows the mark from a side's last report to *ret. */
static void take_marked(struct operation *op, struct str *report, const char *mark, size_t most_bytes, struct str *ret)
{
    const char *found = report->n ? memmem(report->p, report->n, mark, strlen(mark)) : NULL;
    if (!found) return;

    struct str rest = { found + strlen(mark), (uint32_t)(report->p + report->n - found - strlen(mark)) };
    if (rest.n <= most_bytes && !memchr(rest.p, 0, rest.n)) *ret = arena_str(&op->arena, rest);
    report->n = (uint32_t)(found - report->p);
}

static void on_checker_report(struct sched *s, struct operation *op, enum report_kind kind, struct str text)
{
    struct side *checker = &transfer_of(op)->load.checker;
    if (checker->state == SIDE_DONE) return;
    if (kind == REPORT_FAILED) {
        dump_fail_script(s, op, text);
        return;
    }
    checker->heard_ms = s->mono_ms;
    checker->state = kind == REPORT_DONE ? SIDE_DONE : SIDE_CONNECTED;
    add_warning(s, op, text);
    operation_wake(s, op);
}

static void on_report(struct sched *s, const struct transfer_report *r)
{
    struct operation *op = operation_find(s, r->id);
    if (!transfer_of_operation(op) || !operation_is_active(op)) return;
    struct transfer *t = transfer_of(op);
    struct api_volume_transfer *api = &t->listed.api;
    struct str text = r->text;
    if (r->kind == REPORT_DONE) {
        take_marked(op, &text, TRANSFER_LAYOUT_MARK, TRANSFER_LAYOUT_BYTES, &t->copied_layout);
        take_marked(op, &text, DUMP_DIRECTORIES_MARK, DUMP_DIRECTORIES_BYTES, &t->dumped_directories);
    }
    text = utf8_cut(text, LIMIT_STATUS_MESSAGE_BYTES);

    /* A receiver that is being killed has done its work, whatever it says now. */
    bool is_dismissed = api->shared && !transfer_side_is_client(api, r->side) && !side_is_needed(t, r->side);
    if (op->killed_ms || is_dismissed || r->is_of_checker != t->load.options.is_restarted) return;
    if (r->is_of_checker) {
        on_checker_report(s, op, r->kind, text);
        return;
    }
    if (r->kind == REPORT_FAILED) {
        t->receiver_has_failed = r->side == SIDE_RECEIVER;
        if (api->dump && api->kind == API_TRANSFER_KIND_IMPORT && t->receiver_has_failed)
            dump_fail_script(s, op, text);
        else
            (void)operation_fail(s, op, "%.*s", STR_ARG(text));
        return;
    }

    if (r->bytes > api->bytes) op->progress_ms = s->mono_ms;
    api->bytes = r->bytes;
    t->content = r->content;
    if (r->expected_bytes) api->expected_bytes = r->expected_bytes;
    if (r->volume_bytes && api->rehearsal) t->load.options.original_bytes = r->volume_bytes;
    if (r->is_delivered && !t->is_delivered) operation_wake(s, op);
    t->is_delivered = r->is_delivered;

    struct side *side = &t->sides[r->side];
    side->heard_ms = s->mono_ms;
    if (side->state == SIDE_DONE || (side->state == SIDE_CONNECTED && r->kind == REPORT_ALIVE)) return;
    side->state = r->kind == REPORT_DONE ? SIDE_DONE : SIDE_CONNECTED;
    side->stream_sum = r->stream_sum;
    side->files_sum = r->files_sum;
    add_warning(s, op, text);
    operation_wake(s, op);
}

/* In a busy cluster, an offer is gone before the next tick. */
static void on_offers(struct sched *s)
{
    for (struct operation *op = s->operations->active, *next; op; op = next) {
        next = op->next;
        if (op->step->run == await_target || op->step->run == dump_launch_loader || op->step->run == dump_stop_loader)
            operation_advance(s, op);
        else if (op->record.transfer)
            operation_wake(s, op);
    }
}

static void on_event(struct sched *s, const struct sched_event *ev)
{
    if (ev->type == EV_LEADING) inherit_transfers(s);
    if (ev->type == EV_TRANSFER) on_report(s, ev->transfer);
    if (ev->type == EV_OFFERS) on_offers(s);
    for (uint32_t i = 0; ev->type == EV_STATUS && s->operations->active && i < s->step.update->statuses_taken; i++)
        dump_on_status(s, &ev->status.v[i]);
}

const struct sched_feature transfer_feature = { .on_event = on_event };
