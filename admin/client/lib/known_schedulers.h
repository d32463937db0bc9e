/* The schedulers that ZooKeeper named last, so that the client finds the leader while ZooKeeper is down. They are
 * cached in $XDG_CACHE_HOME/aurora (default ~/.cache/aurora), in one file for each ensemble and path, with one URL a
 * line. A cache that cannot be read or written is no error. */
#ifndef AURORA_ADMIN_CLIENT_LIB_KNOWN_SCHEDULERS_H
#define AURORA_ADMIN_CLIENT_LIB_KNOWN_SCHEDULERS_H

#include "core/base/buf.h"

void known_schedulers_save(const char *endpoints, const char *path, const char *urls);
/* Appends the URL of the cached scheduler that says that it leads. False: none does. */
bool known_schedulers_find_leader(const char *endpoints, const char *path, const char *ca_file, struct buf *ret_url);

#endif
