/* Asks Mesos about the state of tasks. */
#ifndef AURORA_CORE_TASKS_RECONCILE_H
#define AURORA_CORE_TASKS_RECONCILE_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature reconcile_feature;

/* Both begin as soon as the framework has registered. An explicit run takes the place of one that is in progress. */
void reconcile_explicit(struct sched *s, uint32_t batch_size);
void reconcile_implicit(struct sched *s);
/* Asks about the running tasks of one job immediately. */
void reconcile_job(struct sched *s, const struct job *j);
/* The same for the tasks of a host that Mesos has reported before, and for the given tasks. */
void reconcile_host(struct sched *s, struct str host);
void reconcile_tasks(struct sched *s, struct task_list l);
/* The time that the master is given to respond. */
enum { RECONCILE_RESPONSE_MS = 2000 };
/* Whether Mesos has had that time for every task that was on an agent at the latest registration. */
bool reconcile_is_current(const struct sched *s);

#endif
