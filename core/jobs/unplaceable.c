/* -reject_unplaceable_jobs: one server never gets another agent, so a job that cannot fit would wait for ever. */
#include "core/jobs/checks.h"

#include "core/placement/fit/fit.h"
#include "core/placement/fit/kept_ports.h"
#include "core/store/config_ports.h"
#include "core/thrift/job_key.h"
#include "core/thrift/job_options.h"

#include <inttypes.h>

#define NEVER "The job could never start on this server"

/* With more hosts than this, the check is left out, so that it takes constant time. */
enum { MAX_HOSTS = 16 };

/* The hosts that have an agent; 0 if there are too many to tell. */
static int32_t count_agents(const struct sched *s)
{
    int32_t n_hosts = 0, n_agents = 0;
    for (const struct api_host_attributes *h = store_next_host(s->store, (struct str){ 0 }); h;
         h = store_next_host(s->store, h->host)) {
        if (++n_hosts > MAX_HOSTS) return 0;
        n_agents += fit_agent_is_known(s, fit_agent_of(s, h, h->slave_id));
    }
    return n_agents;
}

static bool reject_misfit(struct command *c, const struct fit_question *q, const struct fit_answer *a)
{
    if (a->port.port && !a->port.holder)
        return REJECT(c,
                      NEVER ": it does not offer the host port %u. Choose another one, or remove \"host\" from "
                            "that port; \"routes\" publish a web site on ports 80 and 443.",
                      a->port.port->number);

    if (fit_is_shortage(a) && q->request->total[RES_RAM_MB] > a->size[RES_RAM_MB])
        return REJECT(c, NEVER ": a task needs %" PRId64 " MB of memory, and the server offers %" PRId64 " MB in all.",
                      (int64_t)(q->request->total[RES_RAM_MB] / MILLI), (int64_t)(a->size[RES_RAM_MB] / MILLI));

    return REJECT(c, NEVER ", even if no other task ran: it %s.", fit_describe_misfit(c->s, a).p);
}

static bool first_instance_can_fit(struct command *c, const struct config *config)
{
    struct fit_question q = fit_question_for(c->s, config, 0);
    struct fit_search search = { 0 };
    struct fit_answer a;
    q.is_plan = true;
    if (!fit_search(c->s, &q, &search, &a)) {
        fit_search_release(&search);
        return true;
    }

    /* Only an offer tells the size and the ports of an agent. Other obstacles are faults that an operator repairs. */
    if (a.verdict != FIT_NEVER || a.obstacle != OBSTACLE_VETO || !a.agent.offer) return true;
    return reject_misfit(c, &q, &a);
}

/* The service that has the port on this host, and would not give it up for the command's job. NULL: there is none. */
static const struct api_job_key *owner_of_port(struct command *c, const struct api_host_attributes *host, uint32_t port,
                                               const struct api_job_key *job)
{
    const struct task *holder = fixed_port_holder(c->s, port, host->host, host->slave_id);
    const struct api_job_key *owner = port_keeper(c->s, host->host, port, job);
    if (!owner && holder && holder->config->api->is_service && holder->status != API_SCHEDULE_STATUS_KILLING)
        owner = task_job(holder);
    if (!owner || job_key_eq(owner, job)) return NULL;

    /* A release, whose commands have no method, may be about to stop a job of its own. */
    bool is_beside = job_keys_share_environment(owner, job);
    return is_beside && !c->method ? NULL : owner;
}

/* For a cluster with one agent. A job that already waits for its port can still be changed. */
static bool ports_are_free(struct command *c, const struct config *config)
{
    const struct api_job_key *job = config->api->job;
    const struct job *j = store_job(c->s->store, job);
    const struct task *present = j ? store_job_previous(j, NULL) : NULL;
    for (const struct api_host_attributes *h = store_next_host(c->s->store, (struct str){ 0 }); h;
         h = store_next_host(c->s->store, h->host)) {
        if (!fit_agent_is_known(c->s, fit_agent_of(c->s, h, h->slave_id))) continue;

        for (uint32_t i = 0; i < config_fixed_ports(config); i++) {
            uint32_t port = config->ports->fixed[i].number;
            const struct api_job_key *owner = owner_of_port(c, h, port, job);
            if (!owner || (present && config_fixed_port_index(present->config, (int32_t)port) >= 0)) continue;
            return REJECT(c,
                          NEVER ": the host port %u belongs to %s until that job drops it or is forgotten. Choose "
                                "another one, or remove \"host\" from that port.",
                          port, job_key_text(owner, c->a).p);
        }
    }
    return true;
}

static bool config_can_be_placed(struct command *c, const struct config *config, int32_t instances)
{
    int32_t n_agents = count_agents(c->s);
    if (!n_agents) return true;
    if (n_agents == 1 && config_fixed_ports(config) && !ports_are_free(c, config)) return false;
    if (!first_instance_can_fit(c, config)) return false;

    if (config_fixed_ports(config) && instances > n_agents && fit_offers_are_in(c->s))
        return REJECT(c,
                      "Only %d of the %d instances could ever start on this server, because each needs the same "
                      "\"host\" port. Remove \"host\" from its ports.",
                      n_agents, instances);
    return true;
}

bool job_can_be_placed(struct command *c, const struct api_job_configuration *job)
{
    if (!c->s->config.reject_unplaceable_jobs) return true;

    /* A job with one instance per agent has no task where it is not eligible, so none waits for its constraints. */
    if (!job->instance_count || task_is_per_agent(job->task_config)) return true;

    struct config *config = config_accept(c, job->task_config);
    if (!config) return false;
    bool can_be_placed = config_can_be_placed(c, config, job->instance_count);
    config_unref(config);
    return can_be_placed;
}
