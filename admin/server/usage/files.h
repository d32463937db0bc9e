/* The files of the history, in format 1: docs/reference/usage.md. Each series of rows has one, by its key
 * (core/usage/rows.h). An interval is a time since the epoch, divided by USAGE_INTERVAL_MS. All calls block. */
#ifndef AURORA_ADMIN_SERVER_USAGE_FILES_H
#define AURORA_ADMIN_SERVER_USAGE_FILES_H

#include "core/usage/rows.h"

enum { USAGE_KEY_BYTES = 1000 }; /* at most */

/* Merges the row with what the file has for the interval. It creates or repairs the file. Returns 0 or an errno. */
int usage_file_add(const char *directory, struct str key, int64_t interval, const struct usage_row *row);
void usage_file_delete(const char *directory, struct str key);

/* `row` is NULL if it is corrupt. */
typedef void usage_visitor(int64_t interval, const struct usage_row *row, void *arg);
/* Visits the stored rows from the interval `first` to before `end`, which is at most USAGE_INTERVALS later. */
void usage_file_read(const char *directory, struct str key, int64_t first, int64_t end, usage_visitor *visit,
                     void *arg);

/* Visits the key of each file, until `visit` returns false. It deletes the files whose key is corrupt. */
void usage_files_list(const char *directory, bool (*visit)(struct str key, void *arg), void *arg);

/* What a file stores in place of an enum problem_kind, whose numbers change between releases. */
uint16_t usage_problem_code(uint32_t kind);

#endif
