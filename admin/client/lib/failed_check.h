/* Why a health check has failed.
 *
 * Mesos tells a scheduler only that it has. The cause is in the log of the task's executor, which the client reads
 * like any output. So it takes that permission, and the scheduler stores and publishes nothing of it. */
#ifndef AURORA_ADMIN_CLIENT_LIB_FAILED_CHECK_H
#define AURORA_ADMIN_CLIENT_LIB_FAILED_CHECK_H

#include "admin/client/lib/rpc.h"

/* The cause of the task's latest failed check, in a sentence or two that may contain the task's own text. Unset if
 * none is found; *ret_error then says why the log cannot be read, or is NULL. */
struct str failed_check_find(struct cluster *c, struct str task_id, struct arena *a, const char **ret_error);

#endif
