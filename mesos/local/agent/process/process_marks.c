#include "mesos/local/agent/process/process_marks.h"

#include "mesos/local/agent/process/cgroups.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define RANGE_SIZE (UINT64_C(1) << 32)
#define LIMIT_NAME "Max file locks"

enum { NO_MARK = 0, PLACES = 1 << 30 };

bool process_marks_draw(struct process_marks *ret)
{
    uint32_t place;
    if (getentropy(&place, sizeof(place)) != 0) return false;

    /* The limits that people set are below the first place, and "unlimited" is above the last. */
    *ret = (struct process_marks){ (1 + place % PLACES) * RANGE_SIZE, RANGE_SIZE };
    return true;
}

struct process_marks process_marks_take(struct process_marks *range)
{
    if (!range->count) return *range;
    range->count--;
    return (struct process_marks){ range->first++, 1 };
}

void process_marks_begin(struct process_marks mark)
{
    struct rlimit limit;
    if (!mark.count || getrlimit(RLIMIT_LOCKS, &limit) != 0) return;
    limit.rlim_cur = mark.first;
    (void)setrlimit(RLIMIT_LOCKS, &limit);
}

void process_marks_end(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_LOCKS, &limit) != 0) return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_LOCKS, &limit);
}

static uint64_t read_mark_from_proc(pid_t pid)
{
    char text[KERNEL_FILE_BYTES];
    const char *line = strstr(process_file_read(pid, "limits", text), LIMIT_NAME);
    return line ? strtoull(line + strlen(LIMIT_NAME), NULL, 10) : NO_MARK;
}

static uint64_t read_mark(pid_t pid)
{
    struct rlimit limit;
    if (prlimit(pid, RLIMIT_LOCKS, NULL, &limit) == 0) return limit.rlim_cur;

    /* In a container, root may kill the processes of other users, but not ask for their limits. */
    if (errno == EPERM && geteuid() == 0) return read_mark_from_proc(pid);
    return NO_MARK;
}

/* Returns 0 at the end of /proc. */
static pid_t next_marked(DIR *proc, struct process_marks marks)
{
    for (const struct dirent *entry; (entry = readdir(proc));) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid <= 1) continue;
        uint64_t mark = read_mark(pid);
        if (mark >= marks.first && mark - marks.first < marks.count) return pid;
    }
    return 0;
}

void process_marks_kill(struct process_marks marks)
{
    DIR *proc = opendir("/proc");
    if (!proc) return;
    for (pid_t pid; (pid = next_marked(proc, marks));) kill(pid, SIGKILL);
    closedir(proc);
}

static bool is_runner(pid_t pid)
{
    static const char expected[] = "/bin/sh\0-c\0: aurora_runner";
    char text[KERNEL_FILE_BYTES] = "";
    return memcmp(process_file_read(pid, "cmdline", text), expected, sizeof(expected) - 1) == 0;
}

uint64_t process_marks_of_runner(pid_t pid)
{
    uint64_t mark = read_mark(pid);
    return mark >= RANGE_SIZE && mark != RLIM_INFINITY && is_runner(pid) ? mark : NO_MARK;
}

void process_marks_list(struct process_marks marks, const char *path)
{
    DIR *proc = opendir("/proc");
    if (!proc) return;
    FILE *list = fopen(path, "wxe");
    for (pid_t pid; list && (pid = next_marked(proc, marks));) (void)fprintf(list, "%d\n", (int)pid);
    if (list) (void)fclose(list);
    closedir(proc);
}
