#include "mesos/local/agent/process/isolation.h"

#include "mesos/local/agent/process/cgroups.h"
#include "mesos/local/agent/process/words.h"

#include "core/base/logline.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

struct pid_namespace {
    int fd, outer_fd;   /* of this namespace, and of that of mesos-local; -1 after a failure */
    struct child *init; /* its first process; NULL once that has exited, which it does last */
    uint32_t n_commands;
    struct words cgroups;
    void (*on_empty)(void *arg);
    void *arg;
};

static void free_namespace(struct pid_namespace *ns)
{
    assert(!ns->init && !ns->n_commands);
    for (size_t i = 0; i < ns->cgroups.n; i++)
        if (rmdir(ns->cgroups.v[i]) != 0 && errno != ENOENT)
            logline(LOG_WARN, "cgroup-left", "path=%s", log_value(str_c(ns->cgroups.v[i])).text);
    if (ns->fd >= 0) close(ns->fd);
    if (ns->outer_fd >= 0) close(ns->outer_fd);
    words_release(&ns->cgroups);
    free(ns);
}

static void on_init_end(const struct child_result *result, void *arg)
{
    struct pid_namespace *ns = arg;
    ns->init = NULL;
    if (ns->n_commands) {
        logline(LOG_WARN, "namespace-ended", "status=%d error=%s", result->status,
                log_value(str_c(result->error)).text);
        return;
    }
    ns->on_empty(ns->arg);
    free_namespace(ns);
}

/* Chooses the namespace of this thread's next children. Going on after a failure would start them in the wrong one. */
static void send_children_to(int namespace_fd)
{
    if (setns(namespace_fd, CLONE_NEWPID) != 0) abort();
}

/* The kernel reaps the children of a process that ignores SIGCHLD, and kills the whole namespace when it exits. */
static struct pid_namespace *create_namespace(const struct isolation_config *c)
{
    static char *argv[] = { "setpriv", "--pdeathsig=KILL", "env", "--ignore-signal=CHLD", "sleep", "infinity", NULL };
    struct pid_namespace *ns = xmalloc(sizeof(*ns));
    *ns = (struct pid_namespace){ .fd = -1, .outer_fd = open("/proc/self/ns/pid", O_RDONLY | O_CLOEXEC) };
    if (ns->outer_fd < 0 || setns(ns->outer_fd, CLONE_NEWPID) != 0 || unshare(CLONE_NEWPID) != 0) return ns;

    ns->init = child_start(&(struct child_config){
        .loop = c->loop, .guard = c->guard, .argv = argv, .cwd = "/", .on_end = on_init_end, .arg = ns });
    ns->fd = open("/proc/thread-self/ns/pid_for_children", O_RDONLY | O_CLOEXEC);
    send_children_to(ns->outer_fd);
    return ns;
}

bool isolation_begin(struct isolation *i, const struct isolation_config *c, struct buf *why)
{
    assert(!i->pids);
    struct pid_namespace *ns = i->pids = c->shared ? c->shared : create_namespace(c);
    ns->n_commands++;
    i->oom_score_adj = c->limits.oom_score_adj;
    if (ns->fd < 0) {
        buf_addf(why, "Failed to create a PID namespace: %s", strerror(errno));
        return false;
    }
    if (!c->cgroup_root) return true;

    words_addf(&ns->cgroups, "%s/task-%s", c->cgroup_root, c->container_id);
    i->cgroup = ns->cgroups.v[ns->cgroups.n - 1];
    if (cgroup_create(i->cgroup, &c->limits, c->max_processes)) return true;
    buf_addf(why, "Failed to create the cgroup '%s': %s", i->cgroup, strerror(errno));
    return false;
}

bool isolation_end(struct isolation *i, void (*cb)(void *arg), void *arg)
{
    struct pid_namespace *ns = i->pids;
    *i = (struct isolation){ 0 };
    if (!ns || --ns->n_commands) return true;

    if (!ns->init) {
        free_namespace(ns);
        return true;
    }
    ns->on_empty = cb;
    ns->arg = arg;
    child_kill(ns->init);
    return false;
}

int isolation_spawn(const struct isolation *i, uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *o)
{
    if (!i->pids) return uv_spawn(loop, process, o);
    send_children_to(i->pids->fd);
    int err = uv_spawn(loop, process, o);
    send_children_to(i->pids->outer_fd);
    return err;
}

bool isolation_enter(const char *cgroup, const char *oom_score_adj)
{
    if (*cgroup && !cgroup_enter(cgroup)) return false;

    /* A task must not inherit the protection of mesos-local from the kernel's OOM killer. */
    (void)kernel_file_write("/proc/self", "oom_score_adj", "%s", oom_score_adj);

    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) != 0) return false;
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}
