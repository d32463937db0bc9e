/* The directory in which the unpacker creates entries.
 *
 * A new entry changes its directory's time, inherits its default ACL, and needs write permission. libarchive therefore
 * sets these at the end, and keeps every directory in memory until then. Here a directory gets them at once. They are
 * set aside while it is the parent, which takes constant memory for any order of entries. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_PARENT_H
#define AURORA_MESOS_AGENT_TRANSFER_PARENT_H

#include "mesos/agent/transfer/acl.h"

#include "core/base/buf.h"

/* A zeroed one has no directory. The caller releases `path`. */
struct parent {
    bool is_open;
    int fd;
    struct buf path;
    struct stat saved;
    struct acl default_acl;
};

/* Leaves the last directory, and enters the one that has this entry, if that exists. Both return false after an error
 * in errno. */
bool parent_enter(struct parent *p, const char *entry);
bool parent_leave(struct parent *p);
/* Opens the entry of the last parent_enter(), without following a link or "..". Returns -1 on failure. */
int parent_open_entry(const struct parent *p, const char *entry, int flags);

#endif
