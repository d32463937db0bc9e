/* Where a process of a task is on its agent, and how a command runs beside it. It follows from the task's launch
 * plan. */
#ifndef AURORA_ADMIN_API_AGENTS_TASK_PLACE_H
#define AURORA_ADMIN_API_AGENTS_TASK_PLACE_H

#include "core/store/store.h"
#include "mesos/executors.h"

struct task_place {
    const struct launch_plan *plan;
    const struct launch_process *process;
    const struct executor *executor; /* NULL: Docker's own, or one that is no longer configured */
    struct str executor_id, mesos_task_id;
};

/* Everything is in the arena. Returns NULL, or why there is no such sidecar. */
const char *task_place_find(const struct task *t, struct str sidecar, const struct executors *executors,
                            struct arena *a, struct task_place *ret);
struct str task_executor_id(const struct task *t, const struct executors *executors, struct arena *a);

/* Where the agent's file API has what the process sees at this path of its sandbox. */
struct str task_place_file(const struct task_place *p, struct str framework_id, struct str path, struct arena *a);
/* The sandbox of its executor there, with a slash at the end. In a task group, it is not that of the process. */
struct str task_place_executor_sandbox(const struct task_place *p, struct str framework_id, struct arena *a);
/* Whether the scheduler has put a secret or a file of its own at this path, which is therefore never served. Other
 * names of such a file are recognized by its status: sandbox_file_is_private(). */
bool task_place_hides(const struct task_place *p, struct str path);
/* The directory with secret files that are mounted for any user of an image to read. Unset if the task has none. */
struct str task_place_open_mounts(const struct task_place *p, struct str framework_id, struct arena *a);
/* Whether a directory entry is one of the scheduler's own. It is hidden wherever it is. */
bool sandbox_name_is_internal(struct str name);

/* The shell script that runs the words literally, with the task's variables. Without words it runs a shell.
 * terminal_type may be unset. Returns the unset str if the executor keeps its processes out of reach. */
struct str task_place_script(const struct task_place *p, const struct str *words, uint32_t n_words,
                             struct str terminal_type, struct arena *a);
/* The Unix user of the task's processes; unset if Docker chooses it. */
struct str task_place_user(const struct task_place *p, struct str executor_user);

#endif
