/* The values that commands have replaced or deleted. They stay for 30 days, as sealed records that no job can read. */
#ifndef AURORA_CORE_SECRETS_DELETED_H
#define AURORA_CORE_SECRETS_DELETED_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature deleted_secrets_feature;

/* The place of a kept value among those of its secret. A value that a restore displaces goes last, so repeated restores
 * reach every one. */
enum kept_place { RESTORED_FIRST, RESTORED_LAST };

/* Keeps a copy of a stored secret, which the caller then replaces or removes. */
void deleted_secret_keep(struct sched *s, const struct api_stored_secret *secret, enum kept_place place);
/* The value that a restore takes. NULL: there is none. */
const struct api_feature_record *deleted_secret_find(struct sched *s, const struct api_stored_secret *secret);
/* Sets r->deleted, in `a`. An unset role or environment selects all. */
void deleted_secrets_list(const struct sched *s, struct str role, struct str environment, struct api_secrets_result *r,
                          struct arena *a);

#endif
