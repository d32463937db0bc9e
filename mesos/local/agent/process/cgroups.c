#include "mesos/local/agent/process/cgroups.h"

#include "mesos/agent/output/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNIFIED_PREFIX "0::"

enum { CPU_PERIOD_US = 100000, WEIGHT_PER_CPU = 100, MAX_WEIGHT = 10000 };

int kernel_file_open(const char *directory, const char *name, int flags)
{
    return open(path_format("%s/%s", directory, name).text, flags | O_CLOEXEC);
}

bool kernel_file_write(const char *directory, const char *name, const char *format, ...)
{
    int fd = kernel_file_open(directory, name, O_WRONLY);
    if (fd < 0) return false;

    va_list ap;
    va_start(ap, format);
    bool ok = vdprintf(fd, format, ap) > 0;
    va_end(ap);
    close(fd);
    return ok;
}

const char *kernel_file_read(const char *directory, const char *name, char text[static KERNEL_FILE_BYTES])
{
    int fd = kernel_file_open(directory, name, O_RDONLY);
    ssize_t n = fd < 0 ? 0 : read(fd, text, KERNEL_FILE_BYTES - 1);
    if (fd >= 0) close(fd);
    text[n > 0 ? n : 0] = 0;
    return text;
}

const char *process_file_read(pid_t pid, const char *name, char text[static KERNEL_FILE_BYTES])
{
    return kernel_file_read(path_format("/proc/%d", (int)pid).text, name, text);
}

/* ---------------- the cgroup of mesos-local ---------------- */

bool cgroups_are_v2(void)
{
    return access(CGROUPS_MOUNT "/cgroup.controllers", F_OK) == 0;
}

static bool find_own_cgroup(struct buf *path)
{
    if (!cgroups_are_v2()) return false;

    char text[KERNEL_FILE_BYTES];
    for (struct str rest = str_c(kernel_file_read("/proc/self", "cgroup", text)); rest.n;) {
        struct str line = str_cut(&rest, '\n');
        if (!str_has_prefix(line, UNIFIED_PREFIX)) continue;
        buf_adds(path, CGROUPS_MOUNT);
        buf_add(path, line.p + strlen(UNIFIED_PREFIX), line.n - strlen(UNIFIED_PREFIX));
        return true;
    }
    return false;
}

static bool is_alone_in(const char *cgroup)
{
    char text[KERNEL_FILE_BYTES], *end;
    return strtol(kernel_file_read(cgroup, "cgroup.procs", text), &end, 10) == getpid() && strcmp(end, "\n") == 0;
}

/* Leaves the root first, because only a cgroup without processes can give controllers to its children. */
static bool enable_controllers(const char *root)
{
    struct path agent = path_format("%s/agent", root);
    bool ok = (mkdir(agent.text, 0755) == 0 || errno == EEXIST) && cgroup_enter(agent.text) &&
              kernel_file_write(root, "cgroup.subtree_control", "+memory +pids");

    /* The CPU controller is optional. The agent keeps the weight of one CPU: with more, a backup would starve
     * commands. */
    if (ok) (void)kernel_file_write(root, "cgroup.subtree_control", "+cpu");
    return ok;
}

bool cgroups_are_in_parent(const char *root, const char *parent)
{
    return root && parent && strcmp(strrchr(root, '/') + 1, parent) == 0;
}

char *cgroups_take_over(const char *parent, struct buf *why)
{
    struct buf path = { 0 };
    char *root = NULL;
    if (!find_own_cgroup(&path))
        buf_adds(why, "this machine has no cgroups v2");
    else if (!is_alone_in(buf_cstr(&path)))
        buf_addf(why, "%s has other processes; start mesos-local in a unit with Delegate=yes", buf_cstr(&path));
    else if (!enable_controllers(buf_cstr(&path)))
        buf_addf(why, "cannot enable the controllers memory and pids in %s: %s", buf_cstr(&path), strerror(errno));
    else
        root = xstrdup(buf_cstr(&path));
    buf_release(&path);
    if (!root) return NULL;

    char *last_slash = strrchr(root, '/');
    *last_slash = 0;
    if (!cgroups_are_in_parent(root, parent)) *last_slash = '/';
    return root;
}

/* ---------------- the cgroups of tasks ---------------- */

int cgroup_weight(const struct task_limits *limits)
{
    return (int)fmin(fmax(round(limits->requested_cpus * WEIGHT_PER_CPU), 1), MAX_WEIGHT);
}

bool cgroup_create(const char *path, const struct task_limits *limits, uint32_t max_processes)
{
    if (mkdir(path, 0755) != 0 && errno != EEXIST) return false;
    if (max_processes && !kernel_file_write(path, "pids.max", "%u", max_processes)) return false;
    if (limits->memory_bytes &&
        !kernel_file_write(path, "memory.max", "%llu", (unsigned long long)limits->memory_bytes))
        return false;

    /* These files are optional: a kernel may be built without swap, or without control of the CPU. */
    (void)kernel_file_write(path, "memory.swap.max", "0");
    (void)kernel_file_write(path, "cpu.weight", "%d", cgroup_weight(limits));
    if (limits->cpus > 0)
        (void)kernel_file_write(path, "cpu.max", "%.0f %d", fmax(limits->cpus, 0.01) * CPU_PERIOD_US, CPU_PERIOD_US);

    /* As on an agent, the whole task ends when it runs out of memory. */
    return kernel_file_write(path, "memory.oom.group", "1");
}

bool cgroup_enter(const char *path)
{
    return kernel_file_write(path, "cgroup.procs", "0");
}
