/* One measurement of the sandboxes and volumes of all running tasks, as the isolator disk/du makes it. A task above
 * its limit is killed, or without --enforce-disk warned once. */
#ifndef AURORA_MESOS_LOCAL_DISK_SURVEY_H
#define AURORA_MESOS_LOCAL_DISK_SURVEY_H

#include "mesos/local/agent/runner.h"

/* Measures in the thread pool, and calls cb from the loop. The runner must last until then. */
/* `notice` is a line about a container that exceeds its disk, or empty. */
void disk_survey_start(struct runner *r, void (*cb)(const char *notice, void *arg), void *arg);

#endif
