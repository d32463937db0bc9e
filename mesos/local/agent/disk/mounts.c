#include "mesos/local/agent/disk/mounts.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/local/agent/disk/storage.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/agent/output/paths.h"
#include "mesos/image_labels.h"

#include "core/launch/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The executor's sandbox, as seen from that of a task in its group. */
#define PARENT "../.."

static bool is_name(const char *path)
{
    return *path && !strchr(path, '/') && strcmp(path, ".") != 0 && strcmp(path, "..") != 0;
}

/* False if the path is too long. */
static bool join(char out[PATH_MAX], const char *directory, const char *name)
{
    return snprintf(out, PATH_MAX, "%s/%s", directory, name) < PATH_MAX;
}

/* The path in the executor's sandbox that a volume names, or NULL. */
static const char *parent_path(const Mesos__Volume *v)
{
    const Mesos__Volume__Source__SandboxPath *p = v->source ? v->source->sandbox_path : NULL;
    return p && p->type == MESOS__VOLUME__SOURCE__SANDBOX_PATH__TYPE__PARENT ? p->path : NULL;
}

/* With such a volume a scheduler makes Mesos create a file that the fetcher then replaces. */
static bool is_placeholder(const Mesos__Volume *v)
{
    return parent_path(v) && strcmp(parent_path(v), "stdout") == 0;
}

static const char *persistent_directory(const struct words *volumes, const char *name)
{
    for (size_t i = 0; i < volumes->n; i += 2)
        if (strcmp(volumes->v[i], name) == 0) return volumes->v[i + 1];
    return NULL;
}

/* For "VOLUME/NAME", the directory of that volume. NULL for any other path. */
static const char *directory_above(const struct words *volumes, const char *path)
{
    const char *slash = strchr(path, '/');
    if (!slash || !is_name(slash + 1)) return NULL;
    char *volume = xstrndup(path, (size_t)(slash - path));
    const char *directory = persistent_directory(volumes, volume);
    free(volume);
    return directory;
}

/* ---------------- before the fetcher ---------------- */

/* The executor's sandbox belongs to mesos-local, so its tasks cannot create a directory there themselves. */
static bool make_in_parent(const struct sandbox *s, const char *name)
{
    char directory[PATH_MAX];
    if (!join(directory, s->parent, name)) return false;
    if (mkdir(directory, 0750)) return errno == EEXIST;
    return !s->has_user || lchown(directory, s->uid, s->gid) == 0;
}

static bool make_shared(const struct sandbox *s, const Mesos__Volume *v, const struct words *volumes,
                        struct buf *err_text)
{
    const char *name = parent_path(v);
    char link[PATH_MAX], target[PATH_MAX];
    if (s->parent && directory_above(volumes, name)) return true;
    if (!s->parent || !is_name(name) || strcmp(name, "containers") == 0 || strcmp(name, "tasks") == 0) {
        buf_addf(err_text, "The PARENT sandbox path '%s' must be a name of its own, in a task group", name);
        return false;
    }
    if (persistent_directory(volumes, name)) return true;

    bool ok = make_in_parent(s, name);
    if (ok && is_name(v->container_path))
        ok = join(link, s->path, v->container_path) && join(target, PARENT, name) && symlink(target, link) == 0;
    if (!ok) buf_addf(err_text, "Failed to create the volume '%s': %s", v->container_path, strerror(errno));
    return ok;
}

bool mounts_prepare(const struct run *run, struct buf *err_text)
{
    const struct sandbox *s = &run->sandbox;
    const Mesos__TaskInfo *info = run->info;

    /* The scheduler's commands without an image link to this directory, with no volume. */
    if (s->parent) (void)make_in_parent(s, GROUP_DIRECTORY);
    for (size_t i = 0; info->container && i < info->container->n_volumes; i++) {
        const Mesos__Volume *v = info->container->volumes[i];
        if (is_placeholder(v)) continue;
        if (storage_is_source(run->config, v->host_path) && secret_name_valid(str_c(v->container_path))) continue;
        if (!task_info_image(info) && !(parent_path(v) && is_name(v->container_path))) {
            buf_adds(err_text, "Volumes in ContainerInfo is not supported");
            return false;
        }
        if (parent_path(v) && !make_shared(s, v, &run->volumes, err_text)) return false;
    }
    return true;
}

/* ---------------- the sources of mounts ---------------- */

struct mounting {
    const struct run *run;
    bool is_confined;
    struct words *out;
    struct buf *err_text;
};

/* Whether every user can reach the path, which has no links, and none but ours and root can change where it leads. */
static bool is_public_and_fixed(char *path)
{
    struct stat st;
    bool in_shared_directory = false;
    for (char *end = path + 1;; end = strchrnul(end + 1, '/')) {
        char saved = *end;
        *end = 0;
        int err = lstat(path, &st);
        *end = saved;
        bool is_ours = !err && (st.st_uid == 0 || st.st_uid == geteuid());
        if (err || S_ISLNK(st.st_mode) || (in_shared_directory && !is_ours)) return false;
        if (!saved) return true;

        in_shared_directory = st.st_mode & (S_IWGRP | S_IWOTH);
        if (!is_ours || !(st.st_mode & S_IXOTH) || (in_shared_directory && !(st.st_mode & S_ISVTX))) return false;
    }
}

/* `resolved` is NULL if the path does not exist. */
static bool allows_resolved(const struct runner_config *config, const char *path, char *resolved, struct buf *err_text)
{
    if (resolved && is_public_and_fixed(resolved)) return true;
    buf_addf(err_text,
             "%s mounts '%s' only if it exists, all users can reach it, and "
             "no other user can replace it",
             confinement_subject(config), path);
    return false;
}

bool mounts_confined_allows(const struct runner_config *config, const char *path, struct buf *err_text)
{
    char resolved[PATH_MAX];
    return allows_resolved(config, path, realpath(path, resolved), err_text);
}

static bool host_source(struct mounting *m, const char *path, bool is_read_only, char source[PATH_MAX])
{
    bool exists = realpath(path, source) != NULL;
    if (m->is_confined && !allows_resolved(m->run->config, path, exists ? source : NULL, m->err_text)) return false;
    if (m->is_confined && m->run->confinement.keeps_image_user && !confinement_allows_mount(source, is_read_only)) {
        buf_addf(m->err_text, "The path '%s' has changed while the task was starting", path);
        return false;
    }
    /* Docker creates a missing directory, and Mesos does not. */
    if (!exists && task_info_is_docker(m->run->info) && snprintf(source, PATH_MAX, "%s", path) < PATH_MAX)
        exists = path_make_directory(source);
    if (!exists) buf_addf(m->err_text, "Path '%s' in HOST_PATH volume does not exist", path);
    return exists;
}

/* Makes a hard link to an open file, where the task cannot replace it. */
static bool pin_file(const struct mounting *m, int fd, char source[PATH_MAX])
{
    char name[sizeof("18446744073709551615")];
    (void)snprintf(name, sizeof(name), "%zu", m->out->n);
    char *directory = sandbox_private_directory(&m->run->sandbox);
    bool ok = directory && join(source, directory, name) &&
              linkat(AT_FDCWD, path_of_descriptor(fd).text, AT_FDCWD, source, AT_SYMLINK_FOLLOW) == 0;
    free(directory);
    return ok;
}

static bool sandbox_source(struct mounting *m, const char *path, char source[PATH_MAX])
{
    const struct sandbox *s = &m->run->sandbox;
    struct stat st;
    if (!m->is_confined && is_name(path) && join(source, s->path, path) && mkdir(source, 0755) == 0)
        return !s->has_user || lchown(source, s->uid, s->gid) == 0;

    int fd = files_open_below(s->path, path);
    bool ok = fd >= 0 && fstat(fd, &st) == 0;
    if (ok && S_ISREG(st.st_mode))
        ok = (!s->has_user || st.st_uid == s->uid) && pin_file(m, fd, source);
    else
        ok = ok && !m->is_confined && join(source, s->path, path);
    if (fd >= 0) close(fd);
    if (!ok) buf_addf(m->err_text, "Cannot mount '%s': it must be a file in the sandbox", path);
    return ok;
}

/* Like a real agent, it creates a missing directory, and without --private it follows a link. */
static bool subdirectory_source(const struct mounting *m, const char *volume, const char *path, char source[PATH_MAX])
{
    const struct sandbox *s = &m->run->sandbox;
    if (m->is_confined && !volumes_is_sealed(m->run, volume)) {
        buf_addf(m->err_text,
                 "%s cannot mount '%s': processes of the host may have used this volume, and could replace the "
                 "directory. Use \"data.mount\", or a new volume",
                 confinement_subject(m->run->config), path);
        return false;
    }

    struct stat st;
    bool ok = join(source, volume, strchr(path, '/') + 1);
    if (ok && mkdir(source, 0755) == 0 && s->has_user && !task_info_is_docker(m->run->info))
        ok = lchown(source, s->uid, s->gid) == 0;
    if (ok && m->is_confined) ok = lstat(source, &st) == 0 && S_ISDIR(st.st_mode);
    if (!ok) buf_addf(m->err_text, "Cannot mount '%s': it must be a directory in the volume", path);
    return ok;
}

static bool find_source(struct mounting *m, const Mesos__Volume *v, char source[PATH_MAX])
{
    const char *path = v->host_path;
    if (v->source && v->source->host_path) path = v->source->host_path->path;
    if (v->source && v->source->sandbox_path) path = v->source->sandbox_path->path;
    if (!path) {
        buf_addf(m->err_text, "mesos-local supports only host and sandbox paths as volumes ('%s')", v->container_path);
        return false;
    }
    const char *persistent = persistent_directory(&m->run->volumes, path);
    if (persistent) return snprintf(source, PATH_MAX, "%s", persistent) < PATH_MAX;
    const char *above = directory_above(&m->run->volumes, path);
    if (above) return subdirectory_source(m, above, path, source);
    if (parent_path(v)) return join(source, m->run->sandbox.parent, path);
    if (storage_is_source(m->run->config, path)) return snprintf(source, PATH_MAX, "%s", path) < PATH_MAX;
    if (path[0] == '/') return host_source(m, path, v->mode == MESOS__VOLUME__MODE__RO, source);
    return sandbox_source(m, path, source);
}

/* ---------------- options ---------------- */

static bool add_mount(const struct mounting *m, const char *source, const char *target, bool read_only)
{
    /* What follows a colon would be an option of the mount. */
    if (strchr(source, ':') || strchr(target, ':')) {
        buf_addf(m->err_text, "Cannot mount '%s' at '%s': a path contains a colon", source, target);
        return false;
    }
    words_addf(m->out, "--volume=%s:%s%s%s", source, target[0] == '/' ? "" : SANDBOX_IN_IMAGE "/", target,
               read_only ? ":ro" : "");
    return true;
}

static bool add_volume(struct mounting *m, const Mesos__Volume *v)
{
    char source[PATH_MAX], linked[PATH_MAX];
    const char *target = v->container_path;
    if (!find_source(m, v, source)) return false;
    /* The sandbox has a link with this name. Mount the directory where that leads from SANDBOX_IN_IMAGE. */
    if (parent_path(v) && is_name(target) && !persistent_directory(&m->run->volumes, parent_path(v)) &&
        join(linked, "/mnt", parent_path(v)))
        target = linked;
    return add_mount(m, source, target, v->mode == MESOS__VOLUME__MODE__RO);
}

bool mounts_is_scratch_parameter(const Mesos__TaskInfo *info, const Mesos__Parameter *p)
{
    if (strcmp(p->key, "mount") != 0 || !str_has_prefix(str_c(p->value), SCRATCH_MOUNT)) return false;
    return str_list_has(str_c(task_info_label(info, LABEL_SCRATCH)), ',', str_c(p->value + strlen(SCRATCH_MOUNT)));
}

/* Each path gets an anonymous volume, which the engine fills from the image and removes with the container. */
static bool add_scratch(const struct mounting *m)
{
    for (struct str rest = str_c(task_info_label(m->run->info, LABEL_SCRATCH)); rest.n;) {
        struct str path = str_cut(&rest, ',');
        const char *problem = docker_mount_problem(path);
        if (problem) {
            buf_addf(m->err_text, "The scratch path '%.*s' %s", STR_ARG(path), problem);
            return false;
        }
        words_addf(m->out, "--volume=%.*s", STR_ARG(path));
    }
    return true;
}

bool mounts_add_options(const struct run *run, bool is_confined, struct words *out, struct buf *err_text)
{
    struct mounting m = { run, is_confined, out, err_text };
    const Mesos__ContainerInfo *c = run->info->container;
    bool ok = add_mount(&m, run->sandbox.path, SANDBOX_IN_IMAGE, false);
    for (size_t i = 0; ok && i < run->volumes.n; i += 2)
        ok = add_mount(&m, run->volumes.v[i + 1], run->volumes.v[i], false);
    for (size_t i = 0; ok && i < c->n_volumes; i++) ok = is_placeholder(c->volumes[i]) || add_volume(&m, c->volumes[i]);
    return ok && add_scratch(&m);
}
