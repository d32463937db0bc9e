/* The rules for mount points and for paths in the sandbox. */
#include "core/base/limits.h"
#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"
#include "core/launch/task_secrets.h"
#include "core/thrift/task_data.h"

#define SANDBOX_IN_IMAGE "/mnt/mesos/sandbox"

bool paths_overlap(struct str a, struct str b)
{
    if (a.n > b.n) return paths_overlap(b, a);
    return a.n && memcmp(a.p, b.p, a.n) == 0 && (a.n == b.n || b.p[a.n] == '/');
}

bool path_lies_within(struct str path, struct str outer)
{
    return outer.n <= path.n && paths_overlap(outer, path);
}

struct str plan_mount_over(const struct launch_plan *plan, struct str path)
{
    if (path_lies_within(path, plan->data_mount)) return plan->data_mount;
    for (uint32_t i = 0; i < plan->n_data_mounts; i++)
        if (path_lies_within(path, plan->data_mounts[i].path)) return plan->data_mounts[i].path;
    for (uint32_t i = 0; i < storage_count(plan); i++)
        if (path_lies_within(path, storage_mount_at(plan, i).path)) return storage_mount_at(plan, i).path;
    return (struct str){ 0 };
}

struct str plan_scratch_over(const struct launch_plan *plan, struct str path)
{
    for (uint32_t i = 0; i < plan->n_scratch; i++)
        if (path_lies_within(path, plan->scratch[i])) return plan->scratch[i];
    return (struct str){ 0 };
}

/* For a path without a leading slash. With one spelling for each path, overlaps can be found by comparing. */
static const char *spelling_problem(struct str path)
{
    if (!path.n || path.p[path.n - 1] == '/') return "must end with the name of a file or directory";
    while (path.n) {
        struct str name = str_cut(&path, '/');
        if (!name.n || str_eq(name, STR(".")) || str_eq(name, STR("..")))
            return "must not contain \"..\", \".\" or \"//\"";
    }
    return NULL;
}

const char *sandbox_path_problem(struct str path)
{
    /* Mesos's fetcher cannot unpack other names. */
    for (uint32_t i = 0; i < path.n; i++)
        if ((unsigned char)path.p[i] < ' ' || (unsigned char)path.p[i] > '~' || path.p[i] == '\\')
            return "must consist of printable ASCII characters other than \\";
    return spelling_problem(path);
}

static bool collides_with_sandbox(struct str path, enum mount_source source)
{
    /* Docker mounts the sandbox on top of a volume above it, and resolves the volume's links inside the container.
     * The Mesos containerizer would follow them on the agent. */
    if (source == MOUNT_OF_DOCKER_DATA && path.n < STR(SANDBOX_IN_IMAGE).n) return false;
    return paths_overlap(path, STR(SANDBOX_IN_IMAGE));
}

const char *mount_point_problem(struct str path, enum mount_source source)
{
    if (!path.n || path.p[0] != '/') return "must be an absolute path";

    /* Docker reads a colon as the start of an option. */
    if (memchr(path.p, ':', path.n) || memchr(path.p, 0, path.n)) return "must not contain ':' or NUL";

    /* The operator has allowed these with a flag, and they are how a monitor gets the host's /sys. */
    if (source == MOUNT_OF_HOST) return NULL;

    for (uint32_t i = 0; i < path.n; i++)
        if ((unsigned char)path.p[i] < ' ' || path.p[i] == ',') return "must not contain ',' or control characters";
    if (collides_with_sandbox(path, source)) return "must be outside the sandbox, " SANDBOX_IN_IMAGE;
    if (paths_overlap(path, STR("/proc")) || paths_overlap(path, STR("/sys"))) return "must be outside /proc and /sys";
    return spelling_problem((struct str){ path.p + 1, path.n - 1 });
}

const char *docker_mount_problem(struct str path)
{
    if (path.n > LIMIT_TASK_FILE_PATH_BYTES) return "is too long";
    if (path.n && memchr(path.p, '"', path.n)) return "must not contain '\"'";
    return mount_point_problem(path, MOUNT_OF_SANDBOX);
}

bool data_directory_name_is_valid(struct str name)
{
    uint32_t n = str_has_prefix(name, HIDDEN_MOUNT_PREFIX) ? STR(HIDDEN_MOUNT_PREFIX).n : 0;
    return secret_name_valid((struct str){ name.p + n, name.n - n });
}

struct launch_volumes launch_volumes(const struct launch_plan *plan)
{
    const struct api_container *c = plan->task->container;
    if (!plan->in_docker && c && c->mesos) return (struct launch_volumes){ c->mesos->volumes, c->mesos->n_volumes };
    return (struct launch_volumes){ launch_command(plan)->volumes, launch_command(plan)->n_volumes };
}

struct str sandbox_mount_source(uint32_t index, struct arena *a)
{
    return arena_strf(a, HIDDEN_FILE_PREFIX "mount-%u", index);
}
