/* Host ports whose number a job fixes. The offer index and the outlook only count ports, so fit_on_agent() asks here.
 *
 * Mesos offers only what is free. A port that is neither in the offer nor held by a task is therefore one that the
 * agent does not have, unless its offer is incomplete or missing. */
#ifndef AURORA_CORE_PLACEMENT_FIT_FIXED_PORTS_H
#define AURORA_CORE_PLACEMENT_FIT_FIXED_PORTS_H

#include "core/placement/fit/filter.h"
#include "core/store/config_ports.h"

struct held_offer;
struct request;
struct sched;

/* ---- now ---- */

/* A fixed port that is not in the offer, or that another task has booked; NULL if the task can have all. */
const struct fixed_port *fixed_port_lacking(const struct sched *s, const struct config *config,
                                            const struct held_offer *o);
/* Whether the offer, which may be NULL, has the port. */
bool offer_has_port(const struct held_offer *o, uint32_t number);
/* A fixed port of `config` that `other` fixes as well, or NULL. */
const struct fixed_port *fixed_port_shared(const struct config *config, const struct config *other);
/* Whether the task, which may be NULL, has one of the config's fixed ports. */
bool task_has_fixed_port(const struct task *t, const struct config *config);

/* ---- soon ---- */

struct port_obstacle {
    const struct fixed_port *port; /* NULL: there is no obstacle */
    const struct task *holder;     /* the task that has or has booked the port; NULL: the agent does not offer it */
    bool is_unseen; /* without an obstacle: the agent may not have the port, so nothing is preempted for it */
    /* Set instead of `holder` if the port is withheld (freed_ports.h): the agent that is behind. It may be empty. */
    struct str laggard;
    bool laggard_is_absent;
    const struct api_job_key *keeper; /* likewise if a stopped job keeps it (kept_ports.h); in the store */
};
/* Whether no change on the agent would give the task its port. */
static inline bool port_is_not_offered(const struct port_obstacle *obstacle)
{
    return obstacle->port && !obstacle->holder && !obstacle->laggard.p && !obstacle->keeper;
}
/* A fixed port that is free on the host, but withheld from the config's job. */
struct port_obstacle fixed_port_withheld(const struct sched *s, const struct config *config, struct str host);
/* Likewise if an absent agent leaves the job too few of the offer's ports. `o` may be NULL. */
struct port_obstacle random_ports_withheld(const struct sched *s, const struct config *config,
                                           const struct held_offer *o, const struct request *request);
/* Why the task cannot have its ports when the agent's next offer has come, and the tasks have terminated for which
 * will_stop() is true. `o` may be NULL. Adds the tasks that it read to *looks. */
struct port_obstacle fixed_port_obstacle(struct sched *s, const struct config *config, const struct held_offer *o,
                                         struct str host, struct str agent_id,
                                         bool (*will_stop)(const struct task *t, void *arg), void *arg,
                                         uint32_t *looks);
/* "Port 8080 is in use by www/prod/web" */
struct str port_obstacle_text(const struct port_obstacle *obstacle, struct arena *a);
/* The task on the agent that has the port; NULL: none. */
const struct task *fixed_port_holder(struct sched *s, uint32_t port, struct str host, struct str agent_id);

/* ---- assigning ---- */

/* `ports` are n different random ports of the bag, for the named ports in `assigned`. Puts the config's fixed ports in
 * their places, and replaces random ones that any job fixes while the bag has others. Updates both arrays. */
void fixed_ports_assign(const struct store *store, const struct config *config, const struct bag *bag,
                        bool revocable_task, uint32_t *ports, struct assigned_port *assigned, uint32_t n);
/* Then replaces each random port that a task has had by the offer's port that has been free for longest. */
void ports_prefer_longest_free(struct sched *s, const struct config *config, const struct held_offer *o,
                               bool revocable_task, uint32_t *ports, struct assigned_port *assigned, uint32_t n);

#endif
