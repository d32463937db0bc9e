/* Commands that users run in the containers of tasks (docs/rpc.md). The caller has authorized them. A session
 * ends when its user loses that permission.
 *
 *     client                                 agent, POST /api/v1
 *     POST /api/v1/exec        ---------->   GET_TASKS, for the id of the task's container
 *       <-- lines of output --------------   LAUNCH_NESTED_CONTAINER_SESSION; closing it kills the command
 *     POST /api/v1/exec/input  ---------->   ATTACH_CONTAINER_INPUT, one for each request
 *       <-- the last line ----------------   WAIT_CONTAINER, then REMOVE_CONTAINER
 *
 * Nothing is stored: if the scheduler exits, the agent sees the connection close. Both directions have back pressure.
 * Input waits until the agent has passed the previous input on. Output is not read while the client lags; since an
 * agent would buffer it without limit, the command is suspended meanwhile (exec_reaper.c). */
#ifndef AURORA_ADMIN_API_AGENTS_EXEC_H
#define AURORA_ADMIN_API_AGENTS_EXEC_H

#include "admin/api/agents/agent_calls.h"
#include "admin/api/agents/agents.h"
#include "admin/api/auth/audit.h"
#include "admin/api/auth/auth.h"
#include "net/http.h"

/* The ids of the nested containers begin with this. An agent logs a command's output in a directory of that name below
 * the task's sandbox until the container is removed. */
#define EXEC_CONTAINER_PREFIX "aurora-exec-"

struct execs;
struct task;

struct execs_config {
    uv_loop_t *loop;
    struct agents *agents;
    struct auth *auth; /* with the audit log */
    /* Why a command in this task must end, as a static string; NULL if it may continue. */
    const char *(*why_end)(struct str task_id, void *arg);
    void *arg;
};

struct exec_query {
    struct audit_entry audit; /* who asks for what; the outcome is added at the start and at the end */
    struct str command;       /* the whole one, for the audit line of the start */
    struct api_job_key job;
    struct str task_id, agent_id, framework_id;
    struct str mesos_task_id; /* of a sidecar, it differs from task_id */
    struct str script, unix_user;
    struct window_size terminal;
    bool in_docker;
};

struct exec_input {
    struct str session, user;
    struct window_size resize;
    bool eof;
};

/* Why no command can run in a task that has had an agent, or NULL. `t` is NULL if it has been deleted. */
const char *exec_why_end(const struct task *t);

struct execs *execs_new(const struct execs_config *c);
/* After the agents and the HTTP servers. */
void execs_close(struct execs *e);

/* Both respond to the request, now or later. The query is copied. The body of an input request is the data. */
void execs_start(struct execs *e, struct http_request *r, const struct exec_query *q);
void execs_input(struct execs *e, struct http_request *r, const struct exec_input *input);
/* For http_server_config. False: the request is none of ours. */
bool execs_abandoned(struct execs *e, struct http_request *r);
void execs_drained(struct execs *e, struct http_request *r);

#endif
