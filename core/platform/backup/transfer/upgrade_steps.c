/* The steps in which an upgrade dumps the old version: README.md. */
#include "core/platform/backup/transfer/transfer_impl.h"

static struct str image_name(const struct api_task_config *task)
{
    return task->container && task->container->docker ? task->container->docker->image : STR("");
}

bool transfer_changes_image(struct sched *s, const struct api_task_config *task, int32_t instance)
{
    const struct api_persistent_volume *v = store_instance_volume(s->store, task->job, instance);
    if (!v || v->lost || v->state != API_VOLUME_STATE_READY) return false;
    const struct api_task_config *old = transfer_next_config(s, task->job, instance);
    return old && !str_eq(image_name(old), image_name(task));
}

const struct transfer *upgrade_awaiting_dump(const struct sched *s, const struct api_job_key *job, int32_t instance)
{
    const struct transfer *t = (const struct transfer *)transfer_of_instance(s, job, instance);
    return t && t->old_dump == DUMP_RUNNING ? t : NULL;
}

/* A release may have changed the job while the upgrade was waiting for its turn. */
bool upgrade_choose_old_version(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    const struct api_volume_transfer *api = &t->listed.api;
    const struct api_persistent_volume *v = store_instance_volume(s->store, api->job, api->instance);
    const struct api_task_config *old = transfer_next_config(s, api->job, api->instance);
    if (!v || !old || !transfer_can_dump(old, &s->step.scratch) || !image_name(old).n)
        return operation_fail(s, op, "the present version can no longer be dumped");

    t->old_config = store_intern_config(s->store, old);
    t->old_volume_id = arena_str(&op->arena, v->id);
    op->needed_host = arena_str(&op->arena, v->host);
    return true;
}

bool upgrade_dump(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    if (t->old_dump == DUMP_SAVED) return true;
    if (t->old_dump == DUMP_UNSTARTED) {
        t->old_dump = DUMP_RUNNING;
        t->copied_ms = s->wall_ms;
        const char *obstacle = t->upgrade->dump(s, &t->listed.api);
        if (obstacle) return operation_fail(s, op, "%s", obstacle);
    }
    return operation_wait(op, "the old version is being dumped");
}

void transfer_note_dumped(struct sched *s, struct str id)
{
    struct operation *op = operation_find(s, id);
    assert(operation_is_active(op) && transfer_of(op)->old_dump == DUMP_RUNNING);
    transfer_of(op)->old_dump = DUMP_SAVED;
    operation_wake(s, op);
}

bool upgrade_begin_load(struct sched *s, struct operation *op)
{
    struct transfer *t = transfer_of(op);
    if (op->record.n_tasks) return operation_wait(op, "the old version is stopping");

    dump_renew_loader(s, op);
    config_unref(t->old_config);
    t->old_config = NULL;
    t->upgrade->send(s, &t->listed.api);
    return true;
}
