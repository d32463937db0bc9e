/* Which pending task runs on which agent: the offers that are held, the groups of pending tasks, and their matching. */
#ifndef AURORA_CORE_PLACEMENT_PLACEMENT_H
#define AURORA_CORE_PLACEMENT_PLACEMENT_H

#include "core/sched/sched.h"

struct buf;
struct command;

extern const struct sched_feature placement_feature, preemption_feature;

/* Update affinity: keeps the agent of a task for the next task of this instance, for
 * -update_affinity_reservation_hold_time. Does nothing unless -enable_update_affinity is set. */
void placement_keep_agent(struct sched *s, const struct api_job_key *job, int32_t instance, struct str agent_id);

/* Calls fn for each offer that is held. */
void placement_each_offer(const struct sched *s, void (*fn)(const struct offer *o, void *arg), void *arg);

/* The pending tasks of one config. */
struct pending_group {
    struct str name; /* of the job */
    const struct str *task_ids;
    uint32_t n_task_ids;
    int64_t penalty_ms;
    struct str reason; /* why they wait, as a list in brackets; "[]" if that is not known */
};
/* Calls fn for each group, in the order of their names. */
void placement_each_group(const struct sched *s, void (*fn)(const struct pending_group *g, void *arg), void *arg);

/* Appends why a task is pending, as getPendingReason does; nothing if that is not known. */
void placement_pending_reason(const struct sched *s, struct str task_id, struct buf *out);
void cmd_get_pending_reason(struct command *c);

#endif
