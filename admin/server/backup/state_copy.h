/* The off-site copy of the state: all that `aurora-setup restore` needs, apart from users' data. It is a tar archive,
 * whose members docs/reference/offsite.md lists. It has keys in plain text, so it is never written to a disk. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_STATE_COPY_H
#define AURORA_ADMIN_SERVER_BACKUP_STATE_COPY_H

#include "admin/server/config/flags.h"

#include <stdatomic.h>

/* Writes the archive to a blocking fd, on any thread. backup_name is that of a file in -backup_dir. A file that cannot
 * be read fails the whole copy. On failure err_text gets one line; ERR_CLOSED if *cancel was set meanwhile. */
int state_copy_write(const struct flags *flags, const char *backup_name, int fd, const atomic_bool *cancel,
                     struct buf *err_text);

#endif
