/* The order of the steps for each kind of transfer, with their time limits. */
#include "core/platform/backup/transfer/transfer_impl.h"

enum { START_MS = 2 * 60 * 1000, STALL_MS = 10 * 60 * 1000, VERIFY_MS = 24 * 3600 * 1000 };

static bool choose_steps(struct sched *s, struct operation *op);
static bool restart_loader(struct sched *s, struct operation *op);
static bool continue_as_import(struct sched *s, struct operation *op);

/* The instance is stopped as late as possible. */
/* clang-format off */
#define STEP(run, phase, limit_ms) { run, API_TRANSFER_PHASE_##phase, limit_ms }
static const struct operation_step steps[][12] = {
    [API_TRANSFER_KIND_EXPORT] = {
        STEP(transfer_await_receiver, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(transfer_stop_instance, STOPPING, STALL_MS),
        STEP(transfer_launch_sender, COPYING, OFFER_MS),
        STEP(transfer_await_sender, COPYING, START_MS),
        STEP(transfer_await_delivery, COPYING, STALL_MS),
        STEP(transfer_verify, VERIFYING, STALL_MS),
    },
    [API_TRANSFER_KIND_IMPORT] = {
        STEP(transfer_await_sender, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(transfer_await_size, PREPARING, STALL_MS),
        STEP(choose_steps, PREPARING, STALL_MS),
        STEP(transfer_create_volume, PREPARING, OFFER_MS),
        STEP(transfer_await_receiver, PREPARING, START_MS),
        STEP(transfer_await_delivery, COPYING, STALL_MS),
        STEP(transfer_verify, VERIFYING, VERIFY_MS),
        STEP(transfer_stop_instance, STOPPING, STALL_MS),
        STEP(transfer_await_target, STOPPING, STALL_MS),
        STEP(transfer_switch_volume, STOPPING, 0),
    },
    [API_TRANSFER_KIND_MOVE] = {
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(transfer_create_volume, PREPARING, OFFER_MS),
        STEP(transfer_await_receiver, PREPARING, START_MS),
        STEP(transfer_stop_instance, STOPPING, STALL_MS),
        STEP(transfer_launch_sender, COPYING, OFFER_MS),
        STEP(transfer_await_sender, COPYING, START_MS),
        STEP(transfer_await_delivery, COPYING, STALL_MS),
        STEP(transfer_verify, VERIFYING, VERIFY_MS),
        STEP(transfer_await_target, VERIFYING, STALL_MS),
        STEP(transfer_switch_volume, VERIFYING, 0),
    },
    [API_TRANSFER_KIND_USE] = {
        STEP(transfer_stop_instance, STOPPING, STALL_MS),
        STEP(transfer_switch_volume, STOPPING, 0),
    },
};

static const struct operation_step directory_steps[][13] = {
    [API_TRANSFER_KIND_EXPORT] = {
        STEP(directory_check_users, PREPARING, STALL_MS),
        STEP(transfer_await_receiver, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(directory_prepare, PREPARING, START_MS),
        STEP(directory_stop_users, STOPPING, STALL_MS),
        STEP(directory_launch_side, COPYING, OFFER_MS),
        STEP(transfer_await_sender, COPYING, START_MS),
        STEP(transfer_await_delivery, COPYING, STALL_MS),
        STEP(transfer_verify, VERIFYING, STALL_MS),
    },
    [API_TRANSFER_KIND_IMPORT] = {
        STEP(directory_check_users, PREPARING, STALL_MS),
        STEP(transfer_await_sender, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(transfer_await_size, PREPARING, STALL_MS),
        STEP(directory_prepare, PREPARING, START_MS),
        STEP(directory_launch_side, PREPARING, OFFER_MS),
        STEP(transfer_await_receiver, PREPARING, START_MS),
        STEP(transfer_await_delivery, COPYING, STALL_MS),
        STEP(transfer_verify, VERIFYING, VERIFY_MS),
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
    STEP(transfer_await_receiver, PREPARING, SILENCE_MS),
    STEP(transfer_await_sender, PREPARING, SILENCE_MS),
    STEP(transfer_await_delivery, COPYING, STALL_MS),
    STEP(transfer_verify, VERIFYING, STALL_MS),
};

/* A database may work for hours without reading or writing its dump. A backup has a time limit of its own. */
static const struct operation_step dump_steps[][17] = {
    [API_TRANSFER_KIND_EXPORT] = {
        STEP(transfer_await_receiver, PREPARING, SILENCE_MS),
        STEP(transfer_await_lock, PREPARING, 0),
        STEP(dump_launch_sender, COPYING, OFFER_MS),
        STEP(transfer_await_sender, COPYING, START_MS),
        STEP(transfer_await_delivery, COPYING, VERIFY_MS),
        STEP(transfer_verify, VERIFYING, STALL_MS),
    },
    [API_TRANSFER_KIND_IMPORT] = {
        STEP(choose_steps, PREPARING, STALL_MS),
        STEP(dump_read_secrets, PREPARING, START_MS),
        STEP(transfer_create_volume, PREPARING, OFFER_MS),
        STEP(dump_check_space, PREPARING, START_MS),
        STEP(transfer_make_room_for_loader, STOPPING, STALL_MS),
        STEP(dump_launch_loader, COPYING, START_MS),
        STEP(dump_await_loader, COPYING, STALL_MS),
        STEP(dump_launch_receiver, COPYING, OFFER_MS),
        STEP(transfer_await_receiver, COPYING, START_MS),
        STEP(transfer_await_delivery, COPYING, VERIFY_MS),
        STEP(transfer_verify, COPYING, VERIFY_MS),
        STEP(dump_stop_loader, VERIFYING, STALL_MS),
        STEP(restart_loader, VERIFYING, STALL_MS),
        STEP(transfer_stop_after_load, STOPPING, STALL_MS),
        STEP(transfer_deploy_new_job, VERIFYING, 0),
        STEP(transfer_switch_volume, VERIFYING, 0),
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
    STEP(transfer_stop_after_load, STOPPING, STALL_MS),
    STEP(transfer_deploy_new_job, VERIFYING, 0),
    STEP(transfer_switch_volume, VERIFYING, 0),
};

/* What precedes the import of an upgrade. */
static const struct operation_step upgrade_steps[12] = {
    STEP(transfer_await_lock, PREPARING, 0),
    STEP(transfer_foresee_volume, PREPARING, OFFER_MS),
    STEP(upgrade_choose_old_version, PREPARING, 0),
    STEP(dump_read_secrets, PREPARING, START_MS),
    STEP(transfer_stop_instance, STOPPING, STALL_MS),
    STEP(dump_launch_loader, COPYING, START_MS),
    STEP(dump_await_loader, COPYING, STALL_MS),
    STEP(upgrade_dump, COPYING, 0),
    STEP(dump_stop_loader, COPYING, STALL_MS),
    STEP(upgrade_begin_load, COPYING, STALL_MS),
    STEP(continue_as_import, COPYING, 0),
};
/* clang-format on */

const struct operation_step *transfer_first_step(const struct transfer *t)
{
    const struct api_volume_transfer *api = &t->listed.api;
    if (t->upgrade) return upgrade_steps;
    if (api->copy_id.p) return download_steps;
    if (api->dump) return dump_steps[api->kind];
    return api->shared ? directory_steps[api->kind] : steps[api->kind];
}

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
    bool launches = op->step->run == transfer_launch_sender || op->step->run == dump_launch_sender ||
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
