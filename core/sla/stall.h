/* When an update or a drain counts as stuck. Both judge by the job's tasks, so a failover hides it only for as long as
 * the new leader needs to try. */
#ifndef AURORA_CORE_SLA_STALL_H
#define AURORA_CORE_SLA_STALL_H

#include "core/sched/sched_impl.h"

enum { STALL_MS = 60 * 1000 };

/* Whether nothing has happened to the job's tasks for STALL_MS, and nothing is about to. */
bool job_has_stalled(const struct sched *s, const struct job *j);

#endif
