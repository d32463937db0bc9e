/* The response to /monitor/machine, which Mesos does not have: the real use of memory, CPUs and disks, and what uses
 * them. A request takes the three steps below. */
#ifndef AURORA_MESOS_LOCAL_MACHINE_USE_H
#define AURORA_MESOS_LOCAL_MACHINE_USE_H

#include "mesos/local/agent/runner.h"

struct machine_use;

/* On the loop. The result is in the arena. */
struct machine_use *machine_use_begin(struct runner *r, struct arena *a);
/* In the thread pool. It also replaces the memory of each process by its proportional share. */
void machine_use_measure(struct machine_use *m, struct memory_census *census);
/* On the loop again. */
void machine_use_write(const struct machine_use *m, struct runner *r, const struct memory_census *census,
                       bool names_images, struct buf *out);

#endif
