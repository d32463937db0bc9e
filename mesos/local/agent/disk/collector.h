/* Finds what can be deleted from the work directory: destroyed volumes, and old sandboxes. */
#ifndef AURORA_MESOS_LOCAL_COLLECTOR_H
#define AURORA_MESOS_LOCAL_COLLECTOR_H

#include "mesos/local/agent/run.h"

#define SANDBOXES "slaves/*/frameworks/*/executors"

/* While less than --gc-headroom is free, sandboxes and images stay only this long. */
enum { SHORT_GC_DELAY_MS = 10 * 60 * 1000 };

/* Searches in the thread pool. cb is called from the loop, with as many paths as fit on a command line. */
void collector_search(struct runner *r, void (*cb)(const struct words *paths, void *arg), void *arg);

#endif
