/* The one engine that replaces instances on purpose: see README.md. */
#ifndef AURORA_CORE_REPLACE_REPLACE_H
#define AURORA_CORE_REPLACE_REPLACE_H

#include "core/replace/replacement.h"
#include "core/sched/command.h"
#include "core/thrift/availability_options.h"

extern const struct sched_feature replace_feature;

/* ---- engine.c ---- */

/* Copies the request, which supersedes any earlier one of its party for the instance, and makes the first attempt. The
 * stage is STAGE_STOPPING if that attempt has stopped the task. Otherwise the engine goes on by itself.
 *
 * With a watch, the result lasts until it is withdrawn. Without one, it is freed once its task is stopping. */
struct replacement *replacement_start(struct sched *s, const struct replacement_request *w);
/* Like replacement_start(), for an instance that needs no stop any more: only its next task is watched. */
struct replacement *replacement_follow(struct sched *s, const struct job *j, int32_t instance,
                                       const struct replacement_request *w);
/* Frees the replacement, and gives up the room that it holds. `r` may be NULL. */
void replacement_withdraw(struct sched *s, struct replacement *r);
/* Like replacement_withdraw(), for many replacements at a time: the engine may free this one in a later step, and calls
 * no hook. */
void replacement_abandon(struct sched *s, struct replacement *r);
/* replacement_withdraw() for all replacements of the party in the job (role/environment/name). */
void replacement_withdraw_all(struct sched *s, struct str job, enum replacement_party party);
/* Returns the party's replacement that is waiting to stop the task; NULL: none. `t` may be NULL. */
struct replacement *replacement_waiting_for(const struct sched *s, const struct task *t, enum replacement_party party);
/* Whether the successor waits in the queue for room, so that no other check is in the way. */
static inline bool gate_waits_in_queue(enum gate_verdict v)
{
    return v == GATE_WAITS_FOR_CLEARING || v == GATE_WAITS_FOR_ROOM;
}

/* ---- causes.c ---- */

/* What the cause yields to at present, as in "a restart"; NULL: nothing. Without a task, only the job counts. */
const char *gate_rival(const struct sched *s, enum gate_cause cause, const struct job *j, const struct task *t);

/* ---- gate.c ---- */

/* Whether the stop must wait for the successor: the instance would lose something if the successor did not start. */
bool gate_protects(struct sched *s, const struct task *t, const struct config *successor);

/* ---- images.c ---- */

/* Brings the images of the config, which will follow the task `own` if there is one, to the agent, and returns
 * GATE_WAITS_FOR_IMAGE meanwhile. Sets *ret_why with GATE_WAITS_FOR_LAUNCH. Pulls that began before since_ms, on the
 * monotonic clock, count only if they have succeeded. */
enum gate_verdict gate_check_images(struct sched *s, const struct task *own, const struct config *config,
                                    struct str agent_id, int64_t since_ms, struct str *ret_why);

/* ---- outages.c ---- */

extern const struct sched_feature outage_feature;
/* Lets other work go on without waiting for an instance that a restart or a drain has stopped. Returns whether there is
 * one. */
bool gate_end_outage(struct sched *s, const struct api_job_key *job);
/* The function is called when a revert or a restore ends the job's running restart. */
void gate_set_restart_ender(struct sched *s, void (*end_restart)(struct sched *s, const struct api_job_key *job));
/* The work for which a restart or a drain of the task would wait, in the step's scratch memory; unset: none. */
struct str gate_lock_forecast(struct sched *s, const struct task *t, enum gate_cause cause);
/* Whether other work holds the lock that the job's running restart needs. */
bool gate_restart_awaits_lock(struct sched *s, const struct job *j);

/* ---- waits.c ---- */

/* Completes "Instance N ..."; NULL if `r` is NULL, or no check holds it back. */
const char *gate_why(const struct replacement *r);
/* gate_why() as complete sentences, which also name the instance that is awaited. */
struct str gate_explain(const struct sched *s, const struct replacement *r, struct arena *a);
/* The oldest wait of the job (role/environment/name) that needs attention, or NULL. */
const struct replacement *gate_holdup(const struct sched *s, struct str job);
struct str gate_holdup_text(const struct sched *s, const struct replacement *r, struct arena *a);
/* The successor for which no agent has room; NULL if the wait has another reason. */
struct config *gate_holdup_successor(const struct replacement *r);

/* ---- watch.c ---- */

/* Returns STAGE_STARTING, STAGE_WATCHED, STAGE_PASSED or STAGE_FAILED. *stable_ms caches when the task will have
 * passed, on the monotonic clock. The caller sets it to 0 at first, and after each change of the task. */
enum replacement_stage watch_judge(struct sched *s, const struct watch *w, const struct task *t, int64_t *stable_ms);
/* How often the instance has failed with the config of its present task. Stops counting above w->max_failures. */
int64_t watch_failures(const struct sched *s, const struct watch *w, const struct task *t);
/* Why the task has failed its watch, as a sentence without its period, in the step's scratch memory. */
struct str watch_explain_failure(struct sched *s, const struct watch *w, const struct task *t);
/* Whether the task has failed its watch because no edge can connect to it. */
bool watch_finds_unreachable(const struct sched *s, const struct watch *w, const struct task *t);
/* The latest ancestor that stopped by its own failure; NULL: there is none, or it has been pruned. */
const struct task *instance_last_failure(const struct store *s, const struct task *t);

/* ---- successor.c. Strings are in the step's scratch memory. ---- */

enum { GATE_ANSWER_MS = 20 }; /* the delay before asking again after GATE_WAITS_FOR_ANSWER */

/* The check LAUNCH. Sets *ret_why with GATE_WAITS_FOR_LAUNCH. *ticket starts as 0, and must be kept between calls. */
enum gate_verdict gate_check_launch(struct sched *s, struct config *config, uint64_t *ticket, struct str *ret_why);
/* The part of it that reads the secrets. */
enum gate_verdict gate_check_secrets(struct sched *s, struct config *config, uint64_t *ticket, struct str *ret_why);
/* Whether the task is pending for lack of room or of a secret. */
bool gate_task_is_blocked(struct sched *s, const struct task *t);

/* ---- warnings.c ---- */

/* Warns if the successors of these tasks could not start, judging by one task of each config. If `successor` is NULL,
 * they keep their configs. Instances numbered `size` or higher count as removed. Must be the command's last call. */
void gate_warn(struct command *c, struct task_list tasks, struct config *successor, int32_t size);

/* ---- budget.c ---- */

/* The limits that apply to one replacement, beside the pace of its cause. */
struct gate_limits {
    struct max_unavailable max_unavailable;
    const struct api_sla_policy *policy; /* may be NULL */
    struct surge_terms surge;
};
struct gate_limits gate_limits_of(struct sched *s, const struct replacement_request *w);

/* Whether too few instances are available at present for the job's own limits to let a drain stop this task. */
bool budget_is_spent(struct sched *s, const struct task *t);

/* Whether the policy says everything that a check needs. Otherwise it must not be used. */
bool sla_policy_complete(const struct api_sla_policy *p);
/* The longest that a count or percentage policy may delay the stop only because other instances have not been available
 * for its duration yet; 0 if too few of them are available at all. */
int64_t sla_uptime_wait_ms(struct sched *s, const struct task *t, const struct api_sla_policy *p);

/* The size that a rolling update gives a job. The job's limits are measured against that size. */
struct sla_goal {
    int64_t final_size; /* when the update completes in its current direction; -1: no update is rolling */
    int64_t size;       /* for now: without instances that cannot be added or removed yet */
};
typedef struct sla_goal (*sla_goal_fn)(struct sched *s, const struct job *j);
/* The gate asks this function about jobs with an active update. */
void sla_set_goal_source(struct sched *s, sla_goal_fn goal_of);

#endif
