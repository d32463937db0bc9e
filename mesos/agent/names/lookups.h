/* Sends a query to all schedulers at the same time. The first conclusive response wins, and is kept. If all fail, or
 * are silent for LOOKUP_PATIENCE_MS, the client gets the job's own address if the machine has it, or the response that
 * was kept, or in the end SERVFAIL. */
#ifndef AURORA_MESOS_AGENT_NAMES_LOOKUPS_H
#define AURORA_MESOS_AGENT_NAMES_LOOKUPS_H

#include "mesos/agent/names/job_addresses.h"
#include "mesos/agent/names/last_answers.h"

#include <uv.h>

enum { LOOKUP_SERVERS = 16, LOOKUP_PATIENCE_MS = 400 };

typedef void lookup_cb(struct str response, void *arg);

/* The caller sets the first five fields, and zeroes the others. */
struct lookups {
    uv_loop_t *loop;
    struct sockaddr_storage servers[LOOKUP_SERVERS];
    uint32_t n_servers;
    struct job_addresses addresses;
    bool serves_containers; /* responses pass job_addresses_for_containers() */

    struct last_answers answers;
    struct lookup *running;
    uint32_t n_running;
    uint64_t silent_until_ms; /* until then, clients do not wait for the servers */
};

/* Calls cb once, possibly before it returns. cb is NULL for a refresh. The query is copied. */
void lookup_start(struct lookups *all, const struct dns_query *query, lookup_cb *cb, void *arg);
/* Ends the running lookups, with their callbacks, which must not start others. */
void lookups_release(struct lookups *all);

#endif
