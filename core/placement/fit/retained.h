/* What an update keeps for its rollback: the resources and fixed ports that its old tasks had, as far as the job's new
 * tasks on the same agents do not have them. An instance whose new task is at least as large needs nothing more.
 *
 * The holds end with the update, or after ten minutes in which it has made no progress. */
#ifndef AURORA_CORE_PLACEMENT_FIT_RETAINED_H
#define AURORA_CORE_PLACEMENT_FIT_RETAINED_H

#include "core/placement/fit/fit.h"

/* Begins retaining for the job's active update. If an earlier leader began it, the stored tasks yield the holds. */
void retained_begin(struct sched *s, const struct job *j);
/* Ends the holds of the job (role/environment/name), if it has any. */
void retained_end(struct sched *s, struct str job);

/* ---- for core/placement ---- */

/* What is kept for the instance to return to this config; NULL: nothing. */
const struct hold *retained_place(const struct sched *s, const struct config *config, int32_t instance);
bool retained_for_siblings(const struct sched *s, const struct config *config, int32_t instance);
void retained_on_task_changed(struct sched *s, const struct task_changed *c);
/* A task with this config has started elsewhere than on the agent that was promised to it. */
void retained_on_place_unused(struct sched *s, const struct config *config, struct fit_agent agent);
/* The host's maintenance mode has changed: moves retained holds away if a rollback could not use it. */
void retained_on_host_changed(struct sched *s, struct str host);
void retained_release(struct sched *s);

#endif
