/* What an operator is told about the stored secrets of a backup, whose keys are not in it. */
#ifndef AURORA_ADMIN_SERVER_BACKUP_BACKUP_SECRETS_H
#define AURORA_ADMIN_SERVER_BACKUP_BACKUP_SECRETS_H

#include "core/base/limits.h"
#include "core/store/secret_records.h"

/* The ids of the keys that the secrets need. Returns their number. */
uint32_t backup_secrets_keys(const struct store *backup, struct str ids[LIMIT_SECRET_KEYS]);

/* Each returns a sentence or two, which are unset if there is nothing to say. */
/* How many secrets a backup of this state has, and which keys they need. */
struct str backup_secrets_text(const struct store *backup, struct arena *a);
/* How many of the present secrets a restore would delete or set back. */
struct str backup_secrets_loss_text(const struct store *backup, const struct store *present, struct arena *a);

#endif
