/* `health.unavailable_after`: the failed checks that leave an available instance available.
 *
 * Mesos reports each failure, but not how many there have been in a row. The leader counts them in memory, so the next
 * leader begins again at 0. */
#ifndef AURORA_CORE_TASKS_FAILED_CHECKS_H
#define AURORA_CORE_TASKS_FAILED_CHECKS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature failed_checks_feature;

/* Counts the result of a check in an update of a task or a sidecar. Returns the health that counts:
 * HEALTH_UNKNOWN for a failure that is tolerated, and otherwise that of the update. */
enum task_health failed_checks_count(struct sched *s, const struct status_update *u);
/* Whether the task is available only because its failures are tolerated. */
bool failed_check_is_tolerated(const struct sched *s, const struct task *t);

#endif
