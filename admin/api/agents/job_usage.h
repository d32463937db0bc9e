/* What the instances of a job use, with one request to each of their agents (GET /api/v1/jobusage, docs/rpc.md). */
#ifndef AURORA_ADMIN_API_AGENTS_JOB_USAGE_H
#define AURORA_ADMIN_API_AGENTS_JOB_USAGE_H

#include "admin/api/agents/agents.h"
#include "core/store/store.h"
#include "net/http.h"

struct job_usages;

struct usage_instance {
    int32_t number;
    struct str task_id, executor_id, agent_id, host;
    struct usage request;
    /* internal */
    enum { USAGE_WAITING, USAGE_ASKED, USAGE_DONE } state;
    struct str fields; /* of the JSON object, each after a comma; unset: the agent has reported none */
    const char *error; /* why not */
};

struct usage_query {
    struct ip client;
    struct usage_instance *instances; /* at most LIMIT_USAGE_INSTANCES */
    uint32_t n_instances;
    int32_t next_instance; /* the first one that did not fit; -1: none */
    struct arena arena;    /* of all the above */
};

struct job_usages *job_usages_new(uv_loop_t *loop, struct agents *agents);
/* After the agents and the HTTP servers. */
void job_usages_close(struct job_usages *u, void (*cb)(void *arg), void *arg);
/* Responds within LIMIT_SANDBOX_MS of finding the agents. Takes over the query's arena. While the request waits,
 * on_abandoned must go to exchange_abandoned(). */
void job_usages_serve(struct job_usages *u, struct http_request *r, struct usage_query *q);

#endif
