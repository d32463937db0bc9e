/* The command line of `aurora-scheduler log new-group FLAGS` (new_group.h). FLAGS is the scheduler's own: it names the
 * directory, the ZooKeeper servers with the credentials, and the log's group.
 *
 * Blocks. Locks the directory. Requests to ZooKeeper time out after -zk_connection_timeout. */
#ifndef AURORA_ADMIN_TOOLS_GROUPTOOL_H
#define AURORA_ADMIN_TOOLS_GROUPTOOL_H

#include <stdbool.h>
#include <stdio.h>

/* Whether the arguments of the process name this command. */
bool grouptool_wants(int argc, const char *const *argv);
/* Returns the exit status: 0 for success; 2 for wrong arguments; 3 if the change was refused or failed. */
int grouptool(int argc, const char *const *argv, FILE *out, FILE *err);

#endif
