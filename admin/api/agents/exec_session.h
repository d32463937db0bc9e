/* What the files of exec.h share: exec.c has the life of a session, exec_session.c its calls to Mesos, and
 * exec_reaper.c the second command that suspends and kills the user's. */
#ifndef AURORA_ADMIN_API_AGENTS_EXEC_SESSION_H
#define AURORA_ADMIN_API_AGENTS_EXEC_SESSION_H

#include "admin/api/agents/exec.h"
#include "core/base/uuid.h"
#include "net/http_client.h"

enum { TICK_MS = 100 };

/* One call of each kind can be in flight. */
enum call_kind {
    CALL_FIND,
    CALL_FIND_AT_MASTER,
    CALL_OUTPUT,
    CALL_INPUT,
    CALL_WAIT,
    CALL_REMOVE,
    CALL_REAPER,
    CALL_REAPER_INPUT,
    CALL_REAPER_WAIT,
    CALL_REAPER_REMOVE,
    CALL_KINDS
};

struct agent_call {
    struct http_call http; /* first */
    struct http_header headers[4];
    struct buf body;
    bool in_flight;
};

enum reaper_state { REAPER_NONE, REAPER_STARTING, REAPER_RUNNING, REAPER_GONE };

struct reaper {
    enum reaper_state state;
    const char *container; /* as JSON */
    const char *why_gone;
    uint64_t launched_ms; /* on the loop's clock */
    struct buf records;   /* the incomplete end of its output, while the command awaits it */
    bool has_suspended;   /* its last order was REAPER_SUSPEND */
};

/* A burst of output lasts until the agent has nothing more to send. */
struct output_flow {
    bool client_lags;  /* the output is not being read */
    uint64_t moved_ms; /* on the loop's clock: when output last arrived, or was read again */
    uint64_t burst_bytes;
    unsigned burst_ticks;
    unsigned burst_lags; /* at how many of them the client has lagged */
};

struct session {
    struct execs *e;
    struct exec_query q;
    struct arena arena;
    char id[UUID_SIZE];
    const char *name;             /* of the nested container. The agent shows it, so it is not the id */
    struct http_request *request; /* for the output; NULL: the session has ended, and only cleans up */
    struct agents_waiter waiter;
    bool awaits_agent;
    const char *ip;
    uint16_t port;
    const char *parent, *container; /* the task's container and the nested one, as JSON */
    struct agent_call calls[CALL_KINDS];
    struct buf records; /* the incomplete end of the output */
    struct notice_filter notice;
    struct output_flow flow;
    struct reaper reaper;
    bool has_launched, has_printed, has_sent_input, output_complete, has_waited, input_closed;
    int wait_status;
    struct http_request *next_input; /* waits for CALL_INPUT; NULL: none */
    struct exec_input next_options;
    struct window_size unsent_size;               /* of the terminal; 0 rows: none */
    uint64_t launched_ms, heartbeat_ms, ended_ms; /* on the loop's clock */
    struct session *prev, *next;
};

struct execs {
    struct execs_config c;
    uv_timer_t *timer; /* runs while there are sessions */
    struct session *sessions;
};

/* ---- exec_session.c. cb is called in any case, and begins with call_done(). ---- */

/* Sends the body of the call. */
void call_agent(struct session *s, enum call_kind kind, void (*cb)(struct http_call *c, int err),
                void (*on_data)(struct http_call *c, struct str part));
void call_master(struct session *s, enum call_kind kind, const char *target, void (*cb)(struct http_call *c, int err));
struct session *call_done(struct http_call *http);
void remove_container(struct session *s, enum call_kind kind, const char *container);
void cancel_call(struct session *s, enum call_kind kind);
/* Why a call to the agent has failed, for the user. */
const char *describe_failure(struct session *s, const struct http_call *c, int err);

/* ---- exec_reaper.c ---- */

/* If the command has not been launched, that follows once the reaper runs. */
void reaper_launch(struct session *s);
/* At each tick of a session that has not launched its command. It may fail the session. */
void reaper_check_start(struct session *s, uint64_t now);
/* At each tick of a session that has launched its command. It may fail the session. */
void reaper_control_flow(struct session *s, uint64_t now);
/* At the end of the session, and at each tick after it. */
void reaper_dismiss(struct session *s);

/* ---- exec.c ---- */

void start_command(struct session *s);
/* The status applies only if the response has not begun. */
void fail_session(struct session *s, int status, const char *why);

#endif
