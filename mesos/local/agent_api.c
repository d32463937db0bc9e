#include "mesos/local/agent_api.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "mesos/local/agent/session.h"
#include "net/recordio.h"

#include <stdlib.h>
#include <utlist.h>

enum { WATCH_MS = 100, KEPT_MS = 60000 };

/* The nested container of a session. It outlasts its process, for WAIT_CONTAINER. */
struct nested {
    struct agent_api *api;
    char *id, *parent_id;
    struct session *session;                    /* NULL: it has ended */
    struct http_request *output, *input, *wait; /* open requests, or NULL */
    bool is_writing;                            /* input, also if its request is gone */
    int status;
    uint64_t ended_ms;
    struct nested *prev, *next;
};

struct agent_api {
    uv_loop_t *loop;
    struct runner *runner;
    struct guard *guard;
    uv_timer_t timer; /* runs while there are nested containers */
    struct nested *containers;
    void (*close_cb)(void *arg); /* set while it closes */
    void *close_arg;
};

static void respond_text(struct http_request *r, int status, const char *text)
{
    http_respond(r, status, "text/plain; charset=utf-8", NULL, 0, text, strlen(text));
}

static const char *text_of(const struct node *object, const char *name)
{
    const struct node *n = node_member(object, name);
    return n && n->kind == NODE_STRING ? n->string.p : "";
}

static struct winsize window_of(const struct node *object)
{
    const struct node *size = node_member(node_member(object, "tty_info"), "window_size");
    const struct node *rows = node_member(size, "rows"), *columns = node_member(size, "columns");
    if (!rows || !columns || rows->number < 0 || rows->number > UINT16_MAX || columns->number < 0 ||
        columns->number > UINT16_MAX)
        return (struct winsize){ 0 };
    return (struct winsize){ .ws_row = (uint16_t)rows->number, .ws_col = (uint16_t)columns->number };
}

/* ---- the containers of tasks ---- */

static void add_id_field(struct buf *out, const char *name, const char *id)
{
    json_begin_object_field(out, name);
    json_add_string_field(out, "value", str_c(id));
    json_end_object(out);
}

/* Leaves two objects open: the message, and the field with its content. */
static void begin_message(struct buf *out, const char *type, const char *field)
{
    json_begin_object(out);
    json_add_string_field(out, "type", str_c(type));
    json_begin_object_field(out, field);
}

static void write_task(const struct run *run, struct buf *out)
{
    json_begin_object_element(out);
    add_id_field(out, "task_id", task_id(run->task));
    add_id_field(out, "framework_id", task_framework_id(run->task));

    const char *parent = task_parent_container_id(run->task);
    json_begin_array_field(out, "statuses");
    json_begin_object_element(out);
    json_begin_object_field(out, "container_status");
    json_begin_object_field(out, "container_id");
    json_add_string_field(out, "value", str_c(run_container_id(run)));
    if (parent) add_id_field(out, "parent", parent);
    json_end_objects(out, 3);
    json_end_array(out);
    json_end_object(out);
}

static void get_tasks(struct agent_api *api, struct http_request *r)
{
    struct buf out = { 0 };
    begin_message(&out, "GET_TASKS", "get_tasks");
    json_begin_array_field(&out, "launched_tasks");
    for (const struct run *run = api->runner ? runner_runs(api->runner) : NULL; run; run = run->next)
        if (run_is_running(run) && run->task) write_task(run, &out);
    json_end_array(&out);
    json_end_objects(&out, 2);
    http_respond_buf(r, 200, "application/json", NULL, 0, &out);
}

static const struct run *find_run(const struct agent_api *api, const char *container_id)
{
    return api->runner ? runner_find(api->runner, container_id) : NULL;
}

/* ---- nested containers ---- */

static struct nested *find_nested(const struct agent_api *api, const struct node *arguments)
{
    const char *id = text_of(node_member(arguments, "container_id"), "value");
    struct nested *n = api->containers;
    while (n && strcmp(n->id, id) != 0) n = n->next;
    return n;
}

static void on_timer_closed(uv_handle_t *timer)
{
    struct agent_api *api = timer->data;
    void (*cb)(void *arg) = api->close_cb;
    void *arg = api->close_arg;
    free(api);
    cb(arg);
}

static void remove_nested(struct nested *n)
{
    DL_DELETE(n->api->containers, n);
    free(n->id);
    free(n->parent_id);
    free(n);
}

/* Kills the sessions of tasks that have ended, and removes those that no client has removed. */
static void on_watch(uv_timer_t *timer)
{
    struct agent_api *api = timer->data;
    struct nested *n, *next;
    DL_FOREACH_SAFE(api->containers, n, next)
    {
        bool is_wanted = n->output && !http_client_ended(n->output);
        if (n->session && (!is_wanted || !find_run(api, n->parent_id))) session_kill(n->session);
        if (!n->session && (api->close_cb || uv_now(api->loop) - n->ended_ms > KEPT_MS)) remove_nested(n);
    }
    if (api->containers) return;
    uv_timer_stop(timer);
    if (api->close_cb) uv_close((uv_handle_t *)timer, on_timer_closed);
}

static void on_output(bool is_stderr, struct str data, void *nested)
{
    struct nested *n = nested;
    if (!n->output) return;
    struct buf record = { 0 }, out = { 0 };
    begin_message(&record, "DATA", "data");
    json_add_string_field(&record, "type", is_stderr ? STR("STDERR") : STR("STDOUT"));
    json_add_base64_field(&record, "data", data);
    json_end_objects(&record, 2);
    recordio_add(&out, &record);
    buf_release(&record);
    if (!http_stream_write(n->output, &out)) session_pause(n->session, true);
}

static void on_written(bool ok, void *nested)
{
    struct nested *n = nested;
    if (n->input) respond_text(n->input, ok ? 200 : 500, ok ? "" : "Failed writing to stdin");
    n->input = NULL;
    n->is_writing = false;
}

static void respond_status(const struct nested *n, struct http_request *r)
{
    struct buf out = { 0 };
    begin_message(&out, "WAIT_CONTAINER", "wait_container");
    json_add_int_field(&out, "exit_status", n->status);
    json_end_objects(&out, 2);
    http_respond_buf(r, 200, "application/json", NULL, 0, &out);
}

static void on_end(int status, void *nested)
{
    struct nested *n = nested;
    n->session = NULL;
    n->status = status;
    n->ended_ms = uv_now(n->api->loop);
    if (n->output) http_stream_end(n->output);
    if (n->wait) respond_status(n, n->wait);
    n->output = n->wait = NULL;
}

static bool has_docker_failed_since(uint64_t since_ms, void *nested)
{
    struct runner *runner = ((struct nested *)nested)->api->runner;
    const struct docker_daemon *daemon = runner ? runner_engine(runner)->daemon : NULL;
    return daemon && docker_daemon_has_failed_since(daemon, since_ms);
}

static void launch_session(struct agent_api *api, struct http_request *r, const struct node *arguments)
{
    const struct node *id = node_member(arguments, "container_id");
    const struct run *parent = find_run(api, text_of(node_member(id, "parent"), "value"));
    unsigned n_running = 0;
    for (const struct nested *other = api->containers; other; other = other->next) n_running += other->session != NULL;
    if (!parent || find_nested(api, arguments) || n_running >= LIMIT_EXEC_SESSIONS) {
        respond_text(r, 400, "The parent container does not exist, the id is in use, or too many sessions run");
        return;
    }

    int err;
    struct nested *n = xcalloc(1, sizeof(*n));
    *n = (struct nested){ .api = api,
                          .id = xstrdup(text_of(id, "value")),
                          .parent_id = xstrdup(run_container_id(parent)) };
    DL_APPEND(api->containers, n);
    n->session = session_start(&(struct session_config){ .loop = api->loop,
                                                         .guard = api->guard,
                                                         .run = parent,
                                                         .script = text_of(node_member(arguments, "command"), "value"),
                                                         .terminal = window_of(node_member(arguments, "container")),
                                                         .on_output = on_output,
                                                         .on_written = on_written,
                                                         .on_end = on_end,
                                                         .has_docker_failed_since = has_docker_failed_since,
                                                         .arg = n },
                               &err);
    if (!n->session) {
        respond_text(r, 400, uv_strerror(err));
        remove_nested(n);
        return;
    }
    n->output = r;
    http_stream_begin(r, 200, "application/recordio", NULL, 0);
    if (!uv_is_active((uv_handle_t *)&api->timer)) uv_timer_start(&api->timer, on_watch, WATCH_MS, WATCH_MS);
}

/* Returns 0 if the call may be carried out, or else the status. Both arguments may be NULL. */
static int check_input(const struct node *call, const struct nested *n)
{
    if (!call) return 400;
    if (!n || !n->session) return 404;
    if (n->is_writing) return 409;
    return 0;
}

/* Returns as attach_input(). `n` is NULL if the request had no record. */
static int write_input(struct nested *n, struct buf *data, bool eof)
{
    if (!n) return 400;
    if (!data->len && !eof) return 200;
    return session_write(n->session, data, eof) ? 0 : 500;
}

/* Returns 0 if on_written() will respond, or else the status. */
static int attach_input(struct agent_api *api, struct http_request *r, struct arena *a)
{
    struct nested *n = NULL;
    struct buf data = { 0 };
    bool eof = false;
    int status = 0;
    for (struct str rest = r->body, record; rest.n && !status;) {
        const char *at, *why;
        const struct node *call = NULL;
        if (recordio_next(&rest, LIMIT_EXEC_RECORD_BYTES, &record) == 0)
            call = node_member(node_parse(arena_str(a, record), a, &at, &why), "attach_container_input");
        if (!n) n = find_nested(api, call);
        status = check_input(call, n);

        const struct node *io = node_member(call, "process_io");
        struct winsize size = window_of(node_member(io, "control"));
        if (!status && size.ws_row) session_resize(n->session, size);
        if (status || !node_member(io, "data")) continue;

        /* Empty data is the end of the input. */
        struct str encoded = str_c(text_of(node_member(io, "data"), "data"));
        uint32_t length = 0;
        if (!text_parse_base64(encoded, (char *)buf_reserve(&data, encoded.n + 1), &length)) status = 400;
        buf_commit(&data, length);
        eof |= length == 0;
    }

    if (!status) status = write_input(n, &data, eof);
    if (!status) {
        n->input = r;
        n->is_writing = true;
    }
    buf_release(&data);
    return status;
}

static void wait_container(struct nested *n, struct http_request *r)
{
    if (!n)
        respond_text(r, 404, "Container cannot be found");
    else if (n->wait)
        respond_text(r, 409, "Another request waits for it");
    else if (n->session)
        n->wait = r;
    else
        respond_status(n, r);
}

static void remove_container(struct nested *n, struct http_request *r)
{
    bool is_running = n && n->session;
    if (n && !is_running) remove_nested(n);
    respond_text(r, is_running ? 500 : 200, is_running ? "Nested container has not terminated yet" : "");
}

void agent_api_serve(struct agent_api *api, struct http_request *r)
{
    struct arena a = { 0 };
    const char *at, *why;
    bool is_stream = str_eq(http_request_header(r, "Content-Type"), STR("application/recordio"));
    const struct node *call = is_stream ? NULL : node_parse(arena_str(&a, r->body), &a, &at, &why);
    const char *type = text_of(call, "type");

    if (is_stream) {
        int status = attach_input(api, r, &a);
        if (status) respond_text(r, status, "");
    } else if (strcmp(type, "GET_TASKS") == 0) {
        get_tasks(api, r);
    } else if (strcmp(type, "LAUNCH_NESTED_CONTAINER_SESSION") == 0) {
        launch_session(api, r, node_member(call, "launch_nested_container_session"));
    } else if (strcmp(type, "WAIT_CONTAINER") == 0) {
        wait_container(find_nested(api, node_member(call, "wait_container")), r);
    } else if (strcmp(type, "REMOVE_CONTAINER") == 0) {
        remove_container(find_nested(api, node_member(call, "remove_container")), r);
    } else {
        respond_text(r, call ? 501 : 400, call ? "mesos-local does not have this call" : "The body is not JSON");
    }
    arena_release(&a);
}

void agent_api_abandoned(struct agent_api *api, struct http_request *r)
{
    for (struct nested *n = api->containers; n; n = n->next) {
        if (n->output == r) n->output = NULL;
        if (n->input == r) n->input = NULL;
        if (n->wait == r) n->wait = NULL;
    }
}

void agent_api_drained(struct agent_api *api, struct http_request *r)
{
    for (struct nested *n = api->containers; n; n = n->next)
        if (n->output == r) session_pause(n->session, false);
}

struct agent_api *agent_api_new(uv_loop_t *loop, struct runner *runner, struct guard *guard)
{
    struct agent_api *api = xcalloc(1, sizeof(*api));
    *api = (struct agent_api){ .loop = loop, .runner = runner, .guard = guard };
    uv_timer_init(loop, &api->timer);
    api->timer.data = api;
    return api;
}

void agent_api_close(struct agent_api *api, void (*cb)(void *arg), void *arg)
{
    api->runner = NULL;
    api->close_cb = cb;
    api->close_arg = arg;
    uv_timer_start(&api->timer, on_watch, 0, 1);
}
