/* The response to /monitor/machine, which Mesos does not have: the real use of memory, CPUs and disks, and what uses
 * them. A request takes the three steps below. */
#ifndef AURORA_MESOS_LOCAL_MACHINE_USE_H
#define AURORA_MESOS_LOCAL_MACHINE_USE_H

#include "mesos/local/agent/runner.h"

struct machine_use;

/* On the loop. The result is in the arena. */
struct machine_use *machine_use_begin(struct runner *r, struct arena *a);
/* In the thread pool. */
void machine_use_measure(struct machine_use *m);
/* On the loop again. */
void machine_use_write(const struct machine_use *m, struct runner *r, const struct memory_census *census,
                       bool names_images, struct buf *out);

/* Appends an element of /monitor/statistics with the CPU time and memory of the whole machine. */
void machine_write_as_executor(double now_secs, struct buf *out);

/* Replaces the resident size of each process by its proportional share, which every view shows. Resident sizes count
 * shared pages once for each process, so those of a database can add up to more than the machine has. Mapped files are
 * left out, as in the machine's own figure and in that of Mesos. For the thread pool. */
void memory_census_apportion(struct memory_census *census);

#endif
