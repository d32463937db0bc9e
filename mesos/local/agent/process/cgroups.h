/* --server: the cgroups (v2) of commands. They are below the one in which mesos-local was started, which systemd must
 * have delegated to it:
 *
 *     ROOT/agent      mesos-local and its helpers
 *     ROOT/task-ID    the processes of the container with this id */
#ifndef AURORA_MESOS_LOCAL_CGROUPS_H
#define AURORA_MESOS_LOCAL_CGROUPS_H

#include "mesos/local/agent/process/task_limits.h"

/* Moves this process to ROOT/agent, and returns ROOT, which the caller frees. It must be alone in its cgroup, so this
 * precedes the first fork. NULL, with a reason in `why`. */
char *cgroups_take_over(struct buf *why);

/* Creates the cgroup if it is missing, and sets its limits. This and the next return false, with errno, on failure. */
bool cgroup_create(const char *path, const struct task_limits *limits, uint32_t max_processes);
/* Moves this process into it. */
bool cgroup_enter(const char *path);
/* Whether the kernel has killed its processes for exceeding their memory. */
bool cgroup_is_out_of_memory(const char *path);

/* Writes a value into a file of /sys or /proc. */
bool kernel_file_write(const char *directory, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
