#include "mesos/local/agent/container/docker_exec.h"

#include "core/base/endian.h"
#include "mesos/local/agent/container/container_impl.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

enum {
    INSPECTION_MS = 10000,
    BEGINNING_BYTES = 256,
    STATUS_NOT_EXECUTED = 126, /* as from a shell */
};

enum stage { STAGE_CREATING, STAGE_RUNNING, STAGE_INSPECTING, STAGE_CANCELLED };

struct docker_exec {
    struct docker_exec_config config;
    enum stage stage;
    bool has_timed_out;
    uint64_t begun_ms;
    char *id;
    struct http_call call; /* one is in progress at all times */
    struct buf target, body;

    struct buf head;      /* of the next frame of output */
    uint32_t frame_bytes; /* that remain of the present one */
    struct buf beginning; /* of the output, where Docker says why it could not start the command */
};

static void free_exec(struct docker_exec *e)
{
    if (e->config.output_fd >= 0) close(e->config.output_fd);
    buf_release(&e->target);
    buf_release(&e->body);
    buf_release(&e->head);
    buf_release(&e->beginning);
    free(e->id);
    free(e);
}

static void finish(struct docker_exec *e, enum exec_end end, int status)
{
    /* A failure proves nothing if Docker has failed at the same time. */
    bool has_passed = end == EXEC_EXITED && status == 0;
    if (!has_passed && docker_daemon_has_failed_since(e->config.engine->daemon, e->begun_ms)) end = EXEC_UNKNOWN;

    struct docker_exec_config config = e->config;
    free_exec(e);
    config.on_end(end, status, config.arg);
}

static void on_response(struct http_call *call, int err);

/* Takes the target and the body from their buffers, and the rest from `call`. */
static void send_call(struct docker_exec *e, enum stage stage, struct http_call call)
{
    static const struct http_header json = { { "Content-Type", 12 }, { "application/json", 16 } };
    e->stage = stage;
    e->call = call;
    e->call.data = e;
    e->call.cb = on_response;
    e->call.target = buf_cstr(&e->target);
    e->call.body = str_c(buf_cstr(&e->body));
    e->call.headers = &json;
    e->call.n_headers = 1;
    docker_daemon_call(e->config.engine->daemon, &e->call);
}

/* ---------------- the result ---------------- */

static void inspect(struct docker_exec *e)
{
    buf_reset(&e->body);
    buf_reset(&e->target);
    buf_addf(&e->target, "/exec/%s/json", e->id);
    send_call(e, STAGE_INSPECTING, (struct http_call){ .method = "GET", .timeout_ms = INSPECTION_MS });
}

static enum exec_end judge(struct docker_exec *e, const cJSON *inspection, int *ret_status)
{
    const cJSON *pid = cJSON_GetObjectItem(inspection, "Pid"), *code = cJSON_GetObjectItem(inspection, "ExitCode");
    if (!cJSON_IsNumber(pid)) return EXEC_UNKNOWN;

    /* It has never started. That is the container's failure only if runc says so, as for a missing program. */
    if (pid->valueint <= 0) {
        const char *said = buf_cstr(&e->beginning);
        *ret_status = STATUS_NOT_EXECUTED;
        return strstr(said, "OCI runtime") || strstr(said, "unable to find") ? EXEC_EXITED : EXEC_UNKNOWN;
    }
    if (!cJSON_IsTrue(cJSON_GetObjectItem(inspection, "Running")) && cJSON_IsNumber(code)) {
        *ret_status = code->valueint;
        return EXEC_EXITED;
    }

    /* Docker misses the exit of a command while containerd is down. */
    if (e->config.sees_processes && kill(pid->valueint, 0) != 0 && errno == ESRCH) return EXEC_UNKNOWN;
    return e->has_timed_out ? EXEC_TIMED_OUT : EXEC_UNKNOWN;
}

/* ---------------- the command ---------------- */

static void on_output(struct http_call *call, struct str part)
{
    struct docker_exec *e = call->data;
    while (part.n) {
        uint32_t n = MIN(part.n, e->frame_bytes ? e->frame_bytes : FRAME_HEAD_BYTES - (uint32_t)e->head.len);
        if (e->frame_bytes) {
            if (e->config.output_fd >= 0) (void)!write(e->config.output_fd, part.p, n);
            buf_add(&e->beginning, part.p, MIN(n, BEGINNING_BYTES - e->beginning.len));
            e->frame_bytes -= n;
        } else {
            buf_add(&e->head, part.p, n);
        }
        part = (struct str){ part.p + n, part.n - n };

        if (e->head.len < FRAME_HEAD_BYTES) continue;
        e->frame_bytes = get_be32(e->head.data + FRAME_LENGTH_AT);
        buf_reset(&e->head);
    }
}

static void on_created(struct docker_exec *e, int status, const cJSON *response)
{
    /* The container is paused, or has just exited. */
    if (status == 409) {
        finish(e, EXEC_EXITED, 1);
        return;
    }
    const char *id = container_json_text(response, "Id");
    if (!container_name_is_valid(id)) {
        finish(e, EXEC_UNKNOWN, 0);
        return;
    }

    e->id = xstrdup(id);
    buf_set(&e->body, STR("{}"));
    buf_reset(&e->target);
    buf_addf(&e->target, "/exec/%s/start", e->id);
    send_call(e, STAGE_RUNNING, (struct http_call){ .method = "POST", .on_data = on_output });
}

static void on_response(struct http_call *call, int err)
{
    struct docker_exec *e = call->data;
    if (e->stage == STAGE_CANCELLED) return;
    if (e->stage == STAGE_RUNNING) {
        inspect(e);
        return;
    }

    cJSON *json = err ? NULL : cJSON_ParseWithLength(call->ret_body.p, call->ret_body.n);
    if (e->stage == STAGE_CREATING) {
        on_created(e, err ? 0 : call->status, json);
    } else {
        int status = 0;
        enum exec_end end = judge(e, json, &status);
        finish(e, end, status);
    }
    cJSON_Delete(json);
}

struct docker_exec *docker_exec_start(const struct docker_exec_config *c)
{
    struct docker_exec *e = xmalloc(sizeof(*e));
    *e = (struct docker_exec){ .config = *c, .begun_ms = uv_now(c->engine->loop) };

    cJSON *json = cJSON_CreateObject();
    cJSON_AddItemToObject(json, "Cmd", cJSON_CreateStringArray((const char *const *)c->argv->v, (int)c->argv->n));
    cJSON_AddItemToObject(json, "Env", cJSON_CreateStringArray(&c->variable, 1));
    cJSON_AddTrueToObject(json, "AttachStdout");
    cJSON_AddTrueToObject(json, "AttachStderr");
    char *text = cJSON_PrintUnformatted(json);
    buf_adds(&e->body, text);
    cJSON_free(text);
    cJSON_Delete(json);

    buf_addf(&e->target, "/containers/%s/exec", c->container);
    send_call(e, STAGE_CREATING, (struct http_call){ .method = "POST" });
    return e;
}

void docker_exec_time_out(struct docker_exec *e)
{
    if (e->stage == STAGE_INSPECTING) return; /* the command has ended in time */
    e->has_timed_out = true;
    http_client_cancel(&e->call);
}

void docker_exec_cancel(struct docker_exec *e)
{
    e->stage = STAGE_CANCELLED;
    http_client_cancel(&e->call);
    free_exec(e);
}
