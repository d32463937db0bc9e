/* A consistent copy of an SQLite database that a task may be writing. It opens the task's files only for reading, and
 * creates none beside them. Paths are below the working directory. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_SQLITE_COPY_H
#define AURORA_MESOS_AGENT_TRANSFER_SQLITE_COPY_H

#include "mesos/agent/transfer/files.h"

/* Whether a file that begins with these bytes is a database. */
bool sqlite_has_header(const void *bytes, size_t n);
/* Whether it is the journal, the log or the index of a database, whose copy needs none of them. */
bool sqlite_is_side_file(const char *path);
/* Returns the copy as a file without a name, on the same disk. -1: r->error is set, or the database has vanished. */
int sqlite_copy(const char *path, struct copy_result *r);

#endif
