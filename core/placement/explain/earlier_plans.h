/* What a plan, a drain or a preview has put on each agent so far: AgentClaim in the IDL. The client carries the claims
 * of the jobs in one file from one plan to the next, so the scheduler keeps nothing. */
#ifndef AURORA_CORE_PLACEMENT_EXPLAIN_EARLIER_PLANS_H
#define AURORA_CORE_PLACEMENT_EXPLAIN_EARLIER_PLANS_H

#include "core/placement/fit/fit.h"
#include "core/sched/command.h"

/* Returns false, with an error in the response, unless the claims are well-formed and in the order of hosts. */
bool claims_ok(struct command *c, const struct api_agent_claims *claims);
/* NULL if the host has none. `claims` may be NULL. */
const struct api_agent_claim *claims_find(const struct api_agent_claims *claims, struct str host);

/* The question of every plan: does the instance fit an agent from which the claim has been taken? It is valid during
 * the step. `claim` may be NULL, here and in the next two. */
struct fit_question claim_question(struct sched *s, const struct api_agent_claim *claim, const struct config *config,
                                   int32_t instance);
/* One of the config's fixed ports that a job takes, or NULL. */
const struct api_port_claim *claim_taken_port(const struct api_agent_claim *claim, const struct config *config);
/* Whether the task is one that an earlier job stops. Only tasks with fixed ports are known. */
bool claim_stops(const struct api_agent_claim *claim, const struct task *t);

/* Adds n instances that start, or -n that stop. `r` is their request; NULL: that of the config, without a volume. */
void claim_add(const struct sched *s, struct api_agent_claim *claim, const struct config *config,
               const struct request *r, int32_t n, struct arena *a);

#endif
