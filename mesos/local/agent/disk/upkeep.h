/* What keeps the work directory from filling up: the trimmer of output, in a child process; surveys of the tasks' use
 * of disk; and the removal of old sandboxes, destroyed volumes, leftover containers and unused images. */
#ifndef AURORA_MESOS_LOCAL_UPKEEP_H
#define AURORA_MESOS_LOCAL_UPKEEP_H

#include "mesos/local/agent/runner.h"

/* With this first argument, mesos-local is aurora-output. */
#define OUTPUT_MODE "--as-aurora-output"

struct upkeep;

/* It removes what an earlier mesos-local has left, so adoption must precede it. */
struct upkeep *upkeep_new(struct runner *r);
/* The last result of inventory.h. The call starts a new measurement if that is old. */
const struct inventory *upkeep_inventory(struct upkeep *u);
/* cb is called from the loop. The runner must last until then. */
void upkeep_close(struct upkeep *u, void (*cb)(void *arg), void *arg);

#endif
