/* What other subcommands need of `aurora app`. */
#ifndef AURORA_ADMIN_CLIENT_JOB_APP_H
#define AURORA_ADMIN_CLIENT_JOB_APP_H

#include "admin/client/lib/keys.h"

/* Does what `aurora app status` does. */
enum status app_show_status(const struct job_key *key);

#endif
