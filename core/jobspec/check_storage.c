/* The rules for `storage`. */
#include "core/jobspec/check.h"
#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"

/* Docker resolves an inner mount point within the container. Mesos would follow a job's link there on the agent. */
static bool mounts_collide(const struct launch_plan *plan, struct str a, struct str b)
{
    return plan->in_docker ? str_eq(a, b) : paths_overlap(a, b);
}

/* What else is mounted at the path of this entry, or NULL. */
static const char *other_mount(const struct checked_task *t, uint32_t index)
{
    const struct launch_plan *plan = t->plan;
    struct str path = storage_mount_at(plan, index).path;
    for (uint32_t i = 0; i < index; i++)
        if (mounts_collide(plan, path, storage_mount_at(plan, i).path)) return "another entry";

    for (uint32_t i = 0; i < t->command->n_files; i++) {
        const struct api_task_file *file = &t->command->files[i];
        if (mounts_collide(plan, path, plan->has_image ? file->mount : file->path)) return "one of \"files\"";
    }
    if (!plan->has_image) return sandbox_path_user(t, path);

    if (mounts_collide(plan, path, plan->data_mount)) return "\"data.mount\"";
    for (uint32_t i = 0; i < plan->n_data_mounts; i++)
        if (mounts_collide(plan, path, plan->data_mounts[i].path)) return "one of \"data.mounts\"";

    struct launch_volumes volumes = launch_volumes(plan);
    for (uint32_t i = 0; i < volumes.n; i++)
        if (mounts_collide(plan, path, volumes.v[i].container_path)) return "one of \"volumes\"";
    return NULL;
}

/* Like the name of a secret, it becomes one component of a path. */
static bool is_directory_name(struct str name)
{
    return secret_name_valid(name) && name.n <= LIMIT_DATA_MOUNT_NAME_BYTES;
}

static const char *path_problem(const struct launch_plan *plan, struct str path)
{
    if (memchr(path.p, ':', path.n)) return "must have only \"ro\" or \"rw\" after a ':'";
    if (!plan->has_image) {
        if (is_directory_name(path)) return NULL;
        return "must be a name in the sandbox, such as \"uploads\", because the job has neither \"docker\" nor "
               "\"image\"";
    }

    return docker_mount_problem(path);
}

static bool check_entry(const struct checked_task *t, uint32_t index)
{
    struct jobspec_report *r = t->report;
    struct storage_mount mount = storage_mount_at(t->plan, index);
    const char *name = report_quote(r, mount.name), *path = report_quote(r, mount.path);
    if (!is_directory_name(mount.name))
        return report_error(r, NULL,
                            "storage: a name must have at most %d letters, digits and \"_-.\" and not start with a dot "
                            "(got %s)",
                            LIMIT_DATA_MOUNT_NAME_BYTES, name);

    const char *problem = path_problem(t->plan, mount.path);
    if (problem) return report_error(r, NULL, "storage: the path of %s %s (got %s)", name, problem, path);

    const char *other = other_mount(t, index);
    if (other) return report_error(r, NULL, "storage: the path of %s collides with %s (got %s)", name, other, path);

    const struct api_directory_policy *p = task_directory_policy(t->task, mount.name, r->arena);
    const char *field = arena_textf(r->arena, "storage.%.*s.backup.exclude", STR_ARG(mount.name));
    return !p || check_excluded(field, p->exclude, p->n_exclude, r);
}

bool check_storage(const struct checked_task *t)
{
    uint32_t n = storage_count(t->plan);
    if (!n) return true;
    if (n > LIMIT_TASK_DATA_MOUNTS)
        return report_error(t->report, NULL, "storage must have at most %d entries (got %u)", LIMIT_TASK_DATA_MOUNTS,
                            n);

    /* Both become components of a path, and ".." is a valid part of a job key. */
    const struct api_job_key *job = t->task->job;
    if (job && (str_has_prefix(job->role, ".") || str_has_prefix(job->environment, ".")))
        return report_error(t->report, NULL, "\"storage\" requires a role and an environment that start with no dot");

    for (uint32_t i = 0; i < n; i++)
        if (!check_entry(t, i)) return false;
    return true;
}
