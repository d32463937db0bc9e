/* The jobs whose limits hold back a drain, for their verdict. */
#ifndef AURORA_CORE_MAINTENANCE_HELD_JOBS_H
#define AURORA_CORE_MAINTENANCE_HELD_JOBS_H

#include "core/sched/sched_impl.h"

/* `job` is role/environment/name. */
bool drain_waits_for_job(const struct sched *s, struct str job);
/* Whether it has done so for a while, and nothing is under way that would end the wait: core/sla/stall.h. */
bool drain_is_stuck(const struct sched *s, const struct job *j);
/* For such a job: the host and the reason, in sentences. */
struct str drain_stuck_text(const struct sched *s, const struct job *j, struct arena *a);

#endif
