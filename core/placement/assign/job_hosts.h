/* How many tasks a job has on each agent, and for each value of an attribute. */
#ifndef AURORA_CORE_PLACEMENT_ASSIGN_JOB_HOSTS_H
#define AURORA_CORE_PLACEMENT_ASSIGN_JOB_HOSTS_H

#include "core/base/map.h"
#include "core/placement/assign/agent_counts.h"
#include "core/placement/fit/filter.h"
#include "core/placement/offers/offers.h"

struct group;

/* The tasks of a job that are on agents, or have booked one. */
struct job_hosts {
    struct map_link by_name; /* first member */
    struct agent_counts per_agent;
    bool has_all_agents; /* false: an agent without an entry in per_agent has not been counted yet */
    bool is_large;       /* too large to be counted in one step, so it is kept without groups */
    struct aggregate tasks;
    uint32_t n_tasks;
    bool is_stale;        /* `tasks` and n_tasks must be counted before they are used */
    struct group *groups; /* those that need it */
};

/* The tasks that the group's job has on agents; none if the group does not count them. Valid, and up to date, as
 * long as the group. */
const struct aggregate *group_aggregate(struct sched *s, struct group *g);
/* How many tasks of the group's job are on the agent or have booked it. Adds the tasks that it read to *visits. */
uint32_t group_tasks_on(struct sched *s, struct group *g, const struct held_offer *o, uint32_t *visits);
void job_hosts_forget_group(struct sched *s, struct group *g);
/* There are no more groups. */
void job_hosts_release(struct sched *s);
/* A task of the group is about to be assigned to the agent, or to book it. */
void job_hosts_on_placed(struct sched *s, struct group *g, struct held_offer *o);
/* The booking has ended. If it was cancelled, limit constraints may allow other hosts again. */
void job_hosts_on_unbooked(struct sched *s, const struct hold *b, bool cancelled);
/* A task is no longer on its agent. */
void job_hosts_on_gone(struct sched *s, const struct task *t);
/* The counts by attribute may be wrong: the groups of the job look at all hosts again. */
void job_hosts_recount(struct sched *s, struct job_hosts *j);
/* Its attributes have changed. */
void job_hosts_on_host_changed(struct sched *s, struct str hostname);

#endif
