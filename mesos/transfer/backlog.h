/* The entries that the packer has found. An archive gets the regular files last, in the order of their modification.
 *
 * restic cuts an archive into chunks of at least 512 KB, and stores each changed chunk again. In this order all
 * new files are at the end, and the chunks before them stay the same from night to night. */
#ifndef AURORA_MESOS_TRANSFER_BACKLOG_H
#define AURORA_MESOS_TRANSFER_BACKLOG_H

#include "core/base/buf.h"

#include <sys/stat.h>

/* A zeroed one is empty. */
struct backlog {
    struct buf entries; /* an array */
    struct buf paths;   /* each ends with NUL */
    size_t max_bytes;   /* of both */
    bool is_full;       /* it has reached that limit, and lacks entries */
};

enum backlog_kind { BACKLOG_ABSENT, BACKLOG_FILE, BACKLOG_DIRECTORY, BACKLOG_OTHER };

/* Returns the entry's kind, which is BACKLOG_ABSENT if the backlog is full. */
enum backlog_kind backlog_add(struct backlog *b, const char *path, const struct stat *st);

void backlog_sort_by_time(struct backlog *b);
/* The path of the next regular file, or NULL. *position starts at 0. */
const char *backlog_next_file(const struct backlog *b, size_t *position);

void backlog_sort_by_path(struct backlog *b);
/* The backlog must be sorted by path. */
enum backlog_kind backlog_find(const struct backlog *b, const char *path);

void backlog_release(struct backlog *b);

#endif
