/* What the instances of a job use, with one request to each of their agents (GET /api/v1/jobusage, docs/rpc.md). */
#ifndef AURORA_ADMIN_API_AGENTS_JOB_USAGE_H
#define AURORA_ADMIN_API_AGENTS_JOB_USAGE_H

#include "core/launch/task_group.h"
#include "core/store/store.h"
#include "net/http.h"

/* Zeroed except for the first two fields. It must stay until the loop has ended. */
struct job_usages {
    uv_loop_t *loop;
    struct agents *agents;
    struct survey *surveys;
};

/* What the job gives one of the processes of an instance with sidecars. Agents measure only their sum. */
struct usage_process {
    struct str sidecar; /* unset: the main process */
    struct group_share request;
    double cpu_limit; /* 0: none */
    int64_t ram_limit_mb;
};

struct usage_instance {
    int32_t number;
    struct str task_id, executor_id, agent_id, host;
    struct usage request;
    int64_t data_size_mb;    /* of its volume; 0: it has none */
    int64_t data_used_bytes; /* volume_used_bytes() */
    const struct usage_process *processes;
    uint32_t n_processes; /* 0 without sidecars */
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

/* Sets `processes` for a task of this config. */
void usage_list_processes(struct usage_instance *instance, const struct config *config, struct arena *a);

/* Responds within LIMIT_SANDBOX_MS of finding the agents. Takes over the query's arena. While the request waits,
 * on_abandoned must go to exchange_abandoned(). */
void job_usages_serve(struct job_usages *u, struct http_request *r, struct usage_query *q);

#endif
