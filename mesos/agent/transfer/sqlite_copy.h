/* A consistent copy of an SQLite database that a task may be writing. It opens the task's files only for reading, and
 * creates none beside them. Paths are below the working directory. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_SQLITE_COPY_H
#define AURORA_MESOS_AGENT_TRANSFER_SQLITE_COPY_H

#include "mesos/agent/transfer/files.h"
#include "mesos/agent/transfer/sqlite_process.h"

/* Whether a file that begins with these bytes is a database. */
bool sqlite_has_header(const void *bytes, size_t n);
/* Whether it is the journal, the log or the index of a database, which are not copied as files of their own. */
bool sqlite_is_side_file(const char *path);

/* The error for a disk on which no second copy of the database can be made. */
extern const char SQLITE_NO_ROOM[];

/* *ret_fd gets the copy as a file without a name, on the same disk. Returns the error, or NULL. */
const char *sqlite_copy(const char *path, int *ret_fd);

/* ---- without a second copy ---- */

/* The start of a journal or a log. SQLite changes it before it overwrites or drops any record that counts. */
struct sqlite_side_header {
    uint8_t bytes[32];
};

/* A database whose own files are read. No lock is held meanwhile, so a slow reader delays no writer. */
struct sqlite_reading {
    struct sqlite_files files;
    struct stat st;
    struct sqlite_side_header journal, log;
};

/* Returns the error, or NULL. The caller then reads the database, and after it the journal and the log. */
const char *sqlite_begin_reading(const char *path, struct sqlite_reading *ret);
/* Closes the files. Returns whether what was read is of one moment, from which SQLite recovers as after a crash. */
bool sqlite_end_reading(const struct sqlite_reading *r);

#endif
