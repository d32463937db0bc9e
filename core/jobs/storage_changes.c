#include "core/jobs/storage_changes.h"

#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"

/* Unset if the plan does not mount the directory. */
static struct str path_of(const struct launch_plan *plan, struct str name)
{
    for (uint32_t i = 0; i < storage_count(plan); i++)
        if (str_eq(storage_mount_at(plan, i).name, name)) return storage_mount_at(plan, i).path;
    return (struct str){ 0 };
}

static bool is_within(struct str path, struct str directory)
{
    return directory.n <= path.n && paths_overlap(directory, path);
}

/* Whether the plan keeps the files at this path anywhere but in the shared directory of this name. */
static bool stores_elsewhere(const struct launch_plan *plan, struct storage_mount mount)
{
    if (str_eq(path_of(plan, mount.name), mount.path)) return false;

    struct launch_volumes volumes = launch_volumes(plan);
    for (uint32_t i = 0; i < volumes.n; i++)
        if (is_within(mount.path, volumes.v[i].container_path)) return true;
    for (uint32_t i = 0; i < storage_count(plan); i++)
        if (is_within(mount.path, storage_mount_at(plan, i).path)) return true;
    for (uint32_t i = 0; i < plan->n_data_mounts; i++)
        if (is_within(mount.path, plan->data_mounts[i].path)) return true;
    return is_within(mount.path, plan->data_mount);
}

static void warn_of_changes(struct command *c, const struct launch_plan *before, const struct launch_plan *after)
{
    for (uint32_t i = 0; i < storage_count(before); i++) {
        struct str name = storage_mount_at(before, i).name;
        if (path_of(after, name).p) continue;
        command_warn(c, arena_strf(c->a, "the job no longer mounts the shared directory \"%.*s\"; its files stay there",
                                   STR_ARG(name)));
    }

    for (uint32_t i = 0; i < storage_count(after); i++) {
        struct storage_mount mount = storage_mount_at(after, i);
        if (!stores_elsewhere(before, mount)) continue;
        command_warn(c, arena_strf(c->a, "the shared directory \"%.*s\" hides the files at %.*s; they are not copied",
                                   STR_ARG(mount.name), STR_ARG(mount.path)));
    }
}

bool storage_accept(struct command *c, const struct api_task_config *task)
{
    const struct job *j = store_job(c->s->store, task->job);
    const struct config *before = j && j->n_tasks ? store_job_latest_task(j)->config : NULL;
    if (!task_is_extended(task) && !(before && task_is_extended(before->api))) return true;

    const struct launch_plan *plan = launch_plan_make(task, c->a);
    if (storage_count(plan) && !c->s->config.shared_storage.n)
        return command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST,
                            "Field \"storage\" requires the scheduler's flag -shared_storage.");
    if (before) warn_of_changes(c, config_plan(before), plan);
    return true;
}
