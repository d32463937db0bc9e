#include "admin/api/agents/exec_session.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/text.h"

#include <assert.h>

enum { LAUNCH_MS = 60000, AGENT_MESSAGE_BYTES = 500 };
#define NO_TIMEOUT (UINT64_MAX / 2)

/* What clusterd responds on cgroups v2 to every nested container that shares the cgroups of its parent. */
#define CGROUPS_V2_BUG "Failed to prepare controllers"

static const uint64_t timeouts_ms[CALL_KINDS] = {
    [CALL_FIND] = LIMIT_SANDBOX_MS,
    [CALL_FIND_AT_MASTER] = LIMIT_SANDBOX_MS,
    [CALL_OUTPUT] = LAUNCH_MS,
    [CALL_INPUT] = NO_TIMEOUT,
    [CALL_WAIT] = NO_TIMEOUT,
    [CALL_REMOVE] = LIMIT_SANDBOX_MS,
    [CALL_REAPER] = LAUNCH_MS,
    [CALL_REAPER_INPUT] = LAUNCH_MS,
    [CALL_REAPER_WAIT] = LIMIT_SANDBOX_MS,
    [CALL_REAPER_REMOVE] = LIMIT_SANDBOX_MS,
};

static void send_call(struct session *s, struct agent_call *c, int (*send)(const struct agents *, struct http_call *))
{
    assert(!c->in_flight);
    c->in_flight = true;
    int err = send(s->e->c.agents, &c->http);
    if (err) c->http.cb(&c->http, err);
}

void call_agent(struct session *s, enum call_kind kind, void (*cb)(struct http_call *c, int err),
                void (*on_data)(struct http_call *c, struct str part))
{
    const struct str json = STR("application/json"), recordio = STR("application/recordio");
    const struct http_header *login = agents_login(s->e->c.agents);
    bool is_input = kind == CALL_INPUT || kind == CALL_REAPER_INPUT;
    struct agent_call *c = &s->calls[kind];

    uint32_t n = 0;
    c->headers[n++] = (struct http_header){ STR("Content-Type"), is_input ? recordio : json };
    c->headers[n++] = (struct http_header){ STR("Accept"), on_data ? recordio : json };
    if (is_input) c->headers[n++] = (struct http_header){ STR("Message-Content-Type"), json };
    if (on_data) c->headers[n++] = (struct http_header){ STR("Message-Accept"), json };
    if (login) c->headers[n++] = *login;

    c->http =
        (struct http_call){ .data = s,
                            .cb = cb,
                            .on_data = on_data,
                            .ip = s->ip,
                            .port = s->port,
                            .method = "POST",
                            .target = "/api/v1",
                            .headers = c->headers,
                            .n_headers = n,
                            .body = { buf_cstr(&c->body), (uint32_t)c->body.len },
                            .timeout_ms = timeouts_ms[kind],
                            .max_body_bytes = kind == CALL_FIND ? LIMIT_AGENT_TASKS_BYTES : LIMIT_EXEC_RECORD_BYTES };
    send_call(s, c, agents_call);
}

void call_master(struct session *s, enum call_kind kind, const char *target, void (*cb)(struct http_call *c, int err))
{
    struct agent_call *c = &s->calls[kind];
    c->http = (struct http_call){ .data = s,
                                  .cb = cb,
                                  .target = target,
                                  .timeout_ms = timeouts_ms[kind],
                                  .max_body_bytes = LIMIT_AGENT_TASKS_BYTES };
    send_call(s, c, agents_call_master);
}

struct session *call_done(struct http_call *http)
{
    struct agent_call *c = (struct agent_call *)http;
    c->in_flight = false;
    buf_release(&c->body);
    return http->data;
}

static void on_removed(struct http_call *c, int err)
{
    (void)err; /* the agent removes it with the task's sandbox at the latest */
    call_done(c);
}

void remove_container(struct session *s, enum call_kind kind, const char *container)
{
    agent_write_call(&s->calls[kind].body, "REMOVE_CONTAINER", "remove_container", container);
    call_agent(s, kind, on_removed, NULL);
}

void cancel_call(struct session *s, enum call_kind kind)
{
    if (s->calls[kind].in_flight) http_client_cancel(&s->calls[kind].http);
}

/* From Apache Mesos, and from clusterd up to 0.9.0. */
#define NO_DOCKER_SESSIONS "Nested containers are not supported"
#define OTHER_WAYS                                                                                                     \
    "'aurora task ssh --container' enters the task through ssh, and 'aurora run --like' starts the command as a "      \
    "task of its own"

const char *describe_failure(struct session *s, const struct http_call *c, int err)
{
    if (err == ERR_TIMEOUT) return "The request to the agent timed out";
    if (err == ERR_TOO_BIG) return "The agent's response is too large";
    if (err) return "The agent does not respond";
    if (c->status == 401) return "The agent requires a valid login (flag -mesos_agent_http_authentication_file)";
    if (c->status == 403)
        return "The agent does not allow commands in containers. Start it with --agent_subsystems=container_exec if "
               "'mesos-agent --help' names that, and check its ACLs";
    if (c->ret_body.n && memmem(c->ret_body.p, c->ret_body.n, CGROUPS_V2_BUG, strlen(CGROUPS_V2_BUG)))
        return "The agent's Mesos has a bug on cgroups v2, with which it runs commands only in tasks with \"docker\" "
               "(\"" CGROUPS_V2_BUG "\"), and clusterd 0.9.0 in none. " OTHER_WAYS;
    if (c->ret_body.n && memmem(c->ret_body.p, c->ret_body.n, NO_DOCKER_SESSIONS, strlen(NO_DOCKER_SESSIONS)))
        return "The agent's Mesos runs no commands in tasks with \"docker\" (\"" NO_DOCKER_SESSIONS "\"). " OTHER_WAYS;

    struct str message = str_trim(utf8_cut(c->ret_body, AGENT_MESSAGE_BYTES));
    return arena_textf(&s->arena, "The agent responded with status %d: %.*s", c->status, STR_ARG(message));
}
