/* What uses a task's `disk`, measured as an agent does: the allocated blocks of its sandbox and of its image's writable
 * layer, without volumes. Measuring visits every file, so it can take long. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_DISK_USE_H
#define AURORA_MESOS_AGENT_OUTPUT_DISK_USE_H

#include "core/base/buf.h"
#include "mesos/agent/output/streams.h"

enum { DISK_USE_LARGEST = 3, DISK_USE_NAME_BYTES = 80 };

struct disk_use {
    int64_t output_bytes, file_bytes;
    time_t recent_since;  /* set by the caller */
    int64_t recent_bytes; /* of those files, the ones that have changed since then */
    /* Files and directories at the top of a task's sandbox or image, in descending order. */
    struct disk_user {
        char name[DISK_USE_NAME_BYTES];
        int64_t bytes;
    } largest[DISK_USE_LARGEST];
    bool is_partial; /* a directory could not be read */
};

/* `layer` is that of struct checkpoint, or NULL. Uses only the inodes of the streams. */
struct disk_use disk_use_measure(const char *sandbox, const char *layer, const struct streams *output);

/* Adds the upper directory of an overlay that is a container's root. */
void disk_use_add_layer(struct disk_use *use, const char *directory);

static inline int64_t disk_use_total(const struct disk_use *use)
{
    return use->output_bytes + use->file_bytes;
}

/* Appends "output 1.0 MB, files 150.0 MB (cache/ 120.0 MB, core 30.0 MB)". Odd names are quoted and escaped. */
void disk_use_write(struct buf *out, const struct disk_use *use);

#endif
