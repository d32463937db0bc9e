/* Whether the edges have a job's routes, and can connect to its tasks. core/platform/network/edges passes on what they
 * report. Only the leader knows it. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ROUTES_REACH_H
#define AURORA_CORE_PLATFORM_NETWORK_ROUTES_REACH_H

#include "core/sched/sched_impl.h"

/* From the worst to the best. */
enum reach {
    REACH_NO_EDGE,    /* none is current */
    REACH_NONE,       /* none has connected to the task */
    REACH_SOME,       /* another edge is in contact, and has not */
    REACH_EVERY_EDGE, /* also for a task without routes, and in a cluster that has never had an edge */
};

struct task_reach {
    enum reach reach;
    struct str edge; /* one that has not reached the task; unset if none is in contact. Valid in this step. */
    bool has_failed; /* that edge has tried to connect for a while */
};

/* For a task that is available. */
struct task_reach reach_of_task(const struct sched *s, const struct task *t);
/* Whether an edge would learn of the task's successor. An edge is *current* if it has just applied all changes. */
bool edges_would_follow(const struct sched *s, const struct task *t);
/* Whether an edge is in contact, or a new leader expects it. */
bool any_edge_is_known(const struct sched *s);

/* `request` is NULL for a stored edge that has yet to call this leader. */
void reach_note_edge(struct sched *s, struct str name, const struct api_edge_request *request);
void reach_forget_edge(struct sched *s, struct str name);

#endif
