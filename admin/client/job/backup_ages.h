/* How old the off-site backups are, in the words of `volume list` and `check`. */
#ifndef AURORA_ADMIN_CLIENT_JOB_BACKUP_AGES_H
#define AURORA_ADMIN_CLIENT_JOB_BACKUP_AGES_H

#include "admin/client/lib/tasks.h"

/* Sentences in client.arena: one for each of r's off-site items, or without -offsite_file one that names the data. */
struct texts backup_ages(const struct cluster *c, const struct api_volumes_result *r);
/* A sentence that names the production data that has never had a backup and gets none, or NULL. */
const char *backup_lacking_in_production(const struct cluster *c, const struct api_volumes_result *r);

#endif
