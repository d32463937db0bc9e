/* Finds the leading scheduler in ZooKeeper. */
#ifndef AURORA_ADMIN_CLIENT_LIB_LEADER_H
#define AURORA_ADMIN_CLIENT_LIB_LEADER_H

#include "core/base/buf.h"

/* Appends the URL of the scheduler that is advertised below `path`, such as "http://host:8081". If ZooKeeper names
 * none within a second, the schedulers that it named last are asked, and then ZooKeeper has 10 seconds in all. False:
 * no leader was found; the reason is in why. */
bool leader_find(const char *endpoints, const char *path, const char *ca_file, struct buf *ret_url, struct buf *why);

#endif
