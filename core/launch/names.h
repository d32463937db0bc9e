/* Short names: inside a task, NAME is NAME.ENV.ROLE.DOMAIN, because ENV.ROLE.DOMAIN is its first search domain.
 *
 * Mesos cannot add a search domain. It can only replace a task's whole resolver configuration, and Docker's
 * `dns-search` even turns the agent's --default_container_dns off. So a task gets short names only on an agent whose
 * attributes say what else that configuration must contain. */
#ifndef AURORA_CORE_LAUNCH_NAMES_H
#define AURORA_CORE_LAUNCH_NAMES_H

#include "core/launch/plan.h"

/* Attributes of an agent, each a list with commas: the addresses of resolvers that forward the domain, and the search
 * domains of the host. */
#define ATTRIBUTE_DNS "aurora_dns"
#define ATTRIBUTE_DNS_SEARCH "aurora_dns_search"

#define RESOLVER_FILE "/etc/resolv.conf"

/* For launch_plan_make(), once the kind and the processes are known. */
enum launch_names launch_names_of(const struct launch_plan *plan);

/* ENV.ROLE.DOMAIN, as DNS spells it. */
struct str launch_search_domain(const struct api_job_key *key, struct str domain, struct arena *a);
/* NAME.ENV.ROLE.DOMAIN, likewise. */
struct str launch_dns_name(const struct api_job_key *key, struct str domain, struct arena *a);
/* The same, but unset without a domain, and if DNS cannot spell the name. */
struct str launch_valid_dns_name(const struct api_job_key *key, struct str domain, struct arena *a);
/* Whether a task can get the search domain in this way. Docker starts no container with one that it rejects. */
bool launch_can_search(enum launch_names way, struct str search_domain);

/* What is wrong with the job's names, for its users. Unset if nothing is. */
struct str launch_names_warning(const struct launch_plan *plan, int32_t instances, struct str domain, struct arena *a);

#endif
