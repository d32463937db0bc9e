/* --server: the cgroups (v2) of tasks. systemd must have delegated to mesos-local the one in which it was started:
 *
 *     PARENT/OWN/agent              mesos-local and its helpers
 *     PARENT/task-ID                a command, or a container of an engine that creates cgroups itself
 *     PARENT/NAME-task_ID.slice     a container of an engine that asks systemd for them (task_cgroup.sh)
 *
 * PARENT is --cgroup-parent. All tasks are siblings there, so their weights compare. Unless OWN is in that cgroup,
 * commands are in OWN/task-ID, and containers have only the engine's cgroup. */
#ifndef AURORA_MESOS_LOCAL_CGROUPS_H
#define AURORA_MESOS_LOCAL_CGROUPS_H

#include "mesos/local/agent/process/task_limits.h"

#include <sys/types.h>

#define CGROUPS_MOUNT "/sys/fs/cgroup"
enum { KERNEL_FILE_BYTES = 8192 };

bool cgroups_are_v2(void);
/* Moves this process to OWN/agent, and returns the directory for the cgroups of tasks, which the caller frees. It must
 * be alone in its cgroup, so this precedes the first fork. `parent` may be NULL. NULL, with a reason in `why`. */
char *cgroups_take_over(const char *parent, struct buf *why);
/* Whether that directory is PARENT. Both may be NULL. */
bool cgroups_are_in_parent(const char *root, const char *parent);

/* The value of cpu.weight. */
int cgroup_weight(const struct task_limits *limits);
/* Creates the cgroup if it is missing, and sets its limits. This and the next return false, with errno, on failure. */
bool cgroup_create(const char *path, const struct task_limits *limits, uint32_t max_processes);
/* Moves this process into it. */
bool cgroup_enter(const char *path);

/* For the files of /sys and /proc. The text is empty on failure. */
int kernel_file_open(const char *directory, const char *name, int flags);
const char *kernel_file_read(const char *directory, const char *name, char text[static KERNEL_FILE_BYTES]);
const char *process_file_read(pid_t pid, const char *name, char text[static KERNEL_FILE_BYTES]);
bool kernel_file_write(const char *directory, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
