/* The secrets that a destruction has deleted. They stay for 30 days, as sealed records that no job can read. */
#ifndef AURORA_CORE_SECRETS_DELETED_H
#define AURORA_CORE_SECRETS_DELETED_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature deleted_secrets_feature;

/* Keeps a copy of a stored secret, which the caller then removes. */
void deleted_secret_keep(struct sched *s, struct str role, struct str environment, struct str name);
/* NULL: there is none. */
const struct api_feature_record *deleted_secret_find(struct sched *s, struct str role, struct str environment,
                                                     struct str name);
/* Sets r->deleted, in `a`. An unset role or environment selects all. */
void deleted_secrets_list(const struct sched *s, struct str role, struct str environment, struct api_secrets_result *r,
                          struct arena *a);

#endif
