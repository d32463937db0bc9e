/* The rules for how the agent gets a job's images, for its owner, and for the directories of the volume in an image. */
#include "core/jobspec/check.h"
#include "core/launch/sandbox.h"

/* ---- pull and registry ---- */

static bool has_any_image(const struct launch_plan *plan)
{
    for (uint32_t i = 0; i < plan->n_processes; i++)
        if (plan->processes[i].has_image) return true;
    return false;
}

bool check_pull(const struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    struct jobspec_report *r = t->report;
    if (c->pull.p && !str_eq(c->pull, STR("missing")) && !str_eq(c->pull, STR("always")))
        return report_error(r, NULL, "\"pull\" must be \"missing\" or \"always\" (got %s)", report_quote(r, c->pull));
    struct str of_releases = task_option(t->plan->task, OPTION_PULL);
    if (of_releases.p && !image_is_for_docker(t->plan->task))
        return report_error(r, NULL, "\"pull\": %s requires \"docker\"", report_quote(r, of_releases));
    if (c->pull.p && !has_any_image(t->plan)) return report_error(r, NULL, "\"pull\" requires \"docker\" or \"image\"");
    if (!c->registry) return true;

    /* The Mesos containerizer takes a login only as a part of the ContainerInfo. */
    if (!t->plan->in_docker)
        return report_error(r, NULL,
                            "\"registry\" requires \"docker\", because Mesos would publish the login of an \"image\" "
                            "in /state; or give the agents a login with --docker_config");

    /* The name is not repeated: the user may have written the value there. */
    if (!secret_name_valid(c->registry->secret))
        return report_error(r, NULL,
                            "\"registry.secret\" must be the name of a secret, which consists of letters, digits and "
                            "\"_-.\" and does not start with a dot");
    return true;
}

/* ---- docker.owner ---- */

bool check_docker_owner(const struct api_task_config *task, struct jobspec_report *r)
{
    struct str owner = task_option(task, OPTION_DOCKER_OWNER);
    if (!owner.p) return true;

    if (!task->container || !task->container->docker || !executor_runs_command(task->executor_config))
        return report_error(r, NULL, "\"docker.owner\" requires \"docker\", without \"executor\"");
    if (str_eq(owner, STR(DOCKER_OWNER_EXECUTOR_USER)) && task->n_mesos_fetcher_uris)
        return report_error(r, NULL,
                            "\"docker.owner\" must be \"role\" with \"fetch\", because the owner downloads the files; "
                            "or put them into \"files\" or the image");
    return true;
}

/* ---- data.mounts ---- */

static bool check_data_mount(const struct checked_task *t, uint32_t index)
{
    const struct api_command_task *c = t->command;
    struct jobspec_report *r = t->report;
    struct str name = c->data_mounts_keys[index], path = c->data_mounts[index];

    /* Like the name of a secret, it becomes one component of a path. */
    if (!secret_name_valid(name) || name.n > LIMIT_DATA_MOUNT_NAME_BYTES)
        return report_error(r, NULL,
                            "data.mounts: a name must have at most %d letters, digits and \"_-.\" and not start with a "
                            "dot (got %s)",
                            LIMIT_DATA_MOUNT_NAME_BYTES, report_quote(r, name));

    const char *problem = mount_point_problem(path, MOUNT_OF_SANDBOX);
    if (problem)
        return report_error(r, NULL, "data.mounts: the path of %s %s (got %s)", report_quote(r, name), problem,
                            report_quote(r, path));

    /* The inner mount point would be a path in the volume, which the job could replace by a link. */
    for (uint32_t i = 0; i < index; i++) {
        if (str_eq(c->data_mounts_keys[i], name))
            return report_error(r, NULL, "data.mounts: %s must have one path", report_quote(r, name));
        if (paths_overlap(c->data_mounts[i], path))
            return report_error(r, NULL, "data.mounts: the paths of %s and %s overlap; mount only the outer one",
                                report_quote(r, c->data_mounts_keys[i]), report_quote(r, name));
    }
    for (uint32_t i = 0; i < c->n_files; i++)
        if (paths_overlap(c->files[i].mount, path))
            return report_error(
                r, NULL,
                "files: \"mount\" of %s must be outside \"data.mounts\"; mount it elsewhere, such as in "
                "/etc, and let the command read or copy it from there (got %s)",
                report_quote(r, c->files[i].path), report_quote(r, c->files[i].mount));
    return true;
}

bool check_data_mounts(const struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    struct jobspec_report *r = t->report;
    if (!c->n_data_mounts) return true;

    if (!t->plan->has_data) return report_error(r, NULL, "\"data.mounts\" requires \"data.size\"");
    if (t->plan->data_mount.p) return report_error(r, NULL, "\"data.mount\" and \"data.mounts\" cannot be combined");
    if (!t->plan->has_image)
        return report_error(r, NULL,
                            "\"data.mounts\" requires \"docker\" or \"image\"; a command finds the volume in the "
                            "directory \"" DATA_DIRECTORY "\" of its sandbox");
    if (c->n_data_mounts > LIMIT_TASK_DATA_MOUNTS)
        return report_error(r, NULL, "data.mounts must have at most %d entries (got %u)", LIMIT_TASK_DATA_MOUNTS,
                            c->n_data_mounts);

    for (uint32_t i = 0; i < c->n_data_mounts; i++)
        if (!check_data_mount(t, i)) return false;
    return true;
}

/* ---- data.scratch ---- */

static bool check_scratch_path(const struct launch_plan *plan, struct str path, struct jobspec_report *r)
{
    const char *problem = docker_mount_problem(path);
    if (problem) return report_error(r, NULL, "a path of \"data.scratch\" %s (got %s)", problem, report_quote(r, path));

    /* What lies at or below a mount is a part of that mount. */
    struct str mount = plan_mount_over(plan, path);
    if (!mount.p) return true;
    return report_error(r, NULL, "a path of \"data.scratch\" must not lie at or below the mount %s (got %s)",
                        report_quote(r, mount), report_quote(r, path));
}

bool check_scratch(const struct api_task_config *task, struct jobspec_report *r)
{
    if (!task_option(task, OPTION_DATA_SCRATCH).p) return true;
    const struct launch_plan *plan = launch_plan_make(task, r->arena);
    if (!plan->has_data) return report_error(r, NULL, "\"data.scratch\" requires \"data.size\"");
    if (!plan->has_image) return report_error(r, NULL, "\"data.scratch\" requires \"docker\" or \"image\"");
    if (plan->n_scratch > LIMIT_TASK_DATA_MOUNTS)
        return report_error(r, NULL, "\"data.scratch\" must have at most %d paths", LIMIT_TASK_DATA_MOUNTS);

    for (uint32_t i = 0; i < plan->n_scratch; i++)
        if (!check_scratch_path(plan, plan->scratch[i], r)) return false;
    return true;
}
