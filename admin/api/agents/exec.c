#include "admin/api/agents/exec_session.h"

#include "admin/api/rpc/exchange.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/uuid.h"
#include "core/json/write.h"
#include "core/store/store.h"
#include "core/launch/script.h"
#include "net/handles.h"
#include "net/recordio.h"
#include "net/url.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <utlist.h>

enum {
    /* Proxies close silent connections, so output has a line this often, and input waits no longer. */
    HEARTBEAT_MS = 5000,
    CLEANUP_MS = 30000,
    /* After this time, a command that prints nothing is taken to have started. */
    SILENT_START_MS = 5000,
    /* As long as a user may leave a pager open. */
    CLIENT_PAUSE_MS = 60 * 60 * 1000,
};

/* ---------------- the end ---------------- */

static void audit_outcome(const struct session *s, const char *outcome, const char *detail)
{
    struct audit_entry entry = s->q.audit;
    entry.outcome = str_c(outcome);
    if (detail) entry.detail = str_c(detail);
    audit_write(auth_audit(s->e->c.auth), &entry);
}

/* Only this line has the whole command: anybody can cause those of rejected requests. */
static void audit_start(const struct session *s, struct str command)
{
    struct audit_entry entry = s->q.audit;
    entry.outcome = STR("STARTED");
    entry.command = command;
    audit_write(auth_audit(s->e->c.auth), &entry);
}

static void reject_next_input(struct session *s, int status, const char *why)
{
    if (s->next_input) exchange_reply_error(s->next_input, status, why);
    s->next_input = NULL;
}

/* The caller has responded, or the client is gone. A launch in flight is not cancelled before its response, because
 * only from then on does the agent kill the command when the connection closes. */
static void end_session(struct session *s, const char *outcome, const char *detail)
{
    s->request = NULL;
    s->ended_ms = uv_now(s->e->c.loop);
    audit_outcome(s, outcome, detail);
    reject_next_input(s, 404, "The command has ended");
    cancel_call(s, CALL_FIND);
    cancel_call(s, CALL_FIND_AT_MASTER);
    cancel_call(s, CALL_INPUT);
    if (s->has_launched) cancel_call(s, CALL_OUTPUT);
    reaper_dismiss(s);
}

/* Ends the object that `line` has begun, and sends it. */
static void write_line(struct session *s, struct buf *line)
{
    json_end_object(line);
    buf_addc(line, '\n');
    http_stream_write(s->request, line);
}

static void write_last_line(struct session *s, struct buf *line)
{
    write_line(s, line);
    http_stream_end(s->request);
}

void fail_session(struct session *s, int status, const char *why)
{
    if (!s->request) return;
    if (s->has_launched) {
        struct buf line = { 0 };
        json_begin_object(&line);
        json_add_string_field(&line, "error", str_c(why));
        write_last_line(s, &line);
    } else {
        exchange_reply_error(s->request, status, why);
    }
    end_session(s, "FAILED", why);
}

/* SIGHUP may have changed the users. Returns whether the session goes on. */
static bool check_permission(struct session *s)
{
    struct denial why = { 0 };
    bool is_allowed = auth_exec(s->e->c.auth, s->q.audit.user, &s->q.job, &why) == AUTH_ALLOWED;
    if (!is_allowed) fail_session(s, 403, buf_cstr(&why.message));
    denial_release(&why);
    return is_allowed;
}

static void report_exit(struct session *s)
{
    if (!s->request || !s->output_complete || !s->has_waited) return;
    if (s->wait_status < 0) {
        fail_session(s, 502, "The command has ended, but the agent did not report its exit status");
        return;
    }

    bool exited = WIFEXITED(s->wait_status);
    const char *kind = exited ? "exit" : "signal";
    int number = exited ? WEXITSTATUS(s->wait_status) : WTERMSIG(s->wait_status);
    struct buf line = { 0 };
    json_begin_object(&line);
    json_add_int_field(&line, kind, number);
    write_last_line(s, &line);
    end_session(s, "ENDED", arena_textf(&s->arena, "%s %d", kind, number));
}

static void on_waited(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    if (err) {
        fail_session(s, 502, "The connection to the agent was lost");
        return;
    }
    s->has_waited = true;
    s->wait_status = c->status == 200 ? agent_read_wait_status(c->ret_body) : -1;
    remove_container(s, CALL_REMOVE, s->container);
    report_exit(s);
}

/* ---------------- output ---------------- */

static void on_launched(struct session *s)
{
    static const struct http_header headers[] = { { STR("Cache-Control"), STR("no-store") },
                                                  { STR("X-Accel-Buffering"), STR("no") },
                                                  { STR("X-Content-Type-Options"), STR("nosniff") } };
    s->has_launched = true;
    s->launched_ms = s->heartbeat_ms = uv_now(s->e->c.loop);
    if (s->request) {
        struct buf line = { 0 };
        json_begin_object(&line);
        json_add_string_field(&line, "session", str_c(s->id));
        http_stream_begin(s->request, 200, "application/x-ndjson", headers, sizeof(headers) / sizeof(*headers));
        write_line(s, &line);
        http_allow_pause(s->request, CLIENT_PAUSE_MS);
    }

    /* Now, because an agent forgets a command in a Docker container as soon as its output has ended. */
    agent_write_call(&s->calls[CALL_WAIT].body, "WAIT_CONTAINER", "wait_container", s->container);
    call_agent(s, CALL_WAIT, on_waited, NULL);
    if (!s->request) cancel_call(s, CALL_OUTPUT);
}

static void on_output(struct http_call *c, struct str part)
{
    struct session *s = c->data;
    if (!s->has_launched) {
        on_launched(s);
        return;
    }
    assert(s->request);

    buf_add_str(&s->records, part);
    struct str rest = { buf_cstr(&s->records), (uint32_t)s->records.len }, record;
    struct buf lines = { 0 };
    int err = 0;
    while (!err) {
        err = recordio_next(&rest, LIMIT_EXEC_RECORD_BYTES, &record);
        if (!err) err = agent_convert_output(record, &s->notice, &lines);
    }
    buf_consume(&s->records, s->records.len - rest.n);

    /* The terminal echoes input even before the command has started. */
    if (lines.len && !s->has_sent_input) s->has_printed = true;

    s->flow.burst_bytes += part.n;
    s->flow.moved_ms = uv_now(s->e->c.loop);
    if (!http_stream_write(s->request, &lines)) {
        s->flow.client_lags = true;
        http_client_pause(c, true);
    }
    if (err != ERR_TRUNCATED) fail_session(s, 502, "The agent's response cannot be parsed");
}

static void on_output_end(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    if (!s->has_launched) {
        fail_session(s, 502, describe_failure(s, c, err));
    } else if (err || s->records.len) {
        fail_session(s, 502, "The connection to the agent was lost");
    } else {
        s->output_complete = true;
        report_exit(s);
    }
}

/* ---------------- input ---------------- */

static void forward_input(struct session *s);

/* An agent also rejects input because the command has exited or closed it. Like a pipe, that is no error. */
static void on_input_written(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    bool is_denied = !err && (c->status == 401 || c->status == 403);
    if ((err || is_denied) && !s->has_waited && !s->output_complete)
        fail_session(s, 502, arena_textf(&s->arena, "Input was lost. %s", describe_failure(s, c, err)));
    if (err || c->status != 200) s->input_closed = true;
    if (s->next_input) forward_input(s);
}

/* Until the command has started, Mesos's launcher exits at any signal, also at the SIGWINCH of a new size. */
static bool resize_is_due(const struct session *s)
{
    if (!s->unsent_size.rows) return false;
    return s->has_printed || uv_now(s->e->c.loop) - s->launched_ms >= SILENT_START_MS;
}

static void write_input(struct session *s, struct str data, bool eof)
{
    struct window_size size = { 0 };
    if (resize_is_due(s)) {
        size = s->unsent_size;
        s->unsent_size.rows = 0;
    }
    if (!size.rows && !data.n && !eof) return;

    s->has_sent_input = true;
    agent_write_input(&s->calls[CALL_INPUT].body, s->container, size, data, eof);
    call_agent(s, CALL_INPUT, on_input_written, NULL);
}

static void forward_input(struct session *s)
{
    struct http_request *r = s->next_input;
    if (s->input_closed || s->has_waited) {
        reject_next_input(s, 404, "The command takes no more input");
        return;
    }

    /* A terminal has no end of input. Its user types Ctrl-D, twice after an incomplete line. */
    bool has_terminal = s->q.terminal.rows > 0, eof = s->next_options.eof;
    struct buf data = { 0 };
    buf_add_str(&data, r->body);
    if (eof && has_terminal) buf_adds(&data, "\004\004");
    if (has_terminal && s->next_options.resize.rows) s->unsent_size = s->next_options.resize;

    s->input_closed = eof && !has_terminal;
    s->next_input = NULL;
    http_respond(r, 200, TYPE_JSON, NULL, 0, "{}", 2);
    write_input(s, buf_str(&data), eof && !has_terminal);
    buf_release(&data);
}

void execs_input(struct execs *e, struct http_request *r, const struct exec_input *input)
{
    struct session *s = e->sessions;
    while (s && !str_eq(input->session, str_c(s->id))) s = s->next;

    if (!s || !s->request || !s->has_launched || !str_eq(s->q.audit.user, input->user)) {
        exchange_reply_error(r, 404, "There is no such session");
    } else if (!check_permission(s)) {
        exchange_reply_error(r, 403, "The session has ended, because its user has lost the permission task:exec");
    } else if (r->body.n > LIMIT_EXEC_INPUT_BYTES) {
        exchange_reply_error(r, 413, "The input of one request must be at most 256 KiB");
    } else if (s->next_input) {
        exchange_reply_error(r, 409, "Another request with input is waiting. Send this one again");
    } else {
        s->next_input = r;
        s->next_options = (struct exec_input){ .resize = input->resize, .eof = input->eof };
        if (!s->calls[CALL_INPUT].in_flight) forward_input(s);
    }
}

/* ---------------- the start ---------------- */

void start_command(struct session *s)
{
    agent_write_launch(&s->calls[CALL_OUTPUT].body, s->container, s->q.script, s->q.unix_user, s->q.terminal);
    call_agent(s, CALL_OUTPUT, on_output_end, on_output);
}

/* Takes the container of the task from a list of tasks. */
static void start_in_container(struct session *s, struct str tasks)
{
    struct buf parent = { 0 };
    int err = agent_find_container(tasks, s->q.framework_id, s->q.mesos_task_id, &parent);
    s->parent = buf_take(&parent, &s->arena).p;
    if (err == ERR_NOT_FOUND) {
        fail_session(s, 409, "The agent has no running container for this task");
        return;
    }
    if (err) {
        fail_session(s, 502, "The agent's response cannot be parsed");
        return;
    }

    s->container = agent_nested_id(s->name, s->parent, &s->arena).p;
    struct window_size size = s->q.terminal;
    if (size.rows) s->q.script = script_with_terminal_size(s->q.script, size.rows, size.columns, &s->arena);
    s->q.script = script_with_mark(s->q.script, s->name, &s->arena);

    /* Docker does not kill a command whose connection is lost, so the reaper must be there before it. */
    if (s->q.in_docker)
        reaper_launch(s);
    else
        start_command(s);
}

static void on_tasks_of_master(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    if (err || c->status != 200) {
        fail_session(s, 502, "The agent's list of tasks is too large or too slow, and the Mesos master gives none");
        return;
    }
    start_in_container(s, c->ret_body);
}

static void find_at_master(struct session *s)
{
    struct buf target = { 0 };
    buf_adds(&target, "/master/tasks?framework_id=");
    url_encode(s->q.framework_id, &target);
    buf_adds(&target, "&task_id=");
    url_encode(s->q.mesos_task_id, &target);
    call_master(s, CALL_FIND_AT_MASTER, buf_take(&target, &s->arena).p, on_tasks_of_master);
}

static void on_tasks_of_agent(struct http_call *c, int err)
{
    struct session *s = call_done(c);

    /* An agent lists all its tasks with their metadata, terminated ones too. Only the master can list a single one,
     * but commands must also run while there is no master. */
    if (err == ERR_TOO_BIG || err == ERR_TIMEOUT) {
        find_at_master(s);
        return;
    }
    if (err || c->status != 200) {
        fail_session(s, 502, describe_failure(s, c, err));
        return;
    }
    start_in_container(s, c->ret_body);
}

static void on_agents(void *session)
{
    struct session *s = session;
    const struct agent *agent = agents_find(s->e->c.agents, s->q.agent_id);
    s->awaits_agent = false;
    if (!agent || !agent->ip.p) {
        fail_session(s, 502, agents_why_unknown(s->e->c.agents));
    } else if (s->request) {
        s->ip = arena_str(&s->arena, agent->ip).p;
        s->port = agent->port;
        agent_write_get_tasks(&s->calls[CALL_FIND].body);
        call_agent(s, CALL_FIND, on_tasks_of_agent, NULL);
    }
}

/* Sessions are freed only here, outside the callbacks of their calls. */
static void free_ended_sessions(struct execs *e)
{
    struct session *s, *next;
    DL_FOREACH_SAFE(e->sessions, s, next)
    {
        bool is_busy = s->request || s->awaits_agent;
        for (int i = 0; i < CALL_KINDS; i++) is_busy |= s->calls[i].in_flight;
        if (is_busy) continue;
        DL_DELETE(e->sessions, s);
        buf_release(&s->records);
        buf_release(&s->reaper.records);
        arena_release(&s->arena);
        free(s);
    }
}

const char *exec_why_end(const struct task *t)
{
    if (t && (t->status == API_SCHEDULE_STATUS_PARTITIONED || t->status == API_SCHEDULE_STATUS_LOST))
        return "The task's agent was lost";
    return !t || status_in(t->status, TASKS_TERMINAL) ? "The task has terminated" : NULL;
}

static void send_heartbeat(struct session *s, uint64_t now)
{
    s->heartbeat_ms = now;
    reject_next_input(s, 409, "The command has not read its earlier input yet. Send this again");

    /* A client that lags has enough to read. */
    if (s->flow.client_lags) return;
    struct buf line = { 0 };
    json_begin_object(&line);
    json_add_bool_field(&line, "alive", true);
    write_line(s, &line);
}

static void watch_session(struct session *s, uint64_t now)
{
    if (!s->request) {
        reaper_dismiss(s);
        if (now - s->ended_ms > CLEANUP_MS) cancel_call(s, CALL_WAIT);
        return;
    }

    if (!check_permission(s)) return;

    /* After the command has exited, a slow client still gets the rest of its output. */
    const char *why = s->has_waited ? NULL : s->e->c.why_end(s->q.task_id, s->e->c.arg);
    if (http_client_ended(s->request)) why = "The client has closed the connection";
    if (why) {
        fail_session(s, 409, why);
        return;
    }
    if (!s->has_launched) {
        reaper_check_start(s, now);
        return;
    }

    if (now - s->heartbeat_ms >= HEARTBEAT_MS) send_heartbeat(s, now);
    bool takes_input = !s->input_closed && !s->has_waited && !s->calls[CALL_INPUT].in_flight;
    if (takes_input && resize_is_due(s)) write_input(s, STR(""), false);
    reaper_control_flow(s, now);
}

static void on_tick(uv_timer_t *timer)
{
    struct execs *e = timer->data;
    for (struct session *s = e->sessions; s; s = s->next) watch_session(s, uv_now(e->c.loop));
    free_ended_sessions(e);
    if (!e->sessions) uv_timer_stop(timer);
}

/* 0, or 429 if the client has its share of sessions, or 503 if all are taken. Those that only clean up count toward a
 * second limit of the same size, so that a script can start its next command immediately. */
static int admit_session(const struct execs *e, struct ip client)
{
    struct ip group = ip_client(client);
    unsigned all = 0, open = 0, own = 0;
    for (const struct session *s = e->sessions; s; s = s->next) {
        all++;
        open += s->request != NULL;
        own += s->request && ip_eq(ip_client(s->q.audit.client), group);
    }
    if (own >= LIMIT_CLIENT_EXEC_SESSIONS) return 429;
    return open >= LIMIT_EXEC_SESSIONS || all >= 2 * LIMIT_EXEC_SESSIONS ? 503 : 0;
}

static struct session *new_session(struct execs *e, const struct exec_query *q)
{
    struct session *s = xcalloc(1, sizeof(*s));
    s->e = e;
    s->q = *q;
    s->notice.has_terminal = q->terminal.rows > 0;
    struct str *strings[] = {
        &s->q.audit.user,    &s->q.audit.job, &s->q.audit.detail, &s->q.audit.target, &s->q.task_id, &s->q.framework_id,
        &s->q.mesos_task_id, &s->q.agent_id,  &s->q.script,       &s->q.unix_user,    NULL
    };
    for (size_t i = 0; strings[i]; i++) *strings[i] = arena_str(&s->arena, *strings[i]);
    s->q.job = *(struct api_job_key *)thrift_clone(&api_job_key_desc, &q->job, &s->arena);
    s->q.command = (struct str){ 0 };

    uint64_t bits[3];
    int rv = uv_random(NULL, NULL, bits, sizeof(bits), 0, NULL);
    assert(rv == 0);
    uuid_format(s->id, bits[0], bits[1]);
    s->name = arena_textf(&s->arena, EXEC_CONTAINER_PREFIX "%016llx", (unsigned long long)bits[2]);
    DL_APPEND(e->sessions, s);
    return s;
}

void execs_start(struct execs *e, struct http_request *r, const struct exec_query *q)
{
    free_ended_sessions(e);
    int status = admit_session(e, q->audit.client);
    struct session *s = new_session(e, q);
    s->request = r;
    if (!uv_is_active((uv_handle_t *)e->timer)) uv_timer_start(e->timer, on_tick, TICK_MS, TICK_MS);
    if (status) {
        fail_session(s, status, "Too many commands are running in tasks. Try again");
        return;
    }

    audit_start(s, q->command);
    s->awaits_agent = true;
    s->waiter = (struct agents_waiter){ on_agents, s, NULL };
    agents_want(e->c.agents, agents_tolerable_age_ms(e->c.agents, q->agent_id), &s->waiter);
}

/* ---------------- the HTTP server ---------------- */

bool execs_abandoned(struct execs *e, struct http_request *r)
{
    struct session *s = e->sessions;
    while (s && s->request != r && s->next_input != r) s = s->next;
    if (!s) return false;
    if (s->next_input == r) {
        s->next_input = NULL;
        return true;
    }
    /* A request on the same connection is abandoned next, and cannot be answered. */
    if (s->next_input && s->next_input->conn == r->conn) s->next_input = NULL;
    end_session(s, "FAILED", "The connection to the client was lost");
    return true;
}

void execs_drained(struct execs *e, struct http_request *r)
{
    struct session *s = e->sessions;
    while (s && s->request != r) s = s->next;
    if (!s) return;

    s->flow.client_lags = false;
    s->flow.moved_ms = uv_now(e->c.loop);
    http_allow_pause(r, CLIENT_PAUSE_MS);
    if (s->calls[CALL_OUTPUT].in_flight) http_client_pause(&s->calls[CALL_OUTPUT].http, false);
}

struct execs *execs_new(const struct execs_config *c)
{
    struct execs *e = xcalloc(1, sizeof(*e));
    e->c = *c;
    e->timer = loop_timer_new(c->loop, e);
    return e;
}

void execs_close(struct execs *e)
{
    free_ended_sessions(e);
    assert(!e->sessions);
    loop_handle_free(e->timer);
    free(e);
}
