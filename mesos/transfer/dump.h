/* Runs the script of a dump in a task, with the framed dump (net/dump_frame.h) on `fd`. For a process that does nothing
 * else, and has the variables of program.h. */
#ifndef AURORA_MESOS_TRANSFER_DUMP_H
#define AURORA_MESOS_TRANSFER_DUMP_H

#include "mesos/transfer/files.h"

/* The dump gets its last line only if the job's command has succeeded. */
bool dump_save(int fd, struct copy_result *r);
bool dump_load(int fd, const char *volume, struct copy_result *r);

#endif
