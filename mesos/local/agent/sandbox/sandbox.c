#include "mesos/local/agent/sandbox/sandbox.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "mesos/agent/output/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The link helps people to find the sandbox. The command runs without it, too. */
static void replace_link(const char *path, const char *target)
{
    unlink(path);
    if (symlink(target, path)) logline(LOG_DEBUG, "no-sandbox-link", "path=%s", path);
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
    bool ok = path_make_directory(runs) && chmod(runs, 0700) == 0;
    free(runs);
    return ok;
}

static int make(struct sandbox *s, const char *user, struct buf *err_text)
{
    if ((s->is_sealed && !seal(s)) || !path_make_directory(s->path) || chmod(s->path, 0750)) {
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
    s->parent = xstrdup(path_format("%s/%s", runs, task_parent_container_id(t)).text);
    (void)mkdir(path_format("%s/tasks", s->parent).text, 0755);
    replace_link(path_format("%s/tasks/%s", s->parent, task_id(t)).text,
                 path_format("../containers/%s", task_nested_container_id(t)).text);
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
        replace_link(path_format("%s/latest", buf_cstr(&runs)).text, container_id);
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
    struct path path = path_format("%s.private", s->path);
    return mkdir(path.text, 0700) == 0 || errno == EEXIST ? xstrdup(path.text) : NULL;
}

int sandbox_open_output(const struct sandbox *s, const char *name)
{
    struct path path = path_format("%s/%s", s->path, name);
    int fd = open(path.text, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0644);
    if (fd < 0 || !s->has_user || fchown(fd, s->uid, s->gid) == 0) return fd;
    close(fd);
    return -1;
}

void sandbox_complain(const struct sandbox *s, const char *format, ...)
{
    int fd = sandbox_open_output(s, "stderr");
    if (fd < 0) return;

    va_list ap;
    va_start(ap, format);
    vdprintf(fd, format, ap);
    va_end(ap);
    close(fd);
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
