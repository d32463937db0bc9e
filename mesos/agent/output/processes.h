/* Finds the processes and the mounts of tasks in /proc. Reading that can take long, so it is for a chore. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_PROCESSES_H
#define AURORA_MESOS_AGENT_OUTPUT_PROCESSES_H

#include "core/base/arena.h"
#include "core/base/buf.h"

#include <sys/types.h>

struct task_process {
    pid_t pid, parent;
    const char *container; /* the id of its executor's container; NULL: it belongs to no task */
    bool is_in_image;
    int64_t written_bytes; /* by the process, and by the children that it has reaped */
};

struct task_processes {
    struct task_process *v;
    size_t n;
};

/* A process belongs to the task whose sandbox it has mounted or has in its variables, or else to that of its parent. */
struct task_processes task_processes_list(struct arena *a);

/* A directory outside its sandbox and its volume, into which a process can write. */
struct writable {
    enum { WRITABLE_OWN, WRITABLE_SHARED } kind; /* its image's layer or an anonymous volume; `storage` */
    const char *key;                             /* the same for all processes that have it */
    const char *path;
    const char *engine_directory; /* on the same disk, and outlasts the task; may be NULL */
};

/* Appends a struct writable for each. */
void process_list_writable(pid_t pid, struct buf *out, struct arena *a);

#endif
