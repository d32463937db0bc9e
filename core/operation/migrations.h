/* The running migrations. A migration is any batch job that a release runs. It can be neither repeated nor undone, so
 * drains and preemption wait for it. The lock (lock.h) keeps drains and transfers from its databases. */
#ifndef AURORA_CORE_OPERATION_MIGRATIONS_H
#define AURORA_CORE_OPERATION_MIGRATIONS_H

#include "core/sched/plan.h"

bool task_is_migration(const struct sched *s, const struct task *t);
/* Whether the task is a running migration, or has data in the environment of one. Preemption has no timeout of its
 * own, and so waits only for the first ten minutes. */
bool migration_delays_preemption(const struct sched *s, const struct task *t);
/* Whether any release is at a migration. */
bool migrations_exist(const struct sched *s);
/* For a call that would wait for a release in the key's environment. If that release is waiting for the caller, which
 * is its batch job, this returns true, with an error in the response. */
bool migration_awaits_itself(struct command *c, const struct api_job_key *key);
/* Adds the harm of killing the batch job of a release. */
void migration_plan_kill(const struct sched *s, struct call_plan *plan, const struct api_job_key *key);

#endif
