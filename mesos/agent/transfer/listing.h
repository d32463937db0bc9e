/* Evidence that no file of the working directory has changed since its last copy: a digest of the names, inodes,
 * sizes, modes, owners and times of all that a copy would have. No program can change a file and keep its ctime. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_LISTING_H
#define AURORA_MESOS_AGENT_TRANSFER_LISTING_H

#include "mesos/agent/transfer/files.h"

struct listing {
    int64_t digest;      /* positive; 0: a part could not be listed, so it proves nothing */
    bool has_fine_times; /* the file system stores fractions of a second */
};

/* It opens no file, and its memory does not grow with their number. */
struct listing listing_take(const struct copy_options *o);
/* To be called before the files are read. Each write that the reader may miss will then change the next digest.
 * Returns the digest that describes such a copy, which may be 0. */
int64_t listing_settle(struct listing l);

#endif
