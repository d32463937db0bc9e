/* An instance that should run on one particular host has a claim there, while it does not run:
 *
 *     CLAIM_VOLUME   on the host of its volume
 *     CLAIM_AGENT    on its host, in a job with one instance per agent
 *     CLAIM_PORT     on the host where the task that it replaces had a fixed port. It may still go elsewhere.
 *
 * Other tasks get only what the claims leave of an agent, so free resources add up until the instance fits. A task that
 * could preempt the instance overrides its claim, but only as a last resort (pending.c). A claim holds nothing while
 * the agent could not run the instance even if it were empty.
 *
 * Claims follow from the tasks, volumes and offers, and are not stored. (The claims of explain/claims.h are those of
 * plans.) */
#ifndef AURORA_CORE_PLACEMENT_INSTANCE_CLAIMS_H
#define AURORA_CORE_PLACEMENT_INSTANCE_CLAIMS_H

#include "core/base/map.h"
#include "core/placement/filter.h"
#include "core/sched/sched_impl.h"

struct group;
struct held_offer;

enum claim_kind { CLAIM_VOLUME, CLAIM_AGENT, CLAIM_PORT };
enum claim_prospect { PROSPECT_UNKNOWN, PROSPECT_CAN_START, PROSPECT_NONE };

struct claim {
    struct map_link by_instance; /* first member; the key is role/environment/name/number */
    struct claimed_host *host;
    struct claim *prev, *next; /* of the host */
    enum claim_kind kind;
    int32_t instance;
    struct config *config; /* of the task that will start; a counted reference */
    struct request request;
    struct request occupied;        /* by the task that an update is stopping; the claim covers only the rest */
    const struct task *predecessor; /* the task that it replaces, as a counted reference; NULL: none */
    uint64_t seq;                   /* grows with each new claim */
    uint64_t volume_agent;          /* agent_key(); a host has several agents in test clusters */
    enum claim_prospect prospect;   /* on this agent, until its next offer: */
    uint64_t prospect_agent;
    struct group *group;        /* of its pending task, which is the only one in it; NULL: none */
    struct sched_timer recheck; /* set while its running task is suspected to have terminated */
    char name[];
};

struct instance_claims {
    struct map by_instance, hosts;
    uint64_t seq;
};

/* ---- keeping them up to date ---- */

void claims_review(struct sched *s, const struct api_job_key *job, int32_t instance);
void claims_on_task_changed(struct sched *s, const struct task *t);
/* The offer has just arrived. If it has more than the outlook expects, some task may have terminated unnoticed. */
void claims_look_for_departures(struct sched *s, const struct offer *offer);
/* The offer is held now. */
void claims_on_offer(struct sched *s, const struct held_offer *o);
void claims_on_new_tiers(struct sched *s);
void claims_release(struct sched *s);

/* Tasks without a claim stay off the host from the first call to the second. core/per_agent uses the time to create the
 * instances that the host lacks. */
void claims_await(struct sched *s, struct str host);
void claims_settle(struct sched *s, struct str host);

/* ---- the claimant ---- */

/* NULL: the task's instance has none. */
struct claim *claim_of(struct sched *s, const struct task *t);
void claim_join(struct claim *c, struct group *g);
void claim_leave(struct group *g);
struct str claim_host(const struct claim *c);
/* The host has more to offer: wakes the groups that have a claim there. */
void claims_wake(struct sched *s, struct str host);

/* ---- other tasks ---- */

bool claims_exist(const struct sched *s, struct str host);

/* A task that wants to run on an agent. */
struct contender {
    const struct config *config;
    const struct request *request;
    const struct claim *own; /* NULL: it has none on any host */
    bool overrides;          /* the claims of less important instances */
    bool skips_stopping;     /* it accounts by itself for the tasks that updates are stopping */
    bool is_plan;            /* which accounts for the instances of its own job by itself */
};

/* What the task must leave to others. */
struct claimed {
    milli amount[RES_KINDS];
    const struct fixed_port *port; /* one of the task's fixed ports; NULL: none */
    const struct claim *example;   /* NULL: nothing is claimed */
    bool can_override;             /* some of it */
};
/* Beyond the bookings of the agent, which its outlook has deducted. `o` may be NULL. */
struct claimed claims_beyond_bookings(struct sched *s, const struct contender *who, struct str host,
                                      struct str agent_id, const struct held_offer *o);

/* For a group that has passed the filter: whether its next task leaves enough of the offer. */
bool claims_allow_launch(struct sched *s, struct group *g, const struct held_offer *o, struct vetoes *ret);
/* The same for the agent's outlook. */
bool claims_allow_booking(struct sched *s, struct group *g, const struct held_offer *o);

#endif
