/* --server: the PID namespace and the cgroup of a command, which its checks and `task exec` join too.
 *
 * The commands of one executor share a namespace, whose first process only reaps orphans. They are still children of
 * mesos-local, which signals and awaits them as it does without isolation. own_hosts.h starts them. */
#ifndef AURORA_MESOS_LOCAL_ISOLATION_H
#define AURORA_MESOS_LOCAL_ISOLATION_H

#include "mesos/local/agent/process/child.h"
#include "mesos/local/agent/process/task_limits.h"

/* A zeroed one isolates nothing. */
struct isolation {
    struct pid_namespace *pids;
    const char *cgroup; /* NULL: the machine has none for us */
    int oom_score_adj;
};

struct isolation_config {
    uv_loop_t *loop;
    struct guard *guard;
    struct pid_namespace *shared; /* that of another command of the executor; NULL: create one */
    const char *cgroup_root;      /* cgroups.h; may be NULL */
    const char *container_id;     /* commands with the same one share their limits */
    struct task_limits limits;
    uint32_t max_processes;
};

/* False, with a reason in `why`. isolation_end() must follow in any case. */
bool isolation_begin(struct isolation *i, const struct isolation_config *c, struct buf *why);
/* Zeroes it, and returns true if that is all. For the last command of a namespace, it kills what is left there, and cb
 * follows when all of that has exited. */
bool isolation_end(struct isolation *i, void (*cb)(void *arg), void *arg);

/* As uv_spawn(), in the PID namespace. The new process must call isolation_enter(). */
int isolation_spawn(const struct isolation *i, uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *o);
/* For that process, as root and in a mount namespace of its own. The cgroup may be empty. False, with errno. */
bool isolation_enter(const char *cgroup, const char *oom_score_adj);

#endif
