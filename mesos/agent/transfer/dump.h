/* Runs the script of a dump in a task, with the framed dump (net/dump_frame.h) on `fd`. For a process that does nothing
 * else, and has the variables of program.h. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_DUMP_H
#define AURORA_MESOS_AGENT_TRANSFER_DUMP_H

#include "mesos/agent/transfer/files.h"

/* The files of the volume that the dump does not cover follow it. It gets its last line only if all has succeeded. */
bool dump_save(int fd, const char *volume, const struct copy_options *o, struct copy_result *r);
bool dump_load(int fd, const char *volume, const struct copy_options *o, struct copy_result *r);

#endif
