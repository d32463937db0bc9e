/* -job_addresses: each job with ports or `docker` has an address of its own, at which its available instances are
 * reached. So has each instance with ports.
 *
 *     assign.c: stored addresses ─► state.c: getAddressState, a feed ─► aurora-addresses ─► nftables
 *                    └─► DNS, for the resolvers of tasks          └─► machines.c: the problem addresses_behind
 *
 * No call between jobs passes through a scheduler. admin/addresses/README.md describes the machines' side. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_ADDRESSES_ADDRESSES_H
#define AURORA_CORE_PLATFORM_NETWORK_ADDRESSES_ADDRESSES_H

#include "core/sched/command.h"

extern const struct sched_feature addresses_feature;
/* Without the flag, it reports the names that can lead to another job. */
extern const struct sched_feature misleading_names_feature;
/* With or without the flag, it keeps the commands of a token from sharing a Unix user with other environments. */
extern const struct sched_feature shared_users_feature;

/* 0: the job has none. A standby knows it too. */
uint32_t job_address(const struct sched *s, const struct job *j);
uint32_t instance_address(const struct sched *s, const struct job *j, int32_t instance);
/* Whether instances, and `docker` jobs without ports, get addresses too. */
bool addresses_cover_instances(const struct sched *s);
/* Whether the names of such a task give addresses of the range, and not its agent's. */
bool names_give_addresses(const struct sched *s, const struct api_task_config *task);
/* The same for the name of the whole job, by its newest task. */
bool job_name_gives_address(const struct sched *s, const struct job *j);
/* Whether callers still get the job's tasks that Mesos has reported lost in a mass failure. */
bool job_keeps_lost_instances(const struct sched *s, const struct job *j);

/* The rule that the value of -allowed_host_ports breaks, or NULL. */
const char *host_ports_flag_problem(struct str list);
/* The hook job_fact, for FACT_REFUSED_CALL; unset if there is none. The key may be NULL. */
struct str wall_last_refusal(struct sched *s, const struct api_job_key *key, enum job_fact fact, struct arena *a);

void cmd_get_address_state(struct command *c);

#endif
