/* Translates between a run and its file in the task store (disk/task_store.h), with which the next mesos-local adopts
 * its container or reports its end. Only a server stores runs; elsewhere the writing functions do nothing. */
#ifndef AURORA_MESOS_LOCAL_STORED_RUN_H
#define AURORA_MESOS_LOCAL_STORED_RUN_H

#include "mesos/local/agent/disk/task_store.h"
#include "mesos/local/agent/run.h"

/* Stores a run that has just been launched, if the disk has room. */
void stored_run_begin(struct run *run, uint64_t sequence);
/* Adds what was prepared for its container. It precedes the creation. False, with a reason in err_text. */
bool stored_run_add_place(struct run *run, struct buf *err_text);
/* Stores what has changed since: its container's progress, its health, a kill, its outcome. */
void stored_run_update(const struct run *run);

/* Why the task cannot have survived the last mesos-local, as the message of its end. NULL if it may have. */
const char *stored_run_why_gone(struct stored_task task);
/* Fills in the sandbox of a new run, and the rest that stored_run_add_place() has stored, except for its names. */
void stored_run_restore_place(struct run *run, const Mesos__Stored__Place *place);
struct container_progress stored_run_container_progress(const Mesos__Stored__Progress *progress);
/* What is left of the grace period of a task that is being killed. */
int64_t stored_run_grace_left_ms(const Mesos__Stored__Progress *progress);

#endif
