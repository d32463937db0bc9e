/* Tells the user of tasks that got SIGKILL while the subcommand was waiting for their jobs. */
#ifndef AURORA_ADMIN_CLIENT_LIB_FORCED_KILLS_H
#define AURORA_ADMIN_CLIENT_LIB_FORCED_KILLS_H

#include "admin/client/lib/rpc.h"

/* For each round of a wait. */
void forced_kills_watch(struct cluster *c, const struct api_job_key *job);
/* At the end of the subcommand: warns of the latest such task of each job. */
void forced_kills_report(void);

#endif
