/* Which tasks of one agent make room for a more important one. */
#ifndef AURORA_CORE_PLACEMENT_PREEMPTION_VICTIMS_H
#define AURORA_CORE_PLACEMENT_PREEMPTION_VICTIMS_H

#include "core/placement/fit/fit.h"
#include "core/placement/preemption/cost.h"

struct group;

/* Of a task that could be preempted, or already has been and is about to make room. */
#define PREEMPTIBLE_STATES (ST(ASSIGNED) | ST(STARTING) | ST(RUNNING) | ST(PREEMPTING))

struct victim {
    const struct task *task;
    struct request request;
    struct preemption_cost cost;
    bool has_port; /* a fixed one that the pending task needs */
};
/* Those of one agent. A host may have several agents, in test clusters. */
struct victims {
    struct fit_agent agent;
    struct victim *v; /* the least important first, and of these the largest */
    uint32_t n;
    const struct victim **chosen;
    uint32_t n_chosen;
    uint32_t looks;              /* at tasks */
    uint32_t port_holders;       /* victims with has_port */
    milli spare[RES_KINDS];      /* for the pending task, without any victim */
    struct preemption_cost cost; /* of the chosen ones */
};

/* How much of a resource becomes free for tasks that are revocable, or not, when the victim ends. */
milli victim_frees(const struct sched *s, const struct request *victim, int kind, bool revocable);
struct preemption_cost victim_cost(const struct task *t, const struct request *r);
/* Whether a task with the first config may preempt one with the second. */
bool is_more_important(const struct sched *s, const struct api_task_config *config, const struct request *r,
                       const struct api_task_config *other, const struct request *other_request);
/* The same for the asking task and a running one, which uses these resources. A job never preempts itself. */
bool may_displace(const struct sched *s, const struct fit_question *q, const struct task *t,
                  const struct request *used);
bool can_be_preempted(const struct sched *s, const struct task *t);
/* Chooses those that must go so that a task of the group fits. False: it does not fit even then, or it fits anyway. */
bool victims_choose(struct sched *s, struct group *g, struct fit_agent agent, struct victims *all);
bool victims_choose_for(struct sched *s, struct fit_question q, struct fit_agent agent, struct victims *all);

#endif
