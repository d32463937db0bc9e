/* What preemption could free on each agent, so that a search looks at agents and not at tasks. The tasks of an agent
 * are summed up by tier, role and priority when a search comes to the agent for the first time after a change there.
 *
 * Agents are listed in the order of their last change. A group of pending tasks remembers how far it has come, and
 * looks only at agents that have changed since. Whatever may turn a "no" into a "yes" must therefore touch the agent:
 * a task that comes or goes, an offer, an attribute, the end of a hold.
 *
 * The sums only exclude agents; victims.c decides about the others. */
#ifndef AURORA_CORE_PLACEMENT_PREEMPTION_VICTIM_INDEX_H
#define AURORA_CORE_PLACEMENT_PREEMPTION_VICTIM_INDEX_H

#include "core/base/buf.h"
#include "core/base/table.h"
#include "core/placement/offers/resources.h"
#include "core/placement/preemption/cost.h"

struct group;

/* Tasks that the same pending ones may preempt. */
struct victim_class {
    uint64_t role; /* hash */
    int32_t priority;
    bool preemptible, revocable;
    milli frees[RES_KINDS];
};

struct agent_victims {
    struct str agent_id, host;
    const struct api_host_attributes *stored; /* the host; NULL: not looked up */
    uint64_t host_version;                    /* of the store, when it was looked up */
    uint32_t at;                              /* in the list */
    bool is_stale;                            /* the rest is not up to date */
    struct victim_class *classes;
    uint32_t n_classes;
    milli free[2][RES_KINDS];        /* now or soon, for tasks that are not revocable, and for those that are */
    struct preemption_cost cheapest; /* the least value of each field among its tasks */
    milli largest[RES_KINDS];        /* the most that one of them frees */
    struct preemption_cost cost;     /* for the group to which victim_index_next() has just returned it */
    struct table_link by_id;
    char bytes[];
};

struct listed_agent {
    uint64_t seq;                /* grows */
    struct agent_victims *agent; /* NULL: it has changed since, or is gone */
};

struct victim_index {
    struct table agents; /* each one is also in the list */
    struct listed_agent *v;
    uint32_t n, cap;
    uint64_t seq;    /* of the last one */
    uint64_t looked; /* the highest that any group has looked at */
    uint64_t era;    /* grows when all groups must begin from the start */
    struct buf at;   /* the last host whose agents have been added at the start */
    bool is_complete;
};

/* The agent has changed. A host is needed only if tasks may have come. */
void victim_index_touch(struct sched *s, struct str agent_id, struct str host);
/* The same for all agents of the host. */
void victim_index_touch_host(struct sched *s, struct str host);
/* Adds agents that have had their tasks since before this process led, and sums up the tasks of all, until *looks
 * reaches the limit. Returns whether all are there. */
bool victim_index_fill(struct sched *s, uint32_t *looks, uint32_t limit);
/* All groups begin from the start. */
void victim_index_forget(struct sched *s);
/* The same, and the tasks of all agents are summed up again: their tiers have other settings. */
void victim_index_restart(struct sched *s);
/* The next agent where the group could preempt tasks for less than `below` (NULL: at any cost). NULL: there is none, or
 * *looks has reached the limit. */
const struct agent_victims *victim_index_next(struct sched *s, struct group *g, const struct preemption_cost *below,
                                              uint32_t *looks, uint32_t limit);
/* Whether the group has looked at all agents. */
bool victim_index_is_over(const struct sched *s, const struct group *g);
void victim_index_release(struct victim_index *x);

#endif
