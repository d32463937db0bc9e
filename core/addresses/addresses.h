/* -job_addresses: each job with ports has an address of its own, at which its available instances are reached.
 *
 *     assign.c: stored addresses ─► feed.c: getAddressState, a long poll ─► aurora-addresses ─► nftables
 *                    └─► DNS, for the resolvers of tasks          └─► machines.c: the problem addresses_behind
 *
 * No call between jobs passes through a scheduler. admin/addresses/README.md describes the machines' side. */
#ifndef AURORA_CORE_ADDRESSES_ADDRESSES_H
#define AURORA_CORE_ADDRESSES_ADDRESSES_H

#include "core/sched/command.h"

extern const struct sched_feature addresses_feature;
/* Without the flag, it reports the names that can lead to another job. */
extern const struct sched_feature misleading_names_feature;

/* 0: the job has none. A standby knows it too. */
uint32_t job_address(const struct sched *s, const struct job *j);
/* Whether callers still get the job's tasks that Mesos has reported lost in a mass failure. */
bool job_keeps_lost_instances(const struct sched *s, const struct job *j);

void cmd_get_address_state(struct command *c);

#endif
