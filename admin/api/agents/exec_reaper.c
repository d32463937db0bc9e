/* The reaper is a second command in the task's container, which signals the processes of the user's command.
 *
 * Mesos has no flow control for the output of a command: the agent buffers all that the scheduler does not read, or
 * that the agent itself cannot pass on fast enough. So the reaper suspends the command during a long burst of output,
 * and lets it continue once the agent has nothing more to send. In Docker it also kills the command at the end. */
#include "admin/api/agents/exec_session.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/launch/script.h"
#include "net/recordio.h"

#include <assert.h>

enum {
    /* Below the time for which the client waits for a response. */
    READY_MS = 45000,
    /* Every agent keeps up with less than this. */
    HEAVY_BYTES_PER_TICK = 25 << 10,
    /* The command is suspended after a heavy burst of this length, or when the client has lagged at this many ticks. */
    HEAVY_TICKS = 500 / TICK_MS,
    BURST_LAGS = 2,
    /* A burst is over after this time without output. */
    QUIET_MS = 200,
    /* If the command cannot be suspended, the session ends when the client has lagged at this many ticks of a burst. */
    UNSUSPENDED_LAGS = 10000 / TICK_MS,
};

/* ---------------- its life ---------------- */

static void on_waited(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    if (!err) remove_container(s, CALL_REAPER_REMOVE, s->reaper.container);
}

static bool command_awaits_reaper(const struct session *s)
{
    return s->request && !s->has_launched && !s->calls[CALL_OUTPUT].in_flight;
}

/* An agent responds once it has started Docker's client. Only the reaper's own line shows that it runs in the
 * container. If it were dismissed before that, nothing would kill the command. */
static void start_command_when_ready(struct session *s, struct str part)
{
    struct buf *records = &s->reaper.records;
    buf_add_str(records, part);
    struct str rest = { buf_cstr(records), (uint32_t)records->len }, record;
    int err = recordio_next(&rest, LIMIT_EXEC_RECORD_BYTES, &record);
    while (!err && !agent_is_stdout(record)) err = recordio_next(&rest, LIMIT_EXEC_RECORD_BYTES, &record);
    buf_consume(records, records->len - rest.n);

    if (err == ERR_TRUNCATED) return;
    if (err) {
        fail_session(s, 502, "The agent's response cannot be parsed");
        return;
    }
    start_command(s);
}

static void on_output(struct http_call *c, struct str part)
{
    struct session *s = c->data;
    s->reaper.state = REAPER_RUNNING;
    if (command_awaits_reaper(s)) start_command_when_ready(s, part);
    if (!s->request) reaper_dismiss(s);
}

/* Once it runs, it normally ends only with the container or the agent, which the command's own calls report. */
static void on_end(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    bool has_run = s->reaper.state == REAPER_RUNNING;
    s->reaper.state = REAPER_GONE;
    if (!has_run) {
        s->reaper.why_gone = describe_failure(s, c, err);
        if (command_awaits_reaper(s)) fail_session(s, 502, s->reaper.why_gone);
        return;
    }

    s->reaper.why_gone = "The process that does so has terminated";
    agent_write_call(&s->calls[CALL_REAPER_WAIT].body, "WAIT_CONTAINER", "wait_container", s->reaper.container);
    call_agent(s, CALL_REAPER_WAIT, on_waited, NULL);
    if (!command_awaits_reaper(s)) return;

    if (err) {
        fail_session(s, 502, describe_failure(s, c, err));
        return;
    }

    /* Docker could not start it. If the error lasts, the command reports it with Docker's text and exit status. */
    start_command(s);
}

void reaper_launch(struct session *s)
{
    assert(s->reaper.state == REAPER_NONE);
    s->reaper.state = REAPER_STARTING;
    s->reaper.launched_ms = uv_now(s->e->c.loop);
    s->reaper.container = agent_nested_id(arena_textf(&s->arena, "%s-reaper", s->name), s->parent, &s->arena).p;
    agent_write_launch(&s->calls[CALL_REAPER].body, s->reaper.container, script_of_reaper(s->name, &s->arena),
                       s->q.unix_user, (struct window_size){ 0 });
    call_agent(s, CALL_REAPER, on_end, on_output);
}

void reaper_check_start(struct session *s, uint64_t now)
{
    /* Until the agent responds, the timeout of the call applies. */
    if (s->reaper.state != REAPER_RUNNING || !command_awaits_reaper(s)) return;
    if (now - s->reaper.launched_ms < READY_MS) return;
    fail_session(s, 502, "Docker does not respond on the agent, so the command was not started");
}

void reaper_dismiss(struct session *s)
{
    /* An agent kills a command whose connection closes only after it has responded to the launch. And the reaper must
     * outlast the launch of the user's command, to kill it. */
    if (s->reaper.state != REAPER_RUNNING || s->calls[CALL_OUTPUT].in_flight) return;
    cancel_call(s, CALL_REAPER_INPUT);
    cancel_call(s, CALL_REAPER);
}

/* ---------------- flow control ---------------- */

static bool command_is_over(const struct session *s)
{
    return !s->request || s->has_waited || s->output_complete;
}

static void on_order_sent(struct http_call *c, int err)
{
    struct session *s = call_done(c);
    if (command_is_over(s) || (!err && c->status == 200)) return;

    /* It is unknown whether the command is suspended, so it might never continue. */
    const char *why = describe_failure(s, c, err);
    fail_session(s, 502, arena_textf(&s->arena, "The flow of the output cannot be controlled. %s", why));
}

static void send_order(struct session *s, bool suspends)
{
    s->reaper.has_suspended = suspends;
    agent_write_input(&s->calls[CALL_REAPER_INPUT].body, s->reaper.container, (struct window_size){ 0 },
                      str_c(suspends ? REAPER_SUSPEND : REAPER_RESUME), false);
    call_agent(s, CALL_REAPER_INPUT, on_order_sent, NULL);
}

static void follow_burst(struct output_flow *flow, uint64_t now)
{
    if (!flow->client_lags && now - flow->moved_ms >= QUIET_MS) {
        *flow = (struct output_flow){ .moved_ms = flow->moved_ms };
        return;
    }
    flow->burst_ticks++;
    if (flow->client_lags) flow->burst_lags++;
}

static bool must_be_suspended(const struct session *s)
{
    const struct output_flow *flow = &s->flow;

    /* The agent has nothing more to send. */
    if (!flow->burst_ticks) return false;
    if (s->reaper.has_suspended || flow->burst_lags >= BURST_LAGS) return true;

    /* Whether the agent keeps up shows only once the command has stopped writing. */
    return flow->burst_ticks >= HEAVY_TICKS && flow->burst_bytes / flow->burst_ticks >= HEAVY_BYTES_PER_TICK;
}

/* A launch takes a while, so it begins when the reaper is about to be needed. */
static bool reaper_is_wanted(const struct output_flow *flow)
{
    return flow->burst_lags >= BURST_LAGS || flow->burst_bytes >= (uint64_t)HEAVY_TICKS * HEAVY_BYTES_PER_TICK;
}

static void do_without_reaper(struct session *s)
{
    if (s->reaper.has_suspended) {
        fail_session(s, 502, "The command was suspended for its reader, and the process that resumes it is gone");
        return;
    }
    if (s->flow.burst_lags < UNSUSPENDED_LAGS) return;
    const char *why = "The output is read too slowly, the agent would buffer all of it, and the command cannot be "
                      "suspended.";
    fail_session(s, 502, arena_textf(&s->arena, "%s %s", why, s->reaper.why_gone));
}

void reaper_control_flow(struct session *s, uint64_t now)
{
    if (command_is_over(s)) return;
    follow_burst(&s->flow, now);
    bool must_suspend = must_be_suspended(s);

    switch (s->reaper.state) {
    case REAPER_NONE:
        if (reaper_is_wanted(&s->flow)) reaper_launch(s);
        break;
    case REAPER_STARTING:
        break;
    case REAPER_RUNNING:
        if (must_suspend != s->reaper.has_suspended && !s->calls[CALL_REAPER_INPUT].in_flight)
            send_order(s, must_suspend);
        break;
    case REAPER_GONE:
        do_without_reaper(s);
        break;
    }
}
