/* Whether the names of agents resolve. nginx and HAProxy reject their whole configuration if one name does not, and the
 * name of a deleted machine is often gone before Mesos reports the agent as lost. Lookups block. */
#ifndef AURORA_ADMIN_CLIENT_JOB_AGENT_NAMES_H
#define AURORA_ADMIN_CLIENT_JOB_AGENT_NAMES_H

#include "core/base/map.h"

/* Zero-initialised. */
struct agent_names {
    struct map by_name;
    uint64_t round;
    bool is_slow;           /* a lookup of this round has timed out */
    bool lacks_name_server; /* a name of this round has no address because no name server responds */
};

/* Starts a new round, in which each name is looked up again. Forgets the names that the last round did not use. */
void agent_names_expire(struct agent_names *names);
/* Whether a load balancer can use *host. A name that no longer resolves is replaced with its last known address, which
 * is valid until the next round. */
bool agent_names_resolve(struct agent_names *names, struct str *host);

#endif
