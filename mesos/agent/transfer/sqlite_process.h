/* Runs SQLite on open files, in a child process that has the ids of `owner` if this one is root.
 *
 * SQLite gets no path, because even a read-only connection creates a -wal and a -shm, and may rebuild the -shm under a
 * writer. It writes only `target`, and takes no locks: the caller keeps the other files from changing. Both functions
 * return the error, or NULL. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_SQLITE_PROCESS_H
#define AURORA_MESOS_AGENT_TRANSFER_SQLITE_PROCESS_H

#include <sys/stat.h>

/* Descriptors. -1: there is no such file. */
struct sqlite_files {
    int database, journal, log;
};

/* The error for a database whose journal has an unfinished transaction. */
extern const char SQLITE_NEEDS_ROLLBACK[];

/* Fills the empty `target` with the database and the commits in its log. */
const char *sqlite_back_up(const struct sqlite_files *source, const struct stat *owner, int target);
/* Undoes the journal's transaction in `target`, which has the bytes of the journal's database. */
const char *sqlite_roll_back(int journal, const struct stat *owner, int target);

#endif
