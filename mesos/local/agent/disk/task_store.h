/* The tasks of a server whose end the scheduler has not acknowledged, each in a file WORK_DIR/tasks/TASK_ID.
 *
 * A file has two messages of mesos/stored_task.proto, each after its length and its checksum. The progress comes first,
 * in a slot of fixed size. It is overwritten in place, which works on a full disk, and which no signal interrupts.
 * Nothing is synced: no task outlasts a crash of the machine, and one without a file is reported as lost. */
#ifndef AURORA_MESOS_LOCAL_TASK_STORE_H
#define AURORA_MESOS_LOCAL_TASK_STORE_H

#include "core/base/arena.h"

#include "mesos/stored_task.pb-c.h"

/* The longest message of an outcome for which the slot has room. */
enum { STORED_MESSAGE_BYTES = 1500 };

struct stored_task {
    const Mesos__Stored__Launch *launch;
    const Mesos__Stored__Progress *progress;
};

/* Creates or replaces the task's file. False, with errno. */
bool task_store_write(const char *work_dir, struct stored_task task);
/* Does nothing if the task has no file. */
void task_store_update(const char *work_dir, const char *task_id, const Mesos__Stored__Progress *progress);
void task_store_remove(const char *work_dir, const char *task_id);
/* All tasks, in the order of their launches. A corrupt file is logged and removed. */
struct stored_task *task_store_read(const char *work_dir, struct arena *a, size_t *ret_n);

#endif
