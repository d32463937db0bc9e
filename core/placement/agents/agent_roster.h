/* Which agents exist, for jobs with one instance per agent. The store keeps hosts long after they have left, so it
 * cannot tell. An agent that has made an offer exists until Mesos reports it lost, even if it makes no further one.
 *
 * The instance of such a job on a host has the host's number (HostAttributes.agentNumber). A host gets it when the
 * first of these jobs wants to run there, and keeps it. */
#ifndef AURORA_CORE_PLACEMENT_AGENTS_AGENT_ROSTER_H
#define AURORA_CORE_PLACEMENT_AGENTS_AGENT_ROSTER_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature roster_feature;

enum agent_presence {
    AGENT_UNHEARD, /* since the latest registration; it has none of our tasks either */
    AGENT_PRESENT,
    AGENT_GONE,
};
enum agent_presence roster_presence(const struct sched *s, const struct api_host_attributes *host);
/* Whether the host has made an offer since the latest registration. */
bool roster_has_heard(const struct sched *s, struct str host);
/* Whether there is a reason to believe that an agent without an offer is full, and not absent: a launch has used up
 * its last offer, or it has made none, although the present master reports a task there. */
bool roster_seems_full(const struct sched *s, struct str host);
/* A launch has taken the last CPUs or memory of the host's offer, and has left this much disk. */
void roster_on_filled(struct sched *s, struct str host, milli disk_mb);
/* That disk, which Mesos does not offer while the agent is full; 0 if it is unknown. */
milli roster_hidden_disk(const struct sched *s, struct str host);
/* When Mesos reported the loss of an agent that is gone, on the wall clock. 0: that was expected, because of announced
 * maintenance, or the agent lives on under another host name. */
int64_t roster_lost_ms(const struct sched *s, struct str host);
/* When the maintenance begins that Mesos keeps announcing for the host; -1: none. A full agent has no offer to tell. */
int64_t roster_unavailable_from(const struct sched *s, struct str host);
/* Whether this leader has seen the host's agent appear or return within that time. */
bool roster_has_joined_within(const struct sched *s, struct str host, int64_t ms);
/* Whether the host is due for maintenance, or its agent is suspect. */
bool roster_is_last_choice(const struct sched *s, const struct api_host_attributes *host);
/* Makes sure that the loss of the host's agent is noticed, although it may never make an offer. */
void roster_watch(struct sched *s, const struct api_host_attributes *host);
/* The host is no longer stored. */
void roster_forget(struct sched *s, struct str host);
/* The function is called when an agent has appeared or is lost. */
void roster_set_listener(struct sched *s, void (*changed)(struct sched *s, struct str host));

static inline bool host_is_in_service(const struct api_host_attributes *host)
{
    return host->mode != API_MAINTENANCE_MODE_DRAINING && host->mode != API_MAINTENANCE_MODE_DRAINED;
}
/* Whether the host, which may be NULL, should get an instance with this config now. */
bool roster_wants(const struct sched *s, const struct api_task_config *config, const struct api_host_attributes *host);
/* The active task that has the host's number; NULL: none. `j` may be NULL. */
const struct task *roster_task_on(const struct job *j, const struct api_host_attributes *host);
/* How many hosts should get an instance, and have none. Visits all hosts. */
uint32_t roster_count_missing(const struct sched *s, const struct api_task_config *config);
/* How many hosts would get one if they were not dedicated. Visits all hosts. */
uint32_t roster_count_dedicated(const struct sched *s, const struct api_task_config *config);
/* Gives the host a number if it has none, which invalidates the pointer. */
int32_t roster_number(struct sched *s, const struct api_host_attributes *host);
/* The same with a given number, which no host has. Returns it. */
int32_t roster_give_number(struct sched *s, const struct api_host_attributes *host, int32_t number);

#endif
