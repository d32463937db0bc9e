/* Whether an instance fits an agent. Placement, preemption, the gate, plans and `explain` all ask fit_on_agent(); the
 * indexes and cached vetoes only skip agents that it would reject. Secrets and quota do not depend on the agent, and
 * are left to the caller. */
#ifndef AURORA_CORE_PLACEMENT_FIT_FIT_H
#define AURORA_CORE_PLACEMENT_FIT_FIT_H

#include "core/placement/fit/fixed_ports.h"
#include "core/placement/preemption/cost.h"
#include "core/sched/sched_impl.h"

/* Ordered from best to worst. */
enum fit_verdict {
    FIT_YES,
    FIT_UNKNOWN, /* an offer that would decide the question may be on its way */
    FIT_NOT_NOW, /* until tasks, holds, a maintenance or a quarantine end */
    FIT_NEVER,   /* not even if none of our tasks ran there */
};

/* Which resources count as free. */
enum fit_horizon {
    FIT_OFFERED, /* those in the offer that is held */
    FIT_DUE,     /* also those that Mesos is about to offer */
    FIT_SETTLED, /* also those of stopping tasks. Only here can the verdict be FIT_UNKNOWN or FIT_NEVER. */
};

/* Which holds the task overrides. Each level includes those before it. */
enum fit_force {
    TAKES_VACATED, /* the places of less important instances that can move */
    TAKES_CLAIMS,  /* also the claims of less important instances */
    TAKES_HOLDS,   /* also the room that their successors have been promised */
    TAKES_ALL,
};

typedef bool (*fit_leaves_fn)(const struct task *t, void *arg);

struct fit_question {
    const struct config *config;
    int32_t instance; /* -1: any new one */
    enum fit_horizon horizon;
    enum fit_force force;
    bool may_preempt;           /* the tasks that it may preempt are assumed gone, if that is needed */
    bool is_plan;               /* a plan ignores its job's holds; with is_drain, those for `leaves` instead */
    bool is_drain;              /* a drain may take what updates retain for their rollbacks */
    bool has_victims;           /* `leaves` is also asked about the tasks of other jobs */
    struct str target;          /* the only host that a search tries; may be unset */
    const struct task *present; /* the instance's task, which is assumed gone; may be NULL */
    fit_leaves_fn leaves;       /* selects further tasks of the job that are assumed gone; may be NULL */
    fit_leaves_fn frees_ports;  /* selects tasks whose ports alone are assumed free; may be NULL */
    void *arg;
    const struct request *request;    /* what the task needs, including the disk of a new volume */
    milli new_volume;                 /* the size of that volume; 0: none */
    const milli *planned;             /* by resource: what is assumed taken from the agent; may be NULL */
    const struct aggregate *siblings; /* for limit constraints; NULL: the job has no other tasks */
    const struct group *group;        /* the asking group, which may use the holds of all its tasks; may be NULL */
    const struct room_wait *wait;     /* the asking wait; may be NULL */
};

struct fit_agent {
    const struct api_host_attributes *host;
    struct str id;
    struct held_offer *offer; /* NULL: nothing is free */
};

/* In the order of the checks, except that a shortage of resources or ports is an OBSTACLE_VETO too. */
enum obstacle_type {
    OBSTACLE_NONE,
    OBSTACLE_VETO,           /* core/placement/fit/filter.h */
    OBSTACLE_LACKS,          /* a setting without which the task fails */
    OBSTACLE_RESTS,          /* core/placement/agents/black_holes.h */
    OBSTACLE_ABSENT,         /* the agent is down, or there is none */
    OBSTACLE_NO_VOLUME_DISK, /* the free disk is reserved, or in pieces that are too small */
    OBSTACLE_CLAIMED,        /* the room is held for another instance: holds.h */
    OBSTACLE_RESERVED,       /* the room is held for a task that has preempted others */
    OBSTACLE_AWAITED,        /* the room is held for a successor whose predecessor still runs */
    OBSTACLE_RETAINED,       /* the room is held for the rollback of an update */
    /* core/placement/volumes/storage_checks.h */
    OBSTACLE_STORAGE_ELSEWHERE,
    OBSTACLE_STORAGE_MISSING,
    /* Only `explain` tells these apart. */
    OBSTACLE_FULL,        /* nothing is free */
    OBSTACLE_STARTING,    /* the agent is at its launch limit */
    OBSTACLE_IDLE_VOLUMES /* idle volumes occupy the disk that is missing */
};

/* Valid until a task, a host or an offer changes. */
struct fit_answer {
    enum fit_verdict verdict;
    enum obstacle_type obstacle;
    struct fit_agent agent; /* .host is NULL if there is none */
    struct vetoes vetoes;   /* the obstacle in Aurora's terms, if it has any */
    struct port_obstacle port;
    const struct hold *hold; /* a hold that is in the way */
    bool force_would_help;
    bool fits_in_place;          /* the instance needs no more than its present task has there */
    bool needs_stops;            /* with FIT_YES: tasks that are stopping must terminate first */
    bool needs_rehearsals_room;  /* with needs_stops: the rest is not enough, so a rehearsal must give way */
    bool needs_preemption;       /* with FIT_YES */
    bool needs_offer;            /* with FIT_YES, for a wait: no offer has confirmed all of the room yet */
    bool can_collect;            /* a wait that does not fit will fit once the batch tasks there have terminated */
    bool has_silent_obstacle;    /* an obstacle ends without an event; after a search, on any agent */
    int32_t collected;           /* with can_collect: how much of its additional need is free, in thousandths */
    struct preemption_cost cost; /* after the search of a wait, with needs_preemption */
    milli free[RES_KINDS];       /* for a task like this one */
    milli spare[RES_KINDS];      /* what the holds of others leave of the kinds that it needs; may be negative */
    milli size[RES_KINDS];       /* free or used by our tasks; known only after a shortage with FIT_SETTLED */
    uint32_t looks;              /* how many tasks and holds were examined */
};

static inline bool config_is_larger(const struct config *a, const struct config *b)
{
    return a->usage.cpus > b->usage.cpus || a->usage.ram_mb > b->usage.ram_mb || a->usage.disk_mb > b->usage.disk_mb;
}

/* ---- one agent: fit.c ---- */

/* Builds the usual question: could the instance's next task start once its present one is gone? The horizon is
 * FIT_SETTLED, and preemption is allowed if it is enabled. The result is valid during the step. */
struct fit_question fit_question_for(struct sched *s, const struct config *config, int32_t instance);
/* Limits the question to this host. The instance has a place already, so it may not preempt or override claims. */
static inline void fit_aim_at(struct fit_question *q, struct str host)
{
    q->target = host;
    q->may_preempt = false;
    q->force = TAKES_VACATED;
}
/* An unset id stands for the host's latest agent. */
struct fit_agent fit_agent_of(const struct sched *s, const struct api_host_attributes *host, struct str id);
/* Whether the agent has an offer or a task. An agent without an offer may be full; one with neither counts as gone. */
bool fit_agent_is_known(const struct sched *s, struct fit_agent agent);
/* Like fit_agent_is_known(), but also true for an agent whose offer has just been declined. */
bool fit_agent_counts_in_plans(const struct sched *s, struct fit_agent agent);
enum fit_verdict fit_on_agent(struct sched *s, const struct fit_question *q, struct fit_agent agent,
                              struct fit_answer *ret);
/* Whether the agent suits the task, but lacks resources or ports. */
static inline bool fit_is_shortage(const struct fit_answer *a)
{
    return a->vetoes.n && a->vetoes.v[0].type == VETO_INSUFFICIENT_RESOURCES;
}
/* Whether a shortage is only assumed, because the agent offers nothing and may be absent. Messages must not call such
 * an agent "full". */
bool fit_is_silence(const struct sched *s, const struct fit_answer *a);
/* Whether the task fits without waiting for any other task than those that the question assumes gone. */
static inline bool fit_is_immediate(const struct fit_answer *a)
{
    return a->verdict == FIT_YES && !a->needs_stops && !a->needs_preemption && !a->needs_offer;
}
/* Whether the resource may be free but not offered: Mesos offers nothing of an agent without free CPUs and memory. */
static inline bool fit_is_hidden(const struct fit_answer *a, int kind)
{
    return !a->agent.offer && kind != RES_CPUS && kind != RES_RAM_MB;
}
/* Whether the task would fit if there were no holds. */
static inline bool fit_is_withheld(const struct fit_answer *a)
{
    return a->obstacle >= OBSTACLE_CLAIMED && a->obstacle <= OBSTACLE_RETAINED;
}
/* Returns how many of `most` instances fit together, and adds them to `siblings`. *ret is the answer for one more. */
int32_t fit_fill(struct sched *s, struct fit_question q, struct fit_agent agent, int32_t most,
                 struct aggregate *siblings, struct fit_answer *ret);
/* Appends the obstacle: "Insufficient: CPU, Insufficient: RAM". */
void fit_write_obstacle(struct sched *s, const struct fit_answer *a, struct buf *out);
/* The reason for an obstacle from OBSTACLE_CLAIMED to OBSTACLE_RETAINED. */
const char *fit_hold_reason(enum obstacle_type obstacle);
/* "does not fit on HOST (OBSTACLE)", in the step's scratch memory. */
struct str fit_describe_misfit(struct sched *s, const struct fit_answer *a);
/* Whether every agent with free resources has had the time to offer them to this leader. */
bool fit_offers_are_in(const struct sched *s);

/* ---- all agents: search.c. These count the job's tasks for its limits, and add their work to step.sla_looks. ---- */

/* Whether the instance can run on one agent only, because of its volume or because its job has one per agent. */
bool fit_home(const struct sched *s, const struct config *config, int32_t instance, struct fit_agent *ret);
struct fit_agent fit_agent_of_task(const struct sched *s, const struct task *t);
/* Returns the host after `last`, and stores its name there. `last` is empty before and after a complete walk. */
const struct api_host_attributes *fit_next_host(const struct sched *s, struct buf *last);
/* Counts the job's other tasks into `ret`, which the caller releases, and sets q->siblings. Returns the tasks read. */
uint32_t fit_count_siblings(struct sched *s, struct fit_question *q, struct aggregate *ret);

/* The position of a search that lasts several steps. Zero it to begin. */
struct fit_search {
    struct buf last_host, best_host;
};
/* Finds the agent on which the task fits soonest, or else the one that comes nearest. The instance's own agent is tried
 * first, which usually takes constant time. Returns false, with the best so far, if it must be called again in a later
 * step; that never happens for an instance with a home. Otherwise it has released the search. If `search` is NULL, it
 * tries only the instance's own agents and those with enough free. */
bool fit_search(struct sched *s, const struct fit_question *q, struct fit_search *search, struct fit_answer *ret);
void fit_search_release(struct fit_search *search);

/* Whether the task is pending for lack of room, and not for its turn, a secret, its volume, an offer, tasks that are
 * stopping, or a preemption on its own agent. Only fit_search() tells whether it could preempt elsewhere. */
bool fit_is_crowded_out(struct sched *s, const struct task *t);
/* Suppose that the tasks of the job for which q->leaves holds were gone. Returns one of them that is not stopping yet,
 * and on whose agent the instance fits only then; NULL: none. In a large job it tries a random sample. */
const struct task *fit_find_blocker(struct sched *s, const struct fit_question *q, struct fit_answer *ret);
/* Whether a task of the job for which `is_candidate` holds could be replaced on its own agent by its successor in the
 * wait's update, now or by collecting. In a large job it tries a random sample. */
bool fit_has_sibling_with_room(struct sched *s, const struct room_wait *w, fit_leaves_fn is_candidate, void *arg);

#endif
