/* The rules for what a task gets into its sandbox and its container: files, checksums and Docker's volumes. */
#include "core/jobspec/check.h"
#include "core/thrift/task_data.h"
#include "core/launch/registry.h"
#include "core/launch/sandbox.h"

static bool paths_overlap_volumes(struct str path, const struct api_volume *volumes, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (paths_overlap(path, volumes[i].container_path)) return true;
    return false;
}

const char *sandbox_path_user(const struct checked_task *t, struct str path)
{
    const struct api_mesos_container *mesos = t->task->container ? t->task->container->mesos : NULL;
    if (paths_overlap(path, STR("stdout")) || paths_overlap(path, STR("stderr"))) return "the output of the task";
    if (str_has_prefix(path, HIDDEN_FILE_PREFIX)) return "the scheduler's own files";
    if (paths_overlap(path, STR("containers"))) return "the directory of Mesos's nested containers";
    if (t->command->n_sidecars && paths_overlap(path, STR(GROUP_DIRECTORY))) return "the directory that sidecars share";
    if (t->plan->has_data && paths_overlap(path, STR(DATA_DIRECTORY))) return "the volume of \"data\"";
    if (t->plan->registry_secret.p && paths_overlap(path, STR(REGISTRY_LOGIN_DIRECTORY)))
        return "the login of \"registry\"";
    if (mesos && paths_overlap_volumes(path, mesos->volumes, mesos->n_volumes)) return "one of \"volumes\"";
    for (uint32_t i = 0; i < t->task->n_mesos_fetcher_uris; i++)
        if (paths_overlap(path, fetch_file_name(&t->task->mesos_fetcher_uris[i]))) return "a file of \"fetch\"";
    return NULL;
}

static bool check_path(const struct checked_task *t, const struct api_task_file *file)
{
    struct jobspec_report *r = t->report;
    const char *name = report_quote(r, file->path);
    if (file->path.n && file->path.p[0] == '/')
        return report_error(r, NULL, "files: %s must be relative to the sandbox; \"mount\" gives it a path in an image",
                            name);
    if (file->path.n > LIMIT_TASK_FILE_PATH_BYTES)
        return report_error(r, NULL, "files: %s must have at most %d bytes (got %u)", name, LIMIT_TASK_FILE_PATH_BYTES,
                            file->path.n);
    const char *problem = sandbox_path_problem(file->path);
    if (problem) return report_error(r, NULL, "files: %s %s", name, problem);

    const char *other = sandbox_path_user(t, file->path);
    for (const struct api_task_file *earlier = t->command->files; !other && earlier < file; earlier++)
        if (paths_overlap(earlier->path, file->path)) other = report_quote(r, earlier->path);
    return !other || report_error(r, NULL, "files: %s collides with %s; choose another path", name, other);
}

static bool check_mount(const struct checked_task *t, const struct api_task_file *file)
{
    struct jobspec_report *r = t->report;
    const char *name = report_quote(r, file->path);
    if (!t->plan->has_image)
        return report_error(r, NULL,
                            "files: \"mount\" of %s requires \"image\" or \"docker\"; a command finds the "
                            "file in its working directory",
                            name);

    const char *problem = mount_point_problem(file->mount, MOUNT_OF_SANDBOX);
    for (const struct api_task_file *earlier = t->command->files; !problem && earlier < file; earlier++)
        if (paths_overlap(earlier->mount, file->mount)) problem = "collides with that of another file";
    /* The mount point would stay in the volume, as an empty file that belongs to root. */
    if (!problem && paths_overlap(t->plan->data_mount, file->mount))
        problem = "must be outside \"data.mount\"; mount it elsewhere, such as in /etc, and let the command read or "
                  "copy it from there";
    return !problem ||
           report_error(r, NULL, "files: \"mount\" of %s %s (got %s)", name, problem, report_quote(r, file->mount));
}

bool check_file_count(struct jobspec_report *r, const struct node *at, uint32_t count)
{
    if (count <= LIMIT_TASK_FILES) return true;
    return report_error(r, at, "files must have at most %d entries (got %u); use \"fetch\" for an archive",
                        LIMIT_TASK_FILES, count);
}

bool check_files(struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    struct jobspec_report *r = t->report;
    if (!check_file_count(r, NULL, c->n_files)) return false;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < c->n_files; i++) bytes += c->files[i].text.n;
    if (bytes > LIMIT_TASK_FILE_BYTES)
        return report_error(r, NULL,
                            "files must have at most %u bytes in total (got %llu); use \"fetch\" for large files",
                            LIMIT_TASK_FILE_BYTES, (unsigned long long)bytes);

    for (uint32_t i = 0; i < c->n_files; i++) {
        const struct api_task_file *file = &c->files[i];
        if (!check_path(t, file) || (file->mount.p && !check_mount(t, file))) return false;

        const char *where = arena_textf(r->arena, "files: %s", report_quote(r, file->path));
        if (!file->text.p) return report_error(r, NULL, "%s requires \"text\"", where);
        if (file->has_mode && (file->mode & ~0777 || !(file->mode & 0400)))
            return report_error(r, NULL, "%s: \"mode\" must be from 400 to 777 in octal (got %o)", where,
                                (unsigned)file->mode);
        if (!check_placeholders(t, where, file->text, file->is_template ? IN_TEMPLATE : IN_PLAIN_FILE)) return false;
    }
    return true;
}

bool check_checksums(const struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    struct jobspec_report *r = t->report;
    if (c->n_checksums > LIMIT_TASK_FILES)
        return report_error(r, NULL, "fetch: at most %d entries may have \"sha256\" (got %u)", LIMIT_TASK_FILES,
                            c->n_checksums);
    if (c->n_checksums && !c->command.p)
        return report_error(r, NULL,
                            "fetch: \"sha256\" requires \"command\", whose shell verifies the file; or put a "
                            "small file into \"files\"");

    for (const struct api_fetch_checksum *sum = c->checksums; sum && sum < c->checksums + c->n_checksums; sum++) {
        const char *url = report_quote(r, sum->url);
        if (sum->sha256.n != 64 || strspn(sum->sha256.p, "0123456789abcdef") != 64)
            return report_error(r, NULL, "fetch: \"sha256\" of %s must be 64 hexadecimal digits (got %s)", url,
                                report_quote(r, sum->sha256));
        bool is_fetched = false;
        for (uint32_t i = 0; i < t->task->n_mesos_fetcher_uris; i++)
            is_fetched |= str_eq(t->task->mesos_fetcher_uris[i].value, sum->url);
        if (!is_fetched) return report_error(r, NULL, "fetch: %s has a checksum, but is not fetched", url);
        for (const struct api_fetch_checksum *earlier = c->checksums; earlier < sum; earlier++)
            if (str_eq(earlier->url, sum->url)) return report_error(r, NULL, "fetch: %s must have one checksum", url);
    }
    return true;
}

bool check_docker_volumes(const struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    struct jobspec_report *r = t->report;
    if (c->n_volumes && !t->plan->in_docker)
        return report_error(r, NULL, "CommandTask.volumes requires a Docker container; use container.mesos.volumes");

    for (uint32_t i = 0; i < c->n_volumes; i++) {
        const struct str paths[] = { c->volumes[i].host_path, c->volumes[i].container_path };
        for (size_t k = 0; k < 2; k++)
            if (mount_point_problem(paths[k], MOUNT_OF_HOST))
                return report_error(r, NULL,
                                    "volumes: with \"docker\", both paths must be absolute and have no ':' "
                                    "(got %s); \"data\" is a volume that the scheduler creates",
                                    report_quote(r, paths[k]));
        if (!c->volumes[i].has_mode) return report_error(r, NULL, "CommandTask.volumes[%u] requires a mode", i);
    }
    return true;
}
