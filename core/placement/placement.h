/* Which pending task runs on which agent: the offers that are held, the groups of pending tasks, and their matching. */
#ifndef AURORA_CORE_PLACEMENT_PLACEMENT_H
#define AURORA_CORE_PLACEMENT_PLACEMENT_H

#include "core/base/cursor.h"
#include "core/sched/sched.h"

struct buf;
struct command;
struct config;

extern const struct sched_feature placement_feature, preemption_feature, absent_hosts_feature;

/* How many more available instances the task's job may lose; INT32_MAX if it has no budget, or if this task is not
 * available. Preemption asks for each possible victim, and prefers those within the budget. */
typedef int32_t (*preemption_budget_fn)(struct sched *s, const struct task *t);
void preemption_set_budget(struct sched *s, preemption_budget_fn budget);

/* The settings that an agent is known to lack (core/launch/agent_facts.h). */
typedef uint32_t (*agent_lacks_fn)(struct str agent_id, void *arg);
void placement_set_agent_lacks(struct sched *s, agent_lacks_fn lacks, void *arg);

/* Update affinity, for a task that has just been stopped: its successor prefers this agent, for
 * -update_affinity_reservation_hold_time. Does nothing unless -enable_update_affinity is set. */
void placement_keep_agent(struct sched *s, const struct api_job_key *job, int32_t instance, struct str agent_id);
/* Whether its tasks cannot move to another host. */
bool config_is_pinned(const struct config *config);
/* Whether two configs in storage form have the same placement policy and preferences. */
bool placement_same_preferences(const struct api_task_config *a, const struct api_task_config *b);
/* volume_mark_deleted(), and what follows for the volume's agent and for a task that waits for it. */
void placement_delete_volume(struct sched *s, const struct api_persistent_volume *v);

/* A walk through the held offers, in order of arrival. An offer is valid until the next event; NULL is the end. */
void placement_walk_offers(const struct sched *s, struct cursor *c);
const struct offer *placement_next_offer(struct cursor *c);

/* Appends task_why_unavailable(), and the reason of a pending task in parentheses. */
void placement_why_unavailable(const struct sched *s, const struct task *t, struct buf *out);
void cmd_get_pending_reason(struct command *c);

#endif
