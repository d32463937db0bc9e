/* Whether the edges have a job's routes, and can connect to its tasks. core/platform/network/edges passes on what they
 * report. Only the leader knows it. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ROUTES_REACH_H
#define AURORA_CORE_PLATFORM_NETWORK_ROUTES_REACH_H

#include "core/sched/sched_impl.h"

/* For a task that is available. */
struct task_reach reach_of_task(const struct sched *s, const struct task *t);
/* Whether no edge would learn of the task's successor. An edge is *current* if it has just applied all changes. */
bool edges_would_miss_successor(const struct sched *s, const struct task *t);
/* Whether an edge is in contact, or a new leader expects it. */
bool any_edge_is_known(const struct sched *s);

/* `request` is NULL for a stored edge that has yet to call this leader. */
void reach_note_edge(struct sched *s, struct str name, const struct api_edge_request *request);
void reach_forget_edge(struct sched *s, struct str name);

#endif
