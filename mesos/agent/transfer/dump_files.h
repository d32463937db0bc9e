/* The files that follow a dump: a tar archive in lines of base64 (net/dump_frame.h). A child process, whose root
 * directory is the volume, reads or writes the files. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_DUMP_FILES_H
#define AURORA_MESOS_AGENT_TRANSFER_DUMP_FILES_H

#include "mesos/agent/transfer/files.h"
#include "net/archive_sum.h"

/* Writes the lines for the files outside o->cover to `fd`, and adds them to the sum. */
bool dump_files_write(int fd, struct dump_sum *sum, const char *volume, const struct copy_options *o,
                      struct copy_result *r);
/* Unpacks the lines in `pending` and in the rest of `fd`, except for o->cover. It adds what it reads to the sum. */
bool dump_files_read(int fd, struct buf *pending, struct archive_sum *sum, const char *volume,
                     const struct copy_options *o, struct copy_result *r);

#endif
