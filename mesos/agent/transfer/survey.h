/* The regular files and directories that exist when an export begins.
 *
 * restic cuts an archive into chunks of at least 512 KB, and stores each changed chunk again. So an archive has its
 * files in the order of their age: new ones come last, and the chunks before them stay the same from night to night. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_SURVEY_H
#define AURORA_MESOS_AGENT_TRANSFER_SURVEY_H

#include "mesos/agent/transfer/files.h"

#include "core/base/buf.h"

#include <sys/stat.h>

struct surveyed {
    /* These wrap for times outside 1970 to 2554, which still have a stable order. */
    uint64_t written_ns; /* of its creation or its modification, whichever is later */
    uint64_t modified_ns;

    uint32_t path; /* the offset in survey.paths */
    uid_t uid;
    gid_t gid;
    uint16_t mode;
    bool is_packed;
};

/* A zeroed one is empty. */
struct survey {
    struct surveyed *entries;
    size_t n;
    int64_t archive_bytes; /* an estimate, for the progress bar; 0: unknown */

    struct buf memory; /* of the entries */
    struct buf paths;  /* each ends with NUL */
    size_t max_bytes;  /* of both */
    const struct copy_options *options;
};

/* Lists the working directory, oldest first. After an error or at the limit of memory, the rest is left out, but no
 * entry lacks its parents. It skips what the copy leaves out. */
void survey_take(struct survey *s, const struct copy_options *o);
const char *survey_path(const struct survey *s, const struct surveyed *e);

void survey_sort_by_path(struct survey *s);
/* The survey must be sorted by path. Returns NULL if it lacks this one. */
struct surveyed *survey_find(const struct survey *s, const char *path);

void survey_release(struct survey *s);

#endif
