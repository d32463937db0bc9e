/* Surge: extra instances that serve while an update, a restart or a drain replaces regular ones.
 *
 * The gate (gate.h) stops an available instance only if more extras are available than instances are down, and starts
 * the extras when it is first asked. An extra is an ordinary task whose first event marks it (task.is_extra). It is no
 * part of the job's size or verdict, and a new leader finds it in the store.
 *
 * Extras are removed in one place, whatever became of their update or drain: when nothing wants them any more, and no
 * regular instance that may still become available depends on them. So an extra stands in until its instance has a
 * place. It gives up the only place that there is just for an update or a restart, which could not complete otherwise,
 * and if surge_may_never_end(); but not while it is the last task that serves. An update whose plan has not
 * warned of that first waits for other room. */
#ifndef AURORA_CORE_REPLACE_SURGE_H
#define AURORA_CORE_REPLACE_SURGE_H

#include "core/replace/replace.h"
#include "core/sched/command.h"

extern const struct sched_feature surge_feature;

/* A job with routes has one extra by default. Unlike a given number, that is dropped where there is no room for it. */
struct surge_option {
    int32_t n;
    bool is_default;
};
/* From the metadata of a request or a version. `task` may be NULL. */
struct surge_option surge_option(const struct api_task_config *task, const struct api_metadata *metadata, uint32_t n);
/* Whether the replacement has its extras only by that default. */
bool surge_is_optional(const struct sched *s, const struct replacement_request *w);
/* surge_of_job() without the default. */
int32_t surge_given_to_job(const struct sched *s, const struct job *j);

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

/* What the job's own setting asks for moving the task: an extra for each instance on its host, up to the limit. */
struct surge_terms surge_terms_of_job(struct sched *s, const struct task *t);
/* For how long an extra that gets no watch must run before it stands in for an instance. */
int64_t surge_startup_ms(const struct config *config);
/* For the gate: whether the extras cover the task of the replacement. Starts those that are missing. */
enum gate_verdict surge_ask(struct sched *s, const struct replacement_request *w, const struct surge_terms *terms);
/* Whether an extra cannot start, or cannot be freed because the instance that it stands in for cannot. */
bool surge_is_blocked(struct sched *s, const struct job *j);
/* Whether the stop may go without its extra: not even preemption would help one that is blocked, or it keeps failing
 * and the user has consented. */
bool surge_is_hopeless(struct sched *s, const struct replacement_request *w);
/* Whether the job's own rules, a fixed port or a limit, may leave no place beside an extra however much is free. */
bool surge_may_never_end(const struct config *config);
/* Whether the successor may count on the place of an extra. It may not if the service would be down meanwhile. */
bool surge_would_give_way(struct sched *s, const struct replacement_request *w);
/* Whether an unavailable instance has failed so often, or for so long, that extras no longer wait for it. */
bool surge_gave_up_on(struct sched *s, const struct task *t);

/* Whether it is a worker that completes its work as an extra (core/update/handover.c). It does not count toward the
 * surge, and no update waits for it. */
static inline bool task_has_handed_over(const struct task *t)
{
    return t->is_extra && t->status == API_SCHEDULE_STATUS_KILLING && task_killing_update(t).p;
}

/* The job's active extras, in the step's scratch memory. Visits all its tasks unless it has none. */
struct task_list surge_extras(struct sched *s, const struct job *j);
/* A number for one more extra of a job that has active tasks; -1: none is left. */
int32_t surge_free_number(const struct job *j);
void surge_remove(struct sched *s, const struct task *extra);
/* For an update or a restart that needs them no more: removes the extras that it can. Returns whether some are shutting
 * down; the caller then looks again after SURGE_RETIRE_MS. Those with the config `unawaited`, or NULL, do not count. */
enum { SURGE_RETIRE_MS = 250 };
bool surge_retire(struct sched *s, const struct job *j, const struct config *unawaited);
/* Appends a sentence about an extra that is not available, if there is one. Returns whether there is. */
bool surge_describe(const struct sched *s, const struct job *j, struct buf *out);

#endif
