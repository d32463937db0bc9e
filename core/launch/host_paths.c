#include "core/launch/host_paths.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/sandbox.h"
#include "core/thrift/job_key.h"

enum { MAX_VOLUMES = 100 }; /* of a job; each is compared with the others */

struct grant {
    struct str role, path, mode;
};

static struct str without_last_slash(struct str path)
{
    if (path.n > 1 && path.p[path.n - 1] == '/') path.n--;
    return path;
}

static struct grant next_grant(struct str *list)
{
    struct grant grant = { .mode = str_trim(str_cut(list, ',')) };
    grant.role = str_cut(&grant.mode, ':');
    grant.path = without_last_slash(str_cut(&grant.mode, ':'));
    return grant;
}

static bool grants_harmless(struct grant grant)
{
    return str_eq(grant.role, STR("harmless")) && !grant.path.n;
}

bool host_path_is_harmless(struct str path, bool is_read_only)
{
    return is_read_only && (str_eq(path, STR("/etc/localtime")) || str_eq(path, STR("/etc/timezone")));
}

static bool is_granted(struct str list, struct str role, struct str path, bool is_read_only)
{
    while (list.n) {
        struct grant grant = next_grant(&list);
        if (grants_harmless(grant) && host_path_is_harmless(path, is_read_only)) return true;
        if (!str_eq(grant.role, role) && !str_eq(grant.role, STR("*"))) continue;
        if (!grant.path.n || !str_eq(grant.path, without_last_slash(path))) continue;
        if (is_read_only || !str_eq(grant.mode, STR("ro"))) return true;
    }
    return false;
}

static bool overlaps_files_or_first(const struct launch_plan *plan, struct str path, uint32_t n_volumes)
{
    struct launch_volumes volumes = launch_volumes(plan);
    for (uint32_t i = 0; i < n_volumes; i++)
        if (paths_overlap(path, volumes.v[i].container_path)) return true;
    for (uint32_t i = 0; i < plan->n_files; i++)
        if (paths_overlap(path, plan->files[i].file->mount)) return true;
    return false;
}

bool path_overlaps_files_or_host(const struct launch_plan *plan, struct str path)
{
    return overlaps_files_or_first(plan, path, launch_volumes(plan).n);
}

static bool overlaps_other_mount(const struct launch_plan *plan, uint32_t index)
{
    struct str path = launch_volumes(plan).v[index].container_path;
    if (overlaps_files_or_first(plan, path, index)) return true;
    for (uint32_t i = 0; i < plan->n_data_mounts; i++)
        if (paths_overlap(path, plan->data_mounts[i].path)) return true;
    return paths_overlap(path, plan->data_mount);
}

/* Docker keeps a mount point within the container. The Mesos containerizer creates it on the agent, as root. */
static const char *target_problem(const struct launch_plan *plan, uint32_t index)
{
    if (plan->in_docker) return NULL;
    if (overlaps_other_mount(plan, index)) return "must not overlap another mount";

    struct str path = launch_volumes(plan).v[index].container_path;
    if (plan->has_image && launch_runs_command(plan)) return mount_point_problem(path, MOUNT_OF_SANDBOX);

    /* The task sees the host's files, and could replace those that a setuid program trusts. */
    if (!secret_name_valid(path)) return "must be a name in the sandbox";
    return NULL;
}

const char *host_paths_problem(struct str list, const struct launch_plan *plan, struct arena *a)
{
    struct launch_volumes volumes = launch_volumes(plan);
    if (volumes.n > MAX_VOLUMES)
        return arena_textf(a, "\"volumes\" must have at most %d entries (got %u)", MAX_VOLUMES, volumes.n);

    struct str role = plan->task->job->role;
    for (uint32_t i = 0; i < volumes.n; i++) {
        const struct api_volume *v = &volumes.v[i];
        bool is_read_only = v->has_mode && v->mode == API_MODE_RO;
        struct str shown = utf8_cut(v->host_path, LIMIT_LOG_VALUE_BYTES);
        if (!is_granted(list, role, v->host_path, is_read_only))
            return arena_textf(a, "-allowed_host_paths lacks %.*s:%.*s%s", STR_ARG(role), STR_ARG(shown),
                               is_read_only ? ":ro" : "");

        const char *problem = target_problem(plan, i);
        if (problem) return arena_textf(a, "The mount point of %.*s %s", STR_ARG(shown), problem);
    }
    return NULL;
}

const char *host_paths_flag_problem(struct str list)
{
    while (list.n) {
        struct grant grant = next_grant(&list);
        if (grants_harmless(grant)) continue;
        bool has_role = identifier_valid(grant.role) || str_eq(grant.role, STR("*"));
        bool has_mode = !grant.mode.n || str_eq(grant.mode, STR("ro")) || str_eq(grant.mode, STR("rw"));
        if (!has_role || !str_has_prefix(grant.path, "/") || !has_mode)
            return "must have entries such as harmless, ROLE:/PATH or *:/PATH:ro, separated by commas";
    }
    return NULL;
}
