/* A task of a transfer has terminated, or Mesos has rejected its launch. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/tasks/downloads.h"
#include "core/tasks/status.h"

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
    if (op->step->run == transfer_create_volume && target) {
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
    return step->run == transfer_await_sender || step->run == transfer_await_receiver ||
           step->run == dump_await_loader || step->run == dump_await_checker;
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

void transfer_on_task_exit(struct sched *s, struct operation *op, const struct status_update *u)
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
    if (!transfer_side_is_needed(transfer_of(op), side)) return;

    transfer_of(op)->receiver_has_failed = !is_sender && u->state == MESOS_FAILED;
    const char *name = transfer_side_name(op->record.transfer, side);
    (void)operation_fail(s, op, "%s has terminated: %s", name, explain_exit(u, a));
}
