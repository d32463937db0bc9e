/* Finds the tasks that a lost log has left behind. A new log has no framework id, so Mesos registers it as another
 * framework, and keeps the earlier one's tasks running without a scheduler. */
#ifndef AURORA_ADMIN_SERVER_EARLIER_FRAMEWORK_H
#define AURORA_ADMIN_SERVER_EARLIER_FRAMEWORK_H

#include "admin/api/agents/agents.h"

struct earlier_framework;

/* `master` makes the calls. It and `name`, that of our framework, are borrowed. */
struct earlier_framework *earlier_framework_new(uv_loop_t *loop, const struct agents *master, struct str name);
/* After the loop has ended. NULL is allowed. */
void earlier_framework_free(struct earlier_framework *e);

/* A leader calls it every second while it is registered. */
void earlier_framework_tick(struct earlier_framework *e, struct str own_id);
/* The reason of the problem; unset if there is none. */
struct str earlier_framework_problem(const struct earlier_framework *e, struct arena *a);

#endif
