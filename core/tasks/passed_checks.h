/* The evidence that a task has passed a health check.
 *
 * Mesos reports each check that fails, but not each that passes. So silence is evidence, once the check's interval and
 * its timeout have gone by. mesos-local also checks when it is asked, and reports that pass, which is evidence at once.
 * These functions ask it. The answers are not stored, and a new leader asks again. */
#ifndef AURORA_CORE_TASKS_PASSED_CHECKS_H
#define AURORA_CORE_TASKS_PASSED_CHECKS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature passed_checks_feature;

/* Both are for an available task, and one without a check has passed it. */

/* Whether it has passed a check that began within this time. */
bool task_passed_check_within(struct sched *s, const struct task *t, int64_t ms);
/* Whether it has been available for the watch, and has passed a check that began in the watch's last interval, or
 * later. A watch of 0 ends with the task's first pass. */
bool task_has_lasted(struct sched *s, const struct task *t, int64_t watch_ms);

#endif
