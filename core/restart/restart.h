/* Rolling restarts: the instances of a job are restarted in batches, and each batch is watched before the next begins.
 *
 *     waiting ──its turn──► current ──available for the whole watch──► restarted
 *        ▲                     │ exits, or is not available in time
 *        └──the next round── failed
 *
 * A restart is a field of the job's record (JobRestart in scheduler.thrift), and is stored in the transaction that
 * restarts the tasks. A new leader therefore goes on where the last one has stopped. Java Aurora and releases up to
 * 0.3.0 ignore the field, so under them the restart just does not continue.
 *
 * It is no job update. It makes no version, each instance keeps its config and its volume, and it locks nothing: it
 * passes over instances that users have removed, and ends when the job is stopped or an update begins. */
#ifndef AURORA_CORE_RESTART_RESTART_H
#define AURORA_CORE_RESTART_RESTART_H

#include "core/replace/replace.h"
#include "core/record/record.h"
#include "core/sched/command.h"

/* ---------------- pace.c ---------------- */

extern const struct sched_feature restart_feature;

/* Stores the restart as the job's newest. It replaces the newest one if that has its id. */
void restart_save(struct sched *s, const struct api_job_key *key, struct api_job_restart *r);

/* ---------------- extra.c ---------------- */

/* Sets the fields about surge of a new restart. */
void restart_choose_surge(struct command *c, const struct job *j, struct api_job_restart *r);
struct surge_terms restart_surge_terms(const struct api_job_restart *r, const struct task *t);
/* How the task's extra has failed, as a sentence without its period, if that must end the restart. Otherwise unset.
 * With `is_late`, it is a failure not to be available yet. */
struct str restart_extra_failure(struct sched *s, const struct api_job_restart *r, const struct task *t, bool is_late);
/* Whether the task is the only one that serves its routes, so that it waits for an extra however slow that is. */
bool restart_protects_site(const struct sched *s, const struct api_job_restart *r, const struct task *t);
/* Why the task, which is the next one, should not wait for an extra; NULL: it should. */
const char *restart_surge_obstacle(struct sched *s, const struct api_job_restart *r, const struct task *t);

/* ---------------- unhealthy.c ---------------- */

extern const struct sched_feature unhealthy_feature;

/* ---------------- describe.c ---------------- */

/* Sets the fields about restarts, in `a`. */
void restart_describe(const struct sched *s, const struct api_job_record *record, struct api_job_status_result *out,
                      struct arena *a);

/* ---------------- commands.c ---------------- */

/* Ends the job's running restart. `cause` completes "Aborted ...". Returns the restart, in the step's scratch
 * memory. */
const struct api_job_restart *restart_abort(struct sched *s, const struct api_job_key *key, struct str cause);
void cmd_restart_job(struct command *c);
void cmd_rebalance_job(struct command *c);
void cmd_abort_job_restart(struct command *c);

/* ---------------- plan_rebalance.c ---------------- */

void cmd_plan_rebalance(struct command *c);

#endif
