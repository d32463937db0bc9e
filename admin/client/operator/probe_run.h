/* Runs the jobs of `aurora_admin check --probe`, and removes them.
 *
 * A child process in a session of its own does both, so a job cannot be created after the removal. It stops probing and
 * removes everything when its parent exits, in whatever way. */
#ifndef AURORA_ADMIN_CLIENT_OPERATOR_PROBE_RUN_H
#define AURORA_ADMIN_CLIENT_OPERATOR_PROBE_RUN_H

#include "admin/client/lib/rpc.h"

enum probe_goal {
    GOAL_FINISHED,
    GOAL_RUNNING, /* with a health check, that is after its first success */
    GOAL_EXEC,    /* a command succeeds in the running task */
};

enum probe_state {
    PROBE_WAITING,
    PROBE_STARTED,
    PROBE_PASSED,
    PROBE_FAILED,
    PROBE_NOT_RUN, /* which says nothing about the agent */
    PROBE_SKIPPED, /* its predecessor has not passed */
};

enum { PROBE_MESSAGE_BYTES = 800 };

struct probe {
    struct api_job_key job;
    struct str file;
    enum probe_goal goal;
    const struct probe *after; /* the first probe of its agent, which must pass before it starts; NULL for that one */

    enum probe_state state;
    bool may_exist; /* the scheduler may have its job */
    int64_t started_ms;
    char message[PROBE_MESSAGE_BYTES]; /* why it has failed, or has not run */
};

enum probes_end {
    PROBES_DONE,
    PROBES_BROKEN,      /* the scheduler has denied a call, or has not responded; the states are incomplete */
    PROBES_NOT_REMOVED, /* so far; the child goes on */
};

/* Zeroed probes in memory that the child shares. They last as long as the process. */
struct probe *probes_new(uint32_t n);
/* `timeout_ms` is for each probe. On SIGINT and SIGTERM, the process exits after the removal. */
enum probes_end probes_run(struct cluster *c, struct probe *probes, uint32_t n, int64_t timeout_ms);

#endif
