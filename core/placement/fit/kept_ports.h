/* A fixed port belongs to its service until that is forgotten. While the service runs, holds keep the port for it
 * (holds.h). When it is stopped or killed, a record for each host and port takes over, until the instance has been
 * placed again or the job no longer has the port. */
#ifndef AURORA_CORE_PLACEMENT_FIT_KEPT_PORTS_H
#define AURORA_CORE_PLACEMENT_FIT_KEPT_PORTS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature kept_ports_feature;

/* The job that keeps the port from `asker`, in the store; NULL: none does. */
const struct api_job_key *port_keeper(const struct sched *s, struct str host, uint32_t port,
                                      const struct api_job_key *asker);

#endif
