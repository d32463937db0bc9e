/* aurora_admin offsite_backup_now */
#include "admin/client/job/volume_backup.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"

static enum status back_up_all(struct cluster *c)
{
    enum status st = rpc_do(c, API_METHOD_BACKUP_OFFSITE, &(struct api_backup_offsite_args){ 0 }, RPC_REPEAT);
    return st ? st : backups_await_all(c);
}

const struct verb admin_offsite_backup_now = {
    .name = "offsite_backup_now",
    .summary = "Copy the state and all scheduled data off-site, and wait",
    .description = "Instances with `while: stopped` are stopped for their copies, one at a time. The state goes last. "
                   "The command fails if any copy does.",
    .options = admin_options,
    .run_in = back_up_all,
};
