/* `aurora-scheduler log new-group [--dry-run] [--force] FLAGS`: makes a surviving replica the only voter of a new log
 * with its entries (salvage.h), when a majority of the group is gone for good. Former members are rejected afterwards.
 *
 * It writes the group's record first, which keeps every old directory from starting, this one included. The entries
 * follow, and the identity comes last. So no scheduler can run on a half-changed directory, and the command can be
 * retried. */
#ifndef AURORA_ADMIN_TOOLS_NEW_GROUP_H
#define AURORA_ADMIN_TOOLS_NEW_GROUP_H

#include "admin/server/config/flags.h"

#include <stdio.h>

struct new_group_config {
    const struct flags *flags;
    struct storage *storage; /* the directory of -native_log_file_path, with metadata and a replica id */
    bool dry_run;            /* only report what would be kept and lost */
    bool force;              /* accept a replica that is unlisted or was kept out, and a failure to copy it */
    FILE *out;
};

/* Blocks. `why` explains a failure. */
int new_group(const struct new_group_config *c, struct buf *why);

#endif
