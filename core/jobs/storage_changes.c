#include "core/jobs/storage_changes.h"

#include "core/base/limits.h"
#include "core/launch/sandbox.h"
#include "core/record/record.h"
#include "core/thrift/job_key.h"
#include "core/volumes/directories.h"
#include "core/volumes/volumes.h"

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

static bool overlaps_data(const struct launch_plan *plan, struct str path)
{
    for (uint32_t i = 0; i < plan->n_data_mounts; i++)
        if (paths_overlap(path, plan->data_mounts[i].path)) return true;
    return paths_overlap(path, plan->data_mount.p ? plan->data_mount : STR(DATA_DIRECTORY));
}

/* The directory of `sharing` that stands for the volume of `owning`; unset: none. */
static struct str directory_in_place_of_volume(const struct launch_plan *sharing, const struct launch_plan *owning)
{
    for (uint32_t i = 0; i < storage_count(sharing) && owning->has_data; i++) {
        struct storage_mount mount = storage_mount_at(sharing, i);
        if (str_eq(path_of(owning, mount.name), mount.path)) continue;

        /* If one field replaces the other, the job may have been told the new path. */
        if (!sharing->has_data || overlaps_data(owning, mount.path)) return mount.name;
    }
    return (struct str){ 0 };
}

static bool has_used_volume(const struct store *store, const struct api_job_key *job)
{
    const struct api_persistent_volume *v = store_first_job_volume(store, job);
    while (v && v->state != API_VOLUME_STATE_READY) v = store_next_volume(store, VOLUMES_OF_JOB, v);
    return v != NULL;
}

bool storage_keeps_files(struct command *c, const struct api_task_config *task)
{
    const struct api_task_config *last = volumes_last_config(c->s->store, task->job);
    if (!last || (!task_data_mb(last) && !task_data_mb(task))) return true;

    const struct launch_plan *before = launch_plan_make(last, c->a), *after = launch_plan_make(task, c->a);
    bool has_volume = has_used_volume(c->s->store, task->job);
    struct str name =
        has_volume ? directory_in_place_of_volume(after, before) : directory_in_place_of_volume(before, after);
    if (!name.p) return true;

    return command_fail(
        c, API_RESPONSE_CODE_INVALID_REQUEST,
        "Job %s would start without its files: the shared directory \"%.*s\" %s, and nothing is copied. "
        "Copy them with 'aurora volume export' and 'import', and confirm with 'aurora job run --start-empty'.",
        job_key_text(task->job, c->a).p, STR_ARG(name),
        has_volume ? "takes the place of its volume" : "gives way to a new volume");
}

/* The path within the volume that the plan shows at this path of the image; unset: none. */
static struct str part_at(const struct launch_plan *plan, struct str path, struct arena *a)
{
    for (const struct launch_data_mount *m = plan->data_mounts; m < plan->data_mounts + plan->n_data_mounts; m++)
        if (is_within(path, m->path))
            return arena_strf(a, "/%.*s%.*s", STR_ARG(m->name), (int)(path.n - m->path.n), path.p + m->path.n);
    if (!is_within(path, plan->data_mount)) return (struct str){ 0 };
    return (struct str){ path.p + plan->data_mount.n, path.n - plan->data_mount.n };
}

/* A mount of `plan` at which `other` shows another part of the volume; unset: there is none. */
static struct str find_displaced_mount(const struct launch_plan *plan, const struct launch_plan *other, struct arena *a)
{
    for (uint32_t i = 0; i <= plan->n_data_mounts; i++) {
        struct str path = i < plan->n_data_mounts ? plan->data_mounts[i].path : plan->data_mount;
        struct str part = path.n ? part_at(other, path, a) : (struct str){ 0 };
        if (part.p && !str_eq(part, part_at(plan, path, a))) return path;
    }
    return (struct str){ 0 };
}

static bool is_plan(const struct command *c)
{
    const void *method = c->method ? c->method->idl : NULL;
    return method == &api_methods[API_METHOD_PLAN_JOB] || method == &api_methods[API_METHOD_PLAN_RELEASE];
}

bool mounts_keep_files(struct command *c, const struct api_task_config *task)
{
    const struct api_task_config *last = volumes_last_config(c->s->store, task->job);
    if (!last || !task_data_mb(task) || !has_used_volume(c->s->store, task->job)) return true;

    const struct launch_plan *before = launch_plan_make(last, c->a), *after = launch_plan_make(task, c->a);
    struct str path = find_displaced_mount(before, after, c->a);
    if (!path.p) path = find_displaced_mount(after, before, c->a);
    if (!path.p) return true;

    struct str text = arena_strf(c->a,
                                 "Job %s would start without its files at %.*s, where another part of the volume would "
                                 "be. Keep \"data.mount\" and \"data.mounts\", or move the files and confirm with "
                                 "'aurora job run --start-empty'",
                                 job_key_text(task->job, c->a).p, STR_ARG(path));

    /* A plan still shows the difference. */
    if (!is_plan(c)) return command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST, "%s.", text.p);
    command_warn(c, text);
    return true;
}

void storage_warn_of_return(struct command *c, const struct api_task_config *restored)
{
    const struct api_task_config *present = record_job(c->s, record_load(c->s, restored->job, c->a)).task_config;
    if (!present || (!task_data_mb(present) && !task_data_mb(restored))) return;

    const struct launch_plan *before = launch_plan_make(present, c->a), *after = launch_plan_make(restored, c->a);
    bool has_other_mounts = find_displaced_mount(before, after, c->a).p || find_displaced_mount(after, before, c->a).p;
    if (!has_other_mounts && !directory_in_place_of_volume(before, after).p &&
        !directory_in_place_of_volume(after, before).p)
        return;
    command_warn(c, arena_strf(c->a,
                               "job %.*s kept its files elsewhere in that version, and gets those that are there; what "
                               "it has written since is not copied",
                               STR_ARG(restored->job->name)));
}

/* These methods have no way to confirm a loss. applyJob has, and so makes the check itself. */
static bool deploys_without_options(const struct command *c)
{
    static const enum api_method methods[] = { API_METHOD_CREATE_JOB, API_METHOD_START_JOB_UPDATE,
                                               API_METHOD_SCHEDULE_CRON_JOB, API_METHOD_REPLACE_CRON_TEMPLATE };
    for (size_t i = 0; i < sizeof(methods) / sizeof(*methods); i++)
        if (c->method && c->method->idl == &api_methods[methods[i]]) return true;
    return false;
}

static void warn_of_limit(struct command *c, const struct launch_plan *plan)
{
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct api_job_key key = directory_key_at(plan, i);
        if (directory_fits(c->s->store, &key)) continue;
        command_warn(c, arena_strf(c->a,
                                   "the cluster has %d shared directories, so \"%.*s\" is neither listed nor backed up",
                                   LIMIT_SHARED_DIRECTORIES, STR_ARG(key.name)));
    }
}

bool storage_accept(struct command *c, const struct api_task_config *task)
{
    if (deploys_without_options(c) && !storage_keeps_files(c, task)) return false;

    const struct job *j = store_job(c->s->store, task->job);
    const struct config *before = j && j->n_tasks ? store_job_latest_task(j)->config : NULL;
    if (!task_is_extended(task) && !(before && task_is_extended(before->api))) return true;

    const struct launch_plan *plan = launch_plan_make(task, c->a);
    if (storage_count(plan) && !c->s->config.shared_storage.n)
        return command_fail(c, API_RESPONSE_CODE_INVALID_REQUEST,
                            "Field \"storage\" requires the scheduler's flag -shared_storage.");
    warn_of_limit(c, plan);
    if (before) warn_of_changes(c, config_plan(before), plan);
    return true;
}
