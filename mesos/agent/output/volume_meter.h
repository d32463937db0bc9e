/* Measures the persistent volumes in an agent's work directory. Mesos measures neither those of Docker nor idle
 * ones. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_VOLUME_METER_H
#define AURORA_MESOS_AGENT_OUTPUT_VOLUME_METER_H

#include "core/base/buf.h"
#include "mesos/agent/output/chore.h"

/* Zeroed at first, except for work_dir. It lasts as long as the process. */
struct volume_meter {
    const char *work_dir;
    struct buf lines;      /* of the last complete measurement, for the status file */
    struct buf next_lines; /* the chore's */
    struct chore chore;
    int64_t due_ms;
};

/* Returns whether a measurement has completed. Does not wait. */
bool volume_meter_tick(struct volume_meter *m, int64_t now_ms);

#endif
