/* Tasks that still have the value that a stored secret had before it was last set. */
#ifndef AURORA_CORE_STATUS_OLDER_SECRETS_H
#define AURORA_CORE_STATUS_OLDER_SECRETS_H

#include "core/sched/sched_impl.h"

bool task_has_older_secret(const struct task *t, const struct api_stored_secret *secret);

/* False if the service has no such task among those that are examined. The notice is in the arena. Adds the work done
 * to *looks. */
bool older_secret_notice_of(const struct sched *s, const struct job *j, struct arena *a, uint32_t *looks,
                            struct api_cluster_notice *ret);

#endif
