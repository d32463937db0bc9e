/* Surge: extra instances that serve while an update, a restart or a drain replaces regular ones.
 *
 * The gate (gate.h) stops an available instance only if more extras are available than instances are down, and starts
 * the extras when it is first asked. An extra is an ordinary task whose first event marks it (task.is_extra). It is no
 * part of the job's size or verdict, and a new leader finds it in the store.
 *
 * Extras are removed in one place, whatever became of their update or drain: when nothing wants them any more, and no
 * regular instance that may still become available depends on them; or when they have the only place of one. */
#ifndef AURORA_CORE_GATE_SURGE_H
#define AURORA_CORE_GATE_SURGE_H

#include "core/gate/gate.h"
#include "core/sched/command.h"

extern const struct sched_feature surge_feature;

/* The `surge` of a job's version, which drains and restarts use, and of an update. 0: there is none. */
int32_t surge_of_job(const struct sched *s, const struct job *j);
int32_t surge_of_update(const struct api_job_update_details *d);
/* Whether a job with this task may have extras. */
bool surge_applies(const struct api_task_config *task);
/* Checks the option in the metadata of a request. Returns false with an error in the response. */
bool surge_request_ok(struct command *c, const struct api_task_config *task, const struct api_metadata *metadata,
                      uint32_t n_metadata);
/* The job's surge as the option's value, for a request that does not say; unset if there is none that it could have. */
struct str surge_to_inherit(struct command *c, const struct api_task_config *task);

/* For the gate: whether the extras cover the available task. Starts those that are missing. */
enum gate_verdict surge_ask(struct sched *s, const struct task *t, const struct surge_terms *terms);
/* Whether an extra is pending, and cannot start. */
bool surge_is_blocked(struct sched *s, const struct job *j);
/* A drain is still waiting, and will ask again within this time. The job's extras stay until then. */
void surge_keep(struct sched *s, const struct job *j, int64_t ms);
/* Whether an unavailable instance has failed so often, or for so long, that extras no longer wait for it. */
bool surge_gave_up_on(struct sched *s, const struct task *t);

/* The job's active extras, in the step's scratch memory. Visits all its tasks unless it has none. */
struct task_list surge_extras(struct sched *s, const struct job *j);
void surge_remove(struct sched *s, const struct task *extra);
/* For an update or a restart that needs them no more: removes the extras that it can. Returns whether some are shutting
 * down. */
bool surge_retire(struct sched *s, const struct job *j);
/* Appends a sentence about an extra that is not available, if there is one. Returns whether there is. */
bool surge_describe(const struct sched *s, const struct job *j, struct buf *out);

#endif
