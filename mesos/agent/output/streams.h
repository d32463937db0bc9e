/* Which files of a sandbox are output. This is where the trimmer decides what root may change.
 *
 * A stream is a regular file with a single name, `stdout` or `stderr`, that is reached without a symbolic link or a
 * mount, in a place where Mesos or Thermos puts output. From then on only its descriptor is used, so nothing that the
 * job does to names can put another file in its place. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_STREAMS_H
#define AURORA_MESOS_AGENT_OUTPUT_STREAMS_H

#include "mesos/agent/output/checkpoint.h"

#include <sys/types.h>

enum { MAX_STREAMS = 2 * CHECKPOINT_MAX_TASKS + 64 };

struct stream {
    int fd; /* O_PATH: opening it has no effect on a device, a FIFO or a lease */
    ino_t inode;
    int64_t bytes; /* allocated, when it was last measured */
    char *name;    /* TASK.stdout or TASK.stderr for a task's own stream; NULL for others, such as a session's */
    /* Of a task's own stream, in the executor's sandbox: where readers look for it, and for its times. Both are NULL
     * until that is known, and do not change afterwards. */
    char *path, *times_name;
};

/* A zeroed set is empty. */
struct streams {
    struct stream v[MAX_STREAMS];
    uint32_t n;
};

/* Brings the set up to date. A task's own streams stay in it, even if renamed or deleted, and get links unless
 * links_dir is NULL. Returns whether it has both streams of every task. */
bool streams_find(struct streams *s, const struct checkpoint *c, const char *links_dir);
/* Adds streams that were deleted before they were found, and that a process still has open. Reads all of /proc. */
void streams_find_deleted(struct streams *s, const struct checkpoint *c);
void streams_close(struct streams *s);

/* Updates `bytes`, and returns their sum. It does not wait for a writer. */
int64_t streams_measure(struct streams *s);
bool streams_have(const struct streams *s, ino_t inode);
/* A task's own "stdout" or "stderr", or NULL. */
const struct stream *streams_of_task(const struct streams *s, const char *task, const char *name);
/* Returns a new descriptor for reading or writing, or -1. */
int stream_open(const struct stream *s, int flags);
/* The offset after the last newline between two offsets of an open stream, or -1 if there is none. */
int64_t stream_line_start(int fd, int64_t from, int64_t to);

#endif
