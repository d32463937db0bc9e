/* Keeps the process that reads or writes the files of a volume from reaching any others. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_CONFINE_H
#define AURORA_MESOS_AGENT_TRANSFER_CONFINE_H

#include "mesos/agent/transfer/files.h"

/* Opens the files of `o` that lie outside, and makes the directory the root and the working directory. It fails for a
 * sender if the volume is known to lack files of its job. */
bool confine_to_volume(const char *directory, struct copy_options *o, struct copy_result *r);

#endif
