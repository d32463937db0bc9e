#include "mesos/local/agent/sandbox/sandbox.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

int make_folders(char *path)
{
    for (char *slash = strchr(path + 1, '/');; slash = strchr(slash + 1, '/')) {
        if (slash) *slash = 0;
        int err = mkdir(path, 0755);
        if (slash) *slash = '/';
        if (err && errno != EEXIST) return ERR_IO;
        if (!slash) return 0;
    }
}

/* The link helps people to find the sandbox. The command runs without it, too. */
static void link_latest(const char *runs, const char *id)
{
    struct buf latest = { 0 };
    buf_addf(&latest, "%s/latest", runs);
    unlink(buf_cstr(&latest));
    if (symlink(id, buf_cstr(&latest))) logline(LOG_DEBUG, "no-latest-link", "path=%s", buf_cstr(&latest));
    buf_release(&latest);
}

static int give_to(struct sandbox *s, const char *user, struct buf *err_text)
{
    errno = 0;
    const struct passwd *p = getpwnam(user);
    if (!p) {
        buf_addf(err_text, "Failed to chown directory to '%s': ", user);
        if (errno)
            buf_addf(err_text, "Failed to get user information for '%s': %s", user, strerror(errno));
        else
            buf_addf(err_text, "No such user '%s'", user);
        return ERR_NOT_FOUND;
    }
    s->has_user = true;
    s->uid = p->pw_uid;
    s->gid = p->pw_gid;
    if (lchown(s->path, s->uid, s->gid) == 0) return 0;
    buf_addf(err_text, "Failed to chown directory to '%s': %s", user, strerror(errno));
    return ERR_IO;
}

/* Closes the directory above the sandbox, before the sandbox exists. */
static bool seal(const struct sandbox *s)
{
    char *runs = xstrndup(s->path, (size_t)(strrchr(s->path, '/') - s->path));
    bool ok = make_folders(runs) == 0 && chmod(runs, 0700) == 0;
    free(runs);
    return ok;
}

static int make(struct sandbox *s, const char *user, struct buf *err_text)
{
    if ((s->is_sealed && !seal(s)) || make_folders(s->path) || chmod(s->path, 0750)) {
        buf_addf(err_text, "Failed to create directory: %s", strerror(errno));
        return ERR_IO;
    }
    int err = user ? give_to(s, user, err_text) : 0;
    if (err) rmdir(s->path);
    return err;
}

/* The sandbox of a task of a group is in that of its executor, which has a link with the task's id. */
static void link_nested(struct sandbox *s, const struct task *t, const char *runs)
{
    struct buf path = { 0 }, target = { 0 };
    buf_addf(&path, "%s/%s", runs, task_parent_container_id(t));
    s->parent = xstrdup(buf_cstr(&path));
    buf_adds(&path, "/tasks");
    (void)mkdir(buf_cstr(&path), 0755);
    buf_addf(&path, "/%s", task_id(t));
    buf_addf(&target, "../containers/%s", task_nested_container_id(t));
    unlink(buf_cstr(&path));
    if (symlink(buf_cstr(&target), buf_cstr(&path))) logline(LOG_DEBUG, "no-task-link", "path=%s", buf_cstr(&path));
    buf_release(&path);
    buf_release(&target);
}

/* A task of a group that never starts has output files all the same: on an agent, those of its executor. */
static void create_output(const struct sandbox *s, const char *name)
{
    int fd = sandbox_open_output(s, name);
    if (fd >= 0) close(fd);
}

int sandbox_make(struct sandbox *s, const char *work_dir, const struct task *t, const char *user, struct rng *rng,
                 struct buf *err_text)
{
    struct buf runs = { 0 }, path = { 0 }, why = { 0 };
    char container_id[UUID_SIZE];
    buf_addf(&runs, "%s/slaves/%s/frameworks/%s/executors/%s/runs", work_dir, task_agent_id(t), task_framework_id(t),
             task_executor_id(t));
    const char *nested_id = task_nested_container_id(t);
    if (nested_id)
        memcpy(container_id, task_parent_container_id(t), UUID_SIZE);
    else
        uuid_random(container_id, rng);
    buf_addf(&path, "%s/%s", buf_cstr(&runs), container_id);
    if (nested_id) buf_addf(&path, "/containers/%s", nested_id);
    *s = (struct sandbox){ .path = xstrdup(buf_cstr(&path)), .is_sealed = s->is_sealed };
    int err = make(s, user, &why);
    if (err)
        buf_addf(err_text, "Failed to create executor directory '%s': %s", s->path, buf_cstr(&why));
    else
        link_latest(buf_cstr(&runs), container_id);
    if (!err && nested_id) {
        link_nested(s, t, buf_cstr(&runs));
        create_output(s, "stdout");
        create_output(s, "stderr");
    }
    buf_release(&runs);
    buf_release(&path);
    buf_release(&why);
    return err;
}

int sandbox_make_in_memory(struct sandbox *s, const struct task *t, const char *user, struct rng *rng,
                           struct buf *err_text)
{
    char work_dir[] = "/dev/shm/mesos-local-XXXXXX";
    if (!mkdtemp(work_dir)) {
        buf_addf(err_text, "Failed to create a directory in /dev/shm: %s", strerror(errno));
        return ERR_IO;
    }
    int err = sandbox_make(s, work_dir, t, user, rng, err_text);
    s->scratch = xstrdup(work_dir);
    return err;
}

char *sandbox_private_directory(const struct sandbox *s)
{
    struct buf path = { 0 };
    buf_addf(&path, "%s.private", s->path);
    char *directory = mkdir(buf_cstr(&path), 0700) == 0 || errno == EEXIST ? xstrdup(buf_cstr(&path)) : NULL;
    buf_release(&path);
    return directory;
}

int sandbox_open_output(const struct sandbox *s, const char *name)
{
    struct buf path = { 0 };
    buf_addf(&path, "%s/%s", s->path, name);
    int fd = open(buf_cstr(&path), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0644);
    buf_release(&path);
    if (fd < 0 || !s->has_user || fchown(fd, s->uid, s->gid) == 0) return fd;
    close(fd);
    return -1;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

void sandbox_release(struct sandbox *s)
{
    enum { OPEN_DIRECTORIES = 16 };
    if (s->scratch) (void)nftw(s->scratch, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    free(s->scratch);
    free(s->path);
    free(s->parent);
    *s = (struct sandbox){ 0 };
}
