/* The passwords of routes, as edges get them. */
#ifndef AURORA_ADMIN_SERVER_CERTIFICATES_ROUTE_LOGINS_H
#define AURORA_ADMIN_SERVER_CERTIFICATES_ROUTE_LOGINS_H

#include "admin/server/config/secret_keys.h"
#include "core/sched/sched.h"
#include "core/store/store.h"

/* Sets the salt and the hashes from the job's stored secret. Without a readable one, it sets neither. */
void route_logins_fill(const struct store *store, const struct secret_keys *keys, struct api_route_logins *logins,
                       struct arena *a);
/* Appends a line for each password of the task's routes that lets no visitor in, or not all. */
void route_logins_warn(const struct store *store, const struct secret_keys *keys, const struct api_task_config *task,
                       struct buf *lines);
/* Sets or ends the problem route_locked of the next few jobs. `position` is empty at first, and says where to go on. */
void route_logins_look(struct sched *s, const struct secret_keys *keys, struct buf *position, int64_t now_ms);

#endif
