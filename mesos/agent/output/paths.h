/* Opening and listing files, also where a job controls the names. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_PATHS_H
#define AURORA_MESOS_AGENT_OUTPUT_PATHS_H

#include "core/base/arena.h"

#include <dirent.h>
#include <glob.h>
#include <limits.h>
#include <sys/stat.h>

#define MEGABYTE ((int64_t)1 << 20)

struct path {
    char text[PATH_MAX];
};
/* Empty if it is too long, so that a call with it fails. */
struct path path_format(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Opens a path below `directory`. Follows no symbolic link and enters no mount, so it reaches no volume. Returns -1 on
 * failure. */
int path_open_beneath(int directory, const char *path, int flags);
/* The same for a directory. NULL on failure. */
DIR *path_list_beneath(int directory, const char *path);
/* The next name other than "." and "..", or NULL. */
const char *path_next_name(DIR *list);

/* The last component of a symbolic link's target, or NULL. */
const char *path_link_name(int directory, const char *path, struct arena *a);

/* The paths that match `pattern` below `directory`, whose own name is no pattern. It follows links, so it is only for
 * directories that no job can write. The caller calls globfree(). */
glob_t path_glob(const char *directory, const char *pattern);
/* The persistent volumes in a work directory whose ids match the pattern. */
glob_t path_glob_volumes(const char *work_dir, const char *id_pattern);
/* The element of gl_pathv with this path, or NULL. */
char **path_glob_find(const glob_t *paths, const char *path);

/* Create the missing directories above an absolute path, and the second also that itself. */
bool path_make_parents(const char *path);
bool path_make_directory(const char *path);

/* A path that leads to an open file, whatever has happened to its names. */
struct descriptor_path {
    char text[32];
};
struct descriptor_path path_of_descriptor(int fd);

/* The reserve is for the agent, and for the tasks that stay within their sizes. Both are 0 if they are unknown. */
struct disk_space {
    int64_t free_bytes, reserve_bytes;
};
struct disk_space disk_space_of(const char *path);

/* What `du`, and so an agent, counts for a file. */
static inline int64_t allocated_bytes(const struct stat *st)
{
    return (int64_t)st->st_blocks * 512;
}

#endif
