/* What an agent has recorded about an executor and its tasks, below WORK_DIR/meta. No job can write there, so this is
 * the only source of names and limits. Aurora gives each instance an executor of its own, which runs once. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_CHECKPOINT_H
#define AURORA_MESOS_AGENT_OUTPUT_CHECKPOINT_H

#include "core/base/arena.h"
#include "core/base/limits.h"

/* Below the work directory: the directories with an entry for each executor. */
#define CHECKPOINT_EXECUTORS "meta/slaves/*/frameworks/*/executors"
/* In the directory of a run that has terminated. */
#define CHECKPOINT_SENTINEL "executor.sentinel"

enum { CHECKPOINT_MAX_TASKS = 1 + LIMIT_TASK_SIDECARS };

struct checkpoint {
    struct arena arena;
    const char *container; /* the id of the executor's */
    const char *run;       /* the directory of these records */
    const char *sandbox;   /* the executor's */
    const char *layer;     /* what the task has written into its image, which counts as `disk`; it may not exist */
    struct str job;        /* ROLE/ENVIRONMENT/NAME */
    int64_t disk_bytes;    /* without volumes */
    const char *volume_id; /* NULL: it has no persistent volume */
    int64_t volume_bytes;
    bool is_group; /* each task has a sandbox of its own, inside the executor's */
    const char *main_task;
    const char *tasks[CHECKPOINT_MAX_TASKS]; /* the ids of the main process and of the sidecars */
    uint32_t n_tasks;
};

enum checkpoint_result {
    CHECKPOINT_INCOMPLETE, /* the agent is still writing it, or removing it */
    CHECKPOINT_FOREIGN,    /* of another framework */
    CHECKPOINT_READ,
};

/* `executor` is the path of an entry of CHECKPOINT_EXECUTORS. The caller releases *ret, whatever the result. */
enum checkpoint_result checkpoint_read(const char *work_dir, const char *executor, struct checkpoint *ret);
void checkpoint_release(struct checkpoint *c);

bool checkpoint_has_terminated(const char *work_dir, const char *executor);
bool checkpoint_was_killed_for_disk(const struct checkpoint *c);
/* Overwrites the output of `docker inspect` in a terminated task's status updates, since it has the variables. */
void checkpoint_blank_containers(const struct checkpoint *c);

/* Appends a protobuf message to a file, in an agent's format, and creates the directories. For mesos-local. */
bool checkpoint_append(const char *path, const void *message);

#endif
