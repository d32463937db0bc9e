/* A hold keeps resources and fixed ports of one agent for the next task of one instance. Other tasks get only what the
 * holds leave, so free resources add up until the instance fits. An instance that can move may still start elsewhere.
 *
 * A hold ends when its instance has an agent again, or is no longer wanted. It keeps nothing while a secret is missing,
 * or while the agent could not run the task even if it were empty.
 *
 * Holds are not stored. They follow from the tasks, so an instance that is restarted, updated or lost holds its place
 * without any call, also under a new leader. */
#ifndef AURORA_CORE_PLACEMENT_FIT_HOLDS_H
#define AURORA_CORE_PLACEMENT_FIT_HOLDS_H

#include "core/placement/fit/fit.h"

/* Holds the room that an answer with FIT_YES has found, instead of what the instance has held so far. In the same step
 * the caller then stops the instance's task or one that is in its way, or creates its task. Later questions see the
 * hold at once. The hold of a cron job also lasts while its previous run is being killed, and a second longer. */
void hold_take(struct sched *s, const struct config *config, int32_t instance, const struct fit_answer *found);

/* The task may have terminated unnoticed. Its instance holds its place for this long, or until that is known. */
void hold_in_doubt(struct sched *s, const struct task *t, int64_t for_ms);

/* Tasks without a hold there stay off the host from the first call to the second. core/per_agent uses the time to create
 * the instances that the host lacks. */
void holds_await(struct sched *s, struct str host);
void holds_settle(struct sched *s, struct str host);

#endif
