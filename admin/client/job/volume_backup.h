/* Waiting for off-site backups and choosing among their copies, for `aurora` and `aurora_admin`. */
#ifndef AURORA_ADMIN_CLIENT_JOB_VOLUME_BACKUP_H
#define AURORA_ADMIN_CLIENT_JOB_VOLUME_BACKUP_H

#include "admin/client/job/transfer_watch.h"

/* Follows backupOffsite to its end, and prints the outcome of each item. */
enum status backups_await_all(struct cluster *c);

/* The options --id and --at. With neither, the newest copy is chosen. */
struct copy_choice {
    const char *id;
    int64_t before_ms;
    bool may_be_new; /* the scheduler may make a dump, so none need exist */
};
/* The parser of --at, into before_ms. */
bool parse_copy_time(const char *text, void *to, struct buf *why);
/* Chooses one of the copies of `source`, which has its cluster, and says which. */
enum status backups_choose(const struct verb *v, const struct transfer_watch *source, struct copy_choice choice,
                           struct str *ret_id);

#endif
