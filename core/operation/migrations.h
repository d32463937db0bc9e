/* Which tasks a running migration needs. A migration is any batch job that a release runs. It can be neither repeated
 * nor undone, so drains, transfers and preemption wait for it. */
#ifndef AURORA_CORE_OPERATION_MIGRATIONS_H
#define AURORA_CORE_OPERATION_MIGRATIONS_H

#include "core/sched/sched_impl.h"

/* Whether the task is a running migration, or has data in the environment of one. */
bool migration_needs(const struct sched *s, const struct task *t);
/* The same for preemption, which has no timeout of its own, and so waits only for the first ten minutes. */
bool migration_delays_preemption(const struct sched *s, const struct task *t);
/* Whether any release is at a migration. */
bool migrations_exist(const struct sched *s);

#endif
