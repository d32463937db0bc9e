/* Finds the containers that write into Docker's anonymous volumes what their users take for `data` or `storage`. It
 * asks the kernel, and sees only the processes that its user may examine. */
#ifndef AURORA_MESOS_OUTPUT_OUTSIDE_H
#define AURORA_MESOS_OUTPUT_OUTSIDE_H

#include "core/base/buf.h"

/* Appends an outside_line (core/launch/output_status.h) for each such task of this work directory. It may block. */
void outside_find(const char *work_dir, struct buf *lines);

#endif
