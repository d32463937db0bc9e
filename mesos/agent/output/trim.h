/* How much output a sandbox may keep, and the removal of the rest. core/launch/output_mark.h has the format. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_TRIM_H
#define AURORA_MESOS_AGENT_OUTPUT_TRIM_H

#include "mesos/agent/output/streams.h"

struct output_allowance {
    int64_t limit_bytes; /* more output than this is trimmed... */
    int64_t keep_bytes;  /* ...to this */
    int64_t room_bytes;  /* with more than this, an agent would kill the task for its output */
};

/* `file_bytes` is all that counts as `disk`, except output. */
struct output_allowance output_allowance(int64_t disk_bytes, int64_t file_bytes);

/* Whether a stream has more than what always stays, when it was last measured. */
bool trim_can_gain(const struct streams *s);
/* Shortens the largest streams until all have keep_bytes together. The first and the last 64 KB of each stay. This can
 * wait for the disk, and for a writer. Returns 0, or the errno of a failure. */
int trim_streams(struct streams *s, int64_t keep_bytes);

/* Tries what trimming needs of the kernel and of the directory's file system. `fd` is a writable file there, shorter
 * than OUTPUT_HEAD_BYTES. Returns 0 or an errno. */
int trim_probe(const char *directory, int fd);

#endif
