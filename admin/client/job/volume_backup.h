/* Waiting for off-site backups, for `aurora` and `aurora_admin`. */
#ifndef AURORA_ADMIN_CLIENT_JOB_VOLUME_BACKUP_H
#define AURORA_ADMIN_CLIENT_JOB_VOLUME_BACKUP_H

#include "admin/client/lib/rpc.h"

/* Follows backupOffsite to its end, and prints the outcome of each item. */
enum status backups_await_all(struct cluster *c);

#endif
