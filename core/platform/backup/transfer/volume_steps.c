/* The steps that create, copy and switch an instance's volume, and those that wait for the two sides. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/placement/agents/agent_roster.h"
#include "core/placement/placement.h"
#include "core/replace/replace.h"
#include "core/tasks/downloads.h"
#include "core/tasks/kills.h"
#include "core/volumes/layout.h"

enum {
    RETURN_MS = 20 * 1000, /* enough for an agent's process to restart */
    LET_GO_MS = 10 * 1000,
};

static struct transfer_task task_for(const struct transfer *t, enum transfer_side side,
                                     const struct api_persistent_volume *v)
{
    return (struct transfer_task){ .transfer_id = t->listed.api.id,
                                   .volume_id = v->id,
                                   .side = side,
                                   .copy_bytes = transfer_copy_bytes(&t->listed.api),
                                   .is_live = t->is_live,
                                   .backup = t->backup,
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
bool transfer_foresee_volume(struct sched *s, struct operation *op)
{
    return await_agent(s, op) != NULL;
}

/* With its receiver, unless it is for a dump. */
bool transfer_create_volume(struct sched *s, struct operation *op)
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

bool transfer_launch_sender(struct sched *s, struct operation *op)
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
    return operation_wait(op, "%s has not connected yet", transfer_side_name(op->record.transfer, side));
}

bool transfer_await_sender(struct sched *s, struct operation *op)
{
    (void)s;
    return await_side(op, SIDE_SENDER);
}

bool transfer_await_receiver(struct sched *s, struct operation *op)
{
    (void)s;
    return await_side(op, SIDE_RECEIVER);
}

/* A client tells the size of its archive when it connects, but restic only with its first bytes. */
bool transfer_await_size(struct sched *s, struct operation *op)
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
    r->request.turn = transfer_find_obstacle(s, op) || !transfer_await_lock(s, op) ? REPLACE_DELAYED : REPLACE_NOW;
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
bool transfer_stop_instance(struct sched *s, struct operation *op)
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
bool transfer_make_room_for_loader(struct sched *s, struct operation *op)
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
    return transfer_stop_instance(s, op);
}

bool transfer_stop_after_load(struct sched *s, struct operation *op)
{
    return !transfer_of(op)->load.is_beside || transfer_stop_instance(s, op);
}

bool transfer_await_delivery(struct sched *s, struct operation *op)
{
    (void)s;
    return transfer_of(op)->is_delivered;
}

bool transfer_verify(struct sched *s, struct operation *op)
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
bool transfer_await_target(struct sched *s, struct operation *op)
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
    bool could_return = transfer_remote_target(s, api) && s->connected && roster_has_heard(s, present->host);
    if (!t->missed_ms || !could_return) t->missed_ms = s->mono_ms;

    struct str why = arena_strf(&s->step.scratch, "the agent on %.*s is not connected to Mesos", STR_ARG(target->host));
    if (s->mono_ms - t->missed_ms > RETURN_MS) return operation_fail(s, op, "%s", why.p);
    return operation_wait(op, "%s", why.p);
}

bool transfer_switch_volume(struct sched *s, struct operation *op)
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

bool transfer_deploy_new_job(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const char *rejection = t->new_job && !t->listed.api.rehearsal ? t->deploy(s, &t->listed.api, t->new_job) : NULL;
    return !rejection || operation_fail(s, op, "%s", rejection);
}
