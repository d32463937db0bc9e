/* What is in a sandbox before the job's process starts: our files, fetched files and mount points. README.md explains
 * the rules that keep the job's content away from root, from volumes and from secrets. */
#ifndef AURORA_CORE_LAUNCH_SANDBOX_H
#define AURORA_CORE_LAUNCH_SANDBOX_H

#include "core/launch/plan.h"

/* Of the files that the scheduler puts into a sandbox for its own purposes. */
#define HIDDEN_FILE_PREFIX ".aurora-"
/* Where the fetcher stores all content with secrets. */
#define SECRETS_ARCHIVE HIDDEN_FILE_PREFIX "secrets.tar"
/* The secret variables of a Docker task, for `docker run --env-file`. */
#define DOCKER_SECRETS_FILE HIDDEN_FILE_PREFIX "env"
/* Those of the command executor, as shell code: scripts/secrets.sh. */
#define SCRIPT_SECRETS_FILE HIDDEN_FILE_PREFIX "variables"
/* What the members of a task group share. */
#define GROUP_DIRECTORY "shared"
/* The group that may write the volumes of Docker tasks, whatever their user. No host should have an account in it. */
#define VOLUME_GROUP_ID "64997"

/* ---- fetch ---- */

enum fetch_unpacker {
    UNPACK_NOTHING,
    UNPACK_BY_MESOS,  /* before anything is mounted */
    UNPACK_BY_SCRIPT, /* as the task's user, in its container */
};

/* One entry of `fetch`. */
struct launch_fetch {
    struct str name;   /* of the downloaded file, in the sandbox */
    struct str sha256; /* unset: not verified */
    enum fetch_unpacker unpacker;
};

/* For plan->task->mesos_fetcher_uris[index]. */
struct launch_fetch launch_fetch(const struct launch_plan *plan, const struct launch_policy *policy, uint32_t index);
struct str fetch_file_name(const struct api_mesos_fetcher_uri *uri);
/* Why fetching would write into a volume or mislead root, with an alternative. NULL if it is safe. Such a job is
 * rejected, and one that an earlier release has stored does not start. */
const char *launch_fetch_problem(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a);

/* ---- mounts ---- */

enum mount_source {
    MOUNT_OF_SANDBOX,     /* a file of `files`, or the volume of `data` */
    MOUNT_OF_DOCKER_DATA, /* `data.mount` with `docker` */
    MOUNT_OF_HOST,        /* an entry of `volumes` with `docker` */
};

/* The job's `volumes`, which each containerizer has in another field. */
struct launch_volumes {
    const struct api_volume *v;
    uint32_t n;
};
struct launch_volumes launch_volumes(const struct launch_plan *plan);

/* The rule that a mount point breaks, as in "must be an absolute path", or NULL. */
const char *mount_point_problem(struct str path, enum mount_source source);
/* The same for `storage` and `data.scratch`, whose paths become parts of Docker's option --mount. */
const char *docker_mount_problem(struct str path);
/* Whether a mount could have this directory of a volume. */
bool data_directory_name_is_valid(struct str name);
/* The same for a path that is relative to the sandbox. */
const char *sandbox_path_problem(struct str path);
/* Whether one path is the other, or a directory above it. */
bool paths_overlap(struct str a, struct str b);
/* Whether the path is `outer`, or lies below it. Nothing lies within an empty path. */
bool path_lies_within(struct str path, struct str outer);
/* The path of a mount of `data` or `storage` within which this one lies; unset: there is none. */
struct str plan_mount_over(const struct launch_plan *plan, struct str path);
/* The same for a path of `data.scratch`. */
struct str plan_scratch_over(const struct launch_plan *plan, struct str path);
/* The name in the sandbox of the copy of plan->files[index] that is mounted. */
struct str sandbox_mount_source(uint32_t index, struct arena *a);
/* Whether a new volume must be opened to VOLUME_GROUP_ID, and the container needs that group. */
static inline bool launch_needs_volume_group(const struct launch_plan *plan)
{
    return plan->has_data && plan->user == USER_OF_IMAGE;
}

/* ---- secrets ---- */

/* A file with a secret has no permissions for others. Links to it share its mode, and most copies inherit it. */
enum { SECRET_MODE_MASK = 0770 };
/* It also has this time. That alone marks a file that is mounted under Docker, whose user may be any. */
enum { SECRET_MTIME = 1 };

/* Whether a file with this status may have a secret, in the sandbox of a task with plan->has_secret_files. */
static inline bool sandbox_file_is_private(struct str name, bool others_may_read, int64_t mtime)
{
    if (mtime == SECRET_MTIME) return true;

    /* The mode of the output is the agent's choice. */
    if (str_eq(name, STR("stdout")) || str_eq(name, STR("stderr"))) return false;
    return !others_may_read;
}

#endif
