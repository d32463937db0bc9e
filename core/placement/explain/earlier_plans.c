#include "core/placement/explain/earlier_plans.h"

#include "core/store/config_ports.h"
#include "core/thrift/job_key.h"

/* The amounts of ordinary resources come first, then those of revocable ones. */
enum { AMOUNTS = 2 * RES_KINDS };
#define MAX_AMOUNT (INT64_MAX / 4)

static int amount_index(const struct sched *s, const struct request *r, int kind)
{
    return kind + (r->revocable && resource_is_revocable((enum resource_kind)kind, &s->config) ? RES_KINDS : 0);
}

static bool claim_is_valid(const struct api_agent_claim *claim)
{
    if (!claim->host.n || claim->n_amounts != AMOUNTS) return false;
    for (int k = 0; k < AMOUNTS; k++)
        if (claim->amounts[k] <= -MAX_AMOUNT || claim->amounts[k] >= MAX_AMOUNT) return false;
    return true;
}

bool claims_ok(struct command *c, const struct api_agent_claims *claims)
{
    for (uint32_t i = 0; claims && i < claims->n_agents; i++) {
        const struct api_agent_claim *claim = &claims->agents[i];
        if (!claim_is_valid(claim) || (i && str_cmp(claim[-1].host, claim->host) >= 0))
            return REJECT(c, "taken.agents[%u]: must be a sum of claims from plans, in the order of hosts.", i);
    }
    return true;
}

static int compare_host(const void *host, const void *claim)
{
    return str_cmp(*(const struct str *)host, ((const struct api_agent_claim *)claim)->host);
}

const struct api_agent_claim *claims_find(const struct api_agent_claims *claims, struct str host)
{
    if (!claims || !claims->n_agents) return NULL;
    return bsearch(&host, claims->agents, claims->n_agents, sizeof(*claims->agents), compare_host);
}

struct fit_question claim_question(struct sched *s, const struct api_agent_claim *claim, const struct config *config,
                                   int32_t instance)
{
    struct fit_question q = fit_question_for(s, config, instance);
    q.is_plan = true;
    if (!claim || !claim->amounts) return q;

    milli *planned = ARENA_ARRAY(&s->step.scratch, milli, RES_KINDS);
    for (int k = 0; k < RES_KINDS; k++) planned[k] = claim->amounts[amount_index(s, q.request, k)];
    q.planned = planned;
    return q;
}

const struct api_port_claim *claim_taken_port(const struct api_agent_claim *claim, const struct config *config)
{
    for (uint32_t i = 0; claim && config_fixed_ports(config) && i < claim->n_ports; i++)
        if (!claim->ports[i].is_freed && config_fixed_port_index(config, claim->ports[i].port) >= 0)
            return &claim->ports[i];
    return NULL;
}

bool claim_stops(const struct api_agent_claim *claim, const struct task *t)
{
    for (uint32_t i = 0; claim && config_fixed_ports(t->config) && i < claim->n_ports; i++)
        if (claim->ports[i].is_freed && config_fixed_port_index(t->config, claim->ports[i].port) >= 0) return true;
    return false;
}

void claim_add(const struct sched *s, struct api_agent_claim *claim, const struct config *config,
               const struct request *r, int32_t n, struct arena *a)
{
    struct request plain;
    if (!r) request_init(&plain, config->api, &s->config);
    if (!r) r = &plain;

    if (!claim->amounts) claim->amounts = ARENA_ARRAY(a, int64_t, AMOUNTS);
    claim->n_amounts = AMOUNTS;
    claim->has_amounts = claim->has_ports = true;
    for (int k = 0; k < RES_KINDS; k++) claim->amounts[amount_index(s, r, k)] += n * r->total[k];

    uint32_t n_fixed = config_fixed_ports(config);
    if (!n_fixed) return;
    claim->ports = ARENA_EXTEND(a, claim->ports, claim->n_ports, n_fixed);
    struct str job = job_key_text(config->api->job, a);
    for (uint32_t i = 0; i < n_fixed; i++)
        claim->ports[claim->n_ports++] = (struct api_port_claim){ .has_port = true,
                                                                  .port = (int32_t)config->ports->fixed[i].number,
                                                                  .job = job,
                                                                  .has_is_freed = true,
                                                                  .is_freed = n < 0 };
}
