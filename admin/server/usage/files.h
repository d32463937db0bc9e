/* The files of the history, in format 1: docs/reference/monitoring.md. Each series of rows has one, by its key
 * (core/usage/rows.h). An interval is a time since the epoch, divided by USAGE_INTERVAL_MS. All calls block.
 *
 * A directory has the rows that its scheduler has recorded, and below it a *mirror* of that of each other scheduler.
 * Reading, listing and deleting cover all of them. */
#ifndef AURORA_ADMIN_SERVER_USAGE_FILES_H
#define AURORA_ADMIN_SERVER_USAGE_FILES_H

#include "core/base/buf.h"
#include "core/usage/rows.h"

enum { USAGE_KEY_BYTES = 1000 }; /* at most */
enum { USAGE_NAME_DIGITS = 32 };

/* The caller frees it. */
char *usage_directory(const char *log_directory);

/* Merges the row with what the file has for the interval. It creates or repairs the file. Returns 0 or an errno. */
int usage_file_add(const char *directory, struct str key, int64_t interval, const struct usage_row *row);
void usage_file_delete(const char *directory, struct str key);

/* `row` is NULL if it is corrupt. */
typedef void usage_visitor(int64_t interval, const struct usage_row *row, void *arg);
/* Visits the stored rows from the interval `first` to before `end`, which is at most USAGE_INTERVALS later. */
void usage_file_read(const char *directory, struct str key, int64_t first, int64_t end, usage_visitor *visit,
                     void *arg);

/* Visits the key of each file, until `visit` returns false. A key may come more than once. It deletes the files whose
 * key is corrupt, and those of a mirror that is too old to have a row. */
void usage_files_list(const char *directory, bool (*visit)(struct str key, void *arg), void *arg);

/* Appends the first of this scheduler's own files whose name follows `name`, and sets `name` to its. False: there is
 * none. */
bool usage_file_next(const char *directory, char name[static USAGE_NAME_DIGITS], struct buf *out);
/* Puts such a file into the mirror of a replica, and returns its key, which points into it. Unset on failure. */
struct str usage_file_mirror(const char *directory, uint64_t replica, struct str file);

#endif
