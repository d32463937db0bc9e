#include "admin/api/rpc/calls.h"

#include "admin/api/auth/audit_target.h"
#include "admin/api/auth/reads.h"
#include "admin/api/rpc/body_stream.h"
#include "admin/api/rpc/challenge.h"
#include "admin/api/rpc/dry_run.h"
#include "admin/api/rpc/origin.h"
#include "admin/api/rpc/required.h"
#include "admin/api/rpc/turns.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/sched/repeat.h"
#include "core/thrift/field_limits.h"
#include "core/thrift/job_key.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

/* After ERROR_TRANSIENT. A fail-over takes a few seconds. */
#define RETRY_AFTER_SECS "1"
#define UNREAD "Too many responses are waiting to be read"

enum call_state {
    CALL_DECODING, /* in the pool */
    CALL_WAITING,  /* decoded, or refused with its answer ready: an earlier call of its connection is being decoded */
    CALL_READY,    /* waits for its turn */
    CALL_RUNNING,
};

struct rpc_call {
    struct exchange x; /* first: the exchange is the call */
    struct calls *calls;
    struct rpc_request request;
    enum call_state state;
    struct turns *queue; /* in which it waits or has waited; NULL: none */
    struct turn turn;    /* while it is ready */
    bool is_valid;       /* the arguments could be read */
    bool may_write;      /* not sent by a page of another origin */
    struct str user;     /* unset: nobody has logged in */
    struct ip client;
    struct call_options options;
    bool accepts_stale;
    bool can_login; /* over HTTP, the answer may ask for a password */
    const struct http_conn *conn;
    struct buf body;                              /* while it is decoded in the pool */
    struct http_header headers[CORS_HEADERS + 1]; /* of the answer */
    uint64_t began;                               /* uv_hrtime() */
    size_t held_bytes;                            /* rpc_call_charge() */
    struct rpc_result result;                     /* while it is streamed */
    struct tencoder *encoder;
    struct read_filter *filter; /* NULL: the user sees everything */
    struct arena filtered;      /* the parts of the response that the filter has copied */
    struct arena built;         /* the response of a large read */
    struct rpc_call *prev, *next;
};

struct calls {
    struct calls_config c;
    struct rpc_call *running, *ready;
    struct turns starting;
    struct turns urgent; /* those that go before `starting`, but have found the iteration too long already */
    struct body_streams streams;
    uint64_t pass; /* uv_now() of the pass of the loop, and the time that calls have taken in it */
    uint64_t pass_ns;
    struct rpc_call *decoding; /* and waiting, in order of arrival */
    uint32_t n_decoding;
};

struct calls *calls_new(const struct calls_config *c)
{
    struct calls *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    return s;
}

static struct rpc_call *call_of(const struct turn *turn)
{
    return (struct rpc_call *)((uintptr_t)turn - offsetof(struct rpc_call, turn));
}

static struct rpc_call **list_of(struct rpc_call *call)
{
    struct calls *s = call->calls;
    return call->state == CALL_RUNNING ? &s->running : call->state == CALL_READY ? &s->ready : &s->decoding;
}

static void free_call(struct exchange *x)
{
    struct rpc_call *call = (struct rpc_call *)x;
    DL_DELETE(*list_of(call), call);
    turns_remove(call->queue, &call->turn);
    if (call->result.release) call->result.release(call->result.arg);
    read_filter_free(call->filter);
    arena_release(&call->filtered);
    arena_release(&call->built);
    rpc_request_release(&call->request);
    buf_release(&call->body);
    buf_release(&x->answer.body); /* of an invalid call that still waits at the exit */
    free(call);
}

void calls_free(struct calls *s)
{
    struct rpc_call *call, *next;
    if (!s) return;
    DL_FOREACH_SAFE(s->running, call, next) free_call(&call->x);
    DL_FOREACH_SAFE(s->ready, call, next) free_call(&call->x);
    DL_FOREACH_SAFE(s->decoding, call, next) free_call(&call->x);
    free(s);
}

struct body_streams *calls_body_streams(struct calls *s)
{
    return &s->streams;
}

uint32_t calls_cors_headers(const struct calls *s, struct http_header out[CORS_HEADERS])
{
    if (!s->c.cors_origin.p) return 0;
    out[0] = (struct http_header){ STR("Access-Control-Allow-Origin"), s->c.cors_origin };
    out[1] = (struct http_header){ STR("Access-Control-Allow-Methods"), STR("DELETE,GET,HEAD,OPTIONS,POST,PUT") };
    out[2] = (struct http_header){ STR("Access-Control-Allow-Headers"),
                                   STR("Accept,Content-Type,Origin,X-Requested-With,Authorization,Idempotency-Key") };
    return CORS_HEADERS;
}

bool calls_may_write(const struct calls *s, const struct http_request *r)
{
    return origin_may_write(r, s->c.cors_origin);
}

/* ---------------- answers ---------------- */

struct ip rpc_call_client(const struct rpc_call *call)
{
    return call->client;
}

const struct rpc_request *rpc_call_request(const struct rpc_call *call)
{
    return &call->request;
}

const struct call_options *rpc_call_options(const struct rpc_call *call)
{
    return &call->options;
}

struct str rpc_call_user(const struct rpc_call *call)
{
    return call->user.p ? call->user : STR("UNSECURE");
}

struct str rpc_call_login(const struct rpc_call *call)
{
    return call->user;
}

bool rpc_call_accepts_stale(const struct rpc_call *call)
{
    return call->accepts_stale;
}

struct api_response *rpc_call_response(const struct rpc_call *call, struct arena *a)
{
    struct api_response *r = ARENA_NEW(a, struct api_response);
    *r = (struct api_response){ .has_response_code = true, .response_code = API_RESPONSE_CODE_OK, .has_details = true };
    r->server_info = ARENA_NEW(a, struct api_server_info);
    *r->server_info = call->calls->c.server;
    return r;
}

static void record(const struct rpc_call *call, struct str outcome, struct str detail)
{
    const struct method *m = call->request.method;
    struct arena arena = { 0 };
    struct audit_entry e = { .user = call->user,
                             .client = call->client,
                             .method = str_c(m->idl->name),
                             .outcome = outcome,
                             .detail = detail,
                             .dry_run = call->options.dry_run };
    if (call->is_valid) e.job = job_key_text(method_job(m, call->request.args), &arena);
    if (call->is_valid) e.target = audit_target(m->idl->args, call->request.args, str_eq(outcome, STR("OK")), &arena);
    audit_write(auth_audit(call->calls->c.auth), &e);
    arena_release(&arena);
}

/* Counts and logs the answer. */
static void note_answer(const struct rpc_call *call, const struct api_response *response)
{
    struct stats *stats = call->calls->c.stats;
    const struct method *m = call->request.method;
    const char *code = tenum_name(&api_response_code_enum, (int32_t)response->response_code);
    int64_t nanos = (int64_t)(uv_hrtime() - call->began);
    struct buf name = { 0 };
    buf_addf(&name, "scheduler_thrift_%s", m->idl->name);
    stat_timer_add(stats_timer(stats, buf_cstr(&name), "nanos"), nanos);
    buf_reset(&name);
    buf_addf(&name, "rpc_%s", m->idl->name);
    stat_histogram_add(stats_histogram(stats, buf_cstr(&name), HISTOGRAM_SHORT), nanos);
    buf_release(&name);
    stat_add(stats_intf(stats, "scheduler_thrift_response_%s", code ? code : "UNKNOWN"), 1);
    struct str detail = response->n_details ? response->details[0].message : (struct str){ 0 };
    logline(LOG_DEBUG, "rpc", "method=%s code=%s us=%lld", m->idl->name, code, (long long)(nanos / 1000));
    if (m->writes) record(call, str_c(code), detail);
}

static void write_response(struct rpc_call *call, const struct api_response *response)
{
    response = read_filter_apply(call->filter, &api_response_desc, response, &call->filtered);
    rpc_write(&call->request, response, &call->x.answer);
}

static void send_response(struct rpc_call *call, const struct api_response *response)
{
    note_answer(call, response);
    if (call->x.answer.status == 503)
        call->headers[call->x.n_headers++] = (struct http_header){ STR("Retry-After"), STR(RETRY_AFTER_SECS) };
    exchange_send(&call->x);
}

void rpc_call_answer(struct rpc_call *call, const struct api_response *response)
{
    if (call->x.request) write_response(call, response);
    send_response(call, response);
}

void rpc_call_succeed(struct rpc_call *call, struct api_result result)
{
    struct arena arena = { 0 };
    struct api_response *response = rpc_call_response(call, &arena);
    response->result = &result;
    rpc_call_answer(call, response);
    arena_release(&arena);
}

/* Time that the loop has for calls in this pass. */
static bool has_time(struct calls *s)
{
    uint64_t now = uv_now(s->c.loop);
    if (s->pass != now) s->pass_ns = 0;
    s->pass = now;
    return s->pass_ns < LIMIT_PASS_CALLS_NS;
}

/* Urgent calls get as much time again. */
static bool has_urgent_time(struct calls *s)
{
    return has_time(s) || s->pass_ns < 2 * (uint64_t)LIMIT_PASS_CALLS_NS;
}

static bool is_overdrawn(const struct rpc_call *call)
{
    return call->x.request && http_client_overdrawn(call->x.request);
}

void rpc_call_charge(struct rpc_call *call, size_t bytes)
{
    call->held_bytes = call->request.arena.used + bytes;
    if (call->x.request) http_charge(call->x.request, call->held_bytes);
}

static int produce_response(struct exchange *x, bool restart, struct buf *out, size_t until)
{
    struct rpc_call *call = (struct rpc_call *)x;
    const struct api_response *response = call->result.response;
    if (restart) {
        answer_tasks_prepare(&call->result.tasks, &call->built);
        call->encoder->lazy.n = call->result.tasks.n;
        arena_release(&call->filtered);
        response = read_filter_apply(call->filter, &api_response_desc, response, &call->filtered);
    }
    return rpc_write_part(&call->request, response, call->encoder, restart, out, until);
}

static const void *visible_task(const void *source, uint32_t i, struct arena *a)
{
    const struct rpc_call *call = source;
    struct tlazy_list tasks = answer_tasks_lazy(&call->result.tasks);
    return read_filter_apply(call->filter, &api_scheduled_task_desc, tasks.element(tasks.source, i, a), a);
}

static void stream_response(struct rpc_call *call)
{
    const struct api_response *response = call->result.response;
    note_answer(call, response);
    rpc_write_head(&call->request, response, &call->x.answer);

    call->encoder = ARENA_NEW(&call->request.arena, struct tencoder);
    call->encoder->lazy = answer_tasks_lazy(&call->result.tasks);
    call->encoder->lazy.element = visible_task;
    call->encoder->lazy.source = call;
    body_stream_send(&call->calls->streams, &call->x,
                     (struct body_source){ produce_response, call->client, call->held_bytes });
}

/* Many responses may become durable together, so the time that they take counts like that of the calls. */
void rpc_call_respond(struct rpc_call *call, const struct rpc_result *result)
{
    struct calls *s = call->calls;
    size_t small = has_time(s) ? LIMIT_INLINE_RESPONSE_BYTES : LIMIT_BUSY_RESPONSE_BYTES;
    size_t size = thrift_estimate_size(&api_response_desc, result->response, small) +
                  answer_tasks_estimate_size(&result->tasks, small);
    call->result = *result;

    if (size <= small) {
        uint64_t begin = uv_hrtime();
        answer_tasks_complete(&call->result.tasks, &call->request.arena);
        rpc_call_answer(call, result->response);
        if (size > LIMIT_BUSY_RESPONSE_BYTES) s->pass_ns += uv_hrtime() - begin;
    } else if (call->x.request && !call->request.method->writes && http_answers_waiting(call->x.request)) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, UNREAD); /* a change is confirmed in any case */
    } else {
        stream_response(call);
    }
}

/* http_status: 0 = that of the code. */
static void refuse(struct rpc_call *call, int http_status, enum api_response_code code, const char *why)
{
    struct api_response_detail detail = { .message = str_c(why) };
    struct api_response r = rpc_failure(code, &call->calls->c.server, &detail);
    buf_reset(&call->x.answer.body); /* invalid arguments have left their response there */
    write_response(call, &r);
    if (http_status) call->x.answer.status = http_status;
    send_response(call, &r);
}

void rpc_call_refuse(struct rpc_call *call, enum api_response_code code, const char *why)
{
    refuse(call, 0, code, why);
}

/* ---------------- from the request to run() ---------------- */

static struct rpc_call *new_call(struct calls *s, struct http_request *r)
{
    struct rpc_call *call = xcalloc(1, sizeof(*call));
    call->calls = s;
    call->conn = r->conn;
    call->may_write = calls_may_write(s, r);
    call->can_login = !r->is_thrift;
    call->client = auth_client(s->c.auth, r);
    call->began = uv_hrtime();
    call->state = CALL_RUNNING;
    DL_APPEND(s->running, call);
    call->x.free = free_call;
    exchange_begin(&call->x, r, s->c.loop);
    return call;
}

/* ?stale and ?stale=true, but not ?stale=false */
static bool read_switch(const struct http_request *r, const char *name)
{
    struct buf value = { 0 };
    bool on = query_param(r->query, name, &value) == 0 && strcmp(buf_cstr(&value), "false") != 0;
    buf_release(&value);
    return on;
}

static bool accepts_stale(const struct http_request *r, const struct method *m)
{
    return m && method_may_be_stale(m) && read_switch(r, "stale");
}

bool calls_accept_stale(const struct http_request *r, struct str path)
{
    static const char prefix[] = "/api/v1/";
    uint32_t n = sizeof(prefix) - 1;
    return path.n > n && memcmp(path.p, prefix, n) == 0 &&
           accepts_stale(r, method_find((struct str){ path.p + n, path.n - n }));
}

/* The request may be gone before the call runs, so everything is copied. */
static void read_options(struct rpc_call *call, struct http_request *r)
{
    struct arena *a = &call->request.arena;
    call->options = (struct call_options){ .dry_run = dry_run_of_query(r->query) == DRY_RUN_ON,
                                           .key = arena_str(a, http_request_header(r, "Idempotency-Key")),
                                           .revision = query_value(r->query, "revision", a),
                                           .consent = query_value(r->query, "consent", a),
                                           .caller = arena_str(a, http_request_header(r, "Aurora-Caller")),
                                           .explains_arguments = call->request.form == RPC_V1,
                                           .wants_revision = call->request.form == RPC_V1 };
    call->accepts_stale = call->request.form == RPC_V1 && accepts_stale(r, call->request.method);
    call->options.expects_aurora_drain = call->request.form != RPC_V1;
    call->options.is_by_aurora_admin = str_has_prefix(http_request_header(r, "User-Agent"), "Aurora Admin");
}

static void set_state(struct rpc_call *call, enum call_state state)
{
    DL_DELETE(*list_of(call), call);
    call->state = state;
    DL_APPEND(*list_of(call), call);
}

/* As in Aurora, the answer to somebody without permission does not name the cluster. */
static void refuse_user(struct rpc_call *call, enum auth_verdict verdict, const char *why)
{
    enum rpc_form form = call->request.form;
    struct api_response_detail detail = { .message = str_c(why) };
    enum api_response_code code = API_RESPONSE_CODE_AUTH_FAILED;
    if (verdict == AUTH_NO_JOB) code = API_RESPONSE_CODE_INVALID_REQUEST;
    struct api_response r = rpc_failure(code, NULL, &detail);
    rpc_write(&call->request, &r, &call->x.answer);
    if (verdict == AUTH_LOGIN && call->can_login) {
        call->x.answer.status = 401;
        call->headers[call->x.n_headers++] = challenge_header(call->calls->c.auth, call->x.request);
        if (form == RPC_TJSON || form == RPC_TBINARY) buf_reset(&call->x.answer.body);
    }
    send_response(call, &r);
}

/* Every call passes here, whatever its encoding. */
static bool may_run(struct rpc_call *call)
{
    struct denial why = { 0 };
    const struct rpc_request *q = &call->request;
    enum auth_verdict verdict = auth_call(call->calls->c.auth, call->user, q->method, q->args, &why);
    if (verdict == AUTH_ALLOWED && !reads_allow_revision(call->calls->c.auth, call->user, q->method, q->args)) {
        call->options.wants_revision = false;
        if (call->options.revision.p && q->method->writes) { /* the outcome would tell whether it is the right one */
            struct api_job_key space;
            verdict = auth_read_job(call->calls->c.auth, call->user, method_subject(q->method, q->args, &space), &why);
        }
    }
    if (verdict == AUTH_ALLOWED)
        call->options.deploys_whole_role = auth_deploys_whole_role(call->calls->c.auth, call->user, q->method, q->args);
    denial_attach(&why, call->x.request);
    if (verdict == AUTH_ALLOWED)
        call->filter = read_filter_new(call->calls->c.auth, call->user, q->method);
    else
        refuse_user(call, verdict, buf_cstr(&why.message));
    denial_release(&why);
    return verdict == AUTH_ALLOWED;
}

static bool has_arguments(struct rpc_call *call)
{
    struct buf why = { 0 };
    const struct rpc_request *q = &call->request;
    bool lacks = q->form == RPC_V1 && rpc_lacks_argument(q->method, q->args, &why);
    if (lacks) rpc_call_refuse(call, API_RESPONSE_CODE_INVALID_REQUEST, buf_cstr(&why));
    buf_release(&why);
    return !lacks;
}

/* ---------------- turns ---------------- */

/* The answer is there already. Thrift and /apibeta send it with the status 200, which is no outcome of a failure. */
static void refuse_invalid(struct rpc_call *call)
{
    char status[12];
    (void)snprintf(status, sizeof(status), "%d", call->x.answer.status);
    struct str outcome = call->x.answer.status == 200 ? STR("INVALID_REQUEST") : str_c(status);
    if (call->request.method && call->request.method->writes) record(call, outcome, str_c(call->x.answer.rejection));
    exchange_send(&call->x);
}

static void run(struct rpc_call *call)
{
    if (call->request.method->writes && !call->may_write)
        refuse(call, 403, API_RESPONSE_CODE_AUTH_FAILED, ORIGIN_REFUSED);
    else if (!call->is_valid)
        refuse_invalid(call);
    else if (!call->request.method->writes && is_overdrawn(call))
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, UNREAD);
    else if (may_run(call) && has_arguments(call))
        call->calls->c.run(call, call->calls->c.arg);
}

static void run_timed(struct rpc_call *call)
{
    struct calls *s = call->calls;
    (void)has_time(s);
    uint64_t begin = uv_hrtime(), before = s->pass_ns;
    set_state(call, CALL_RUNNING);
    run(call);
    s->pass_ns = before + uv_hrtime() - begin;
}

/* Whether the call may run before all those that wait: only calls of its own connection hold it up. */
static bool goes_first(const struct rpc_call *call, const struct turn *waiting)
{
    if (!call->request.method->urgent) return false;
    for (; waiting; waiting = waiting->next)
        if (call_of(waiting)->conn == call->conn) return false;
    return true;
}

/* The call is decoded, and all earlier ones of its connection are. */
static void start(struct rpc_call *call)
{
    struct calls *s = call->calls;
    uint32_t n;
    const struct turn *waiting = turns_of(&s->starting, call->client, &n);
    bool urgent = call->request.method->urgent;
    bool is_first = goes_first(call, waiting);
    if (!s->urgent.n && (is_first ? has_urgent_time(s) : !s->starting.n && has_time(s))) {
        run_timed(call);
    } else if (!urgent && (n >= LIMIT_CLIENT_CALLS || s->starting.n >= LIMIT_WAITING_CALLS)) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "Too many requests are queued");
    } else {
        set_state(call, CALL_READY);
        call->queue = is_first ? &s->urgent : &s->starting;
        turns_add(call->queue, &call->turn, call->client);
    }
}

/* Nobody waits for the answer of a call that only reads, if the client has gone. */
bool calls_continue(struct calls *s)
{
    while (s->urgent.n && has_urgent_time(s)) run_timed(call_of(turns_take(&s->urgent)));
    while (!s->urgent.n && s->starting.n && has_time(s)) {
        struct rpc_call *call = call_of(turns_take(&s->starting));
        if (call->x.request || call->request.method->writes)
            run_timed(call);
        else
            exchange_send(&call->x);
    }
    return s->starting.n || s->urgent.n;
}

/* The first call of this connection that is being decoded or waits for one that is, or NULL. */
static struct rpc_call *first_of(struct calls *s, const struct http_conn *conn)
{
    struct rpc_call *call;
    DL_FOREACH(s->decoding, call) if (call->conn == conn) return call;
    return NULL;
}

/* Runs on any thread. */
static void read_args(struct exchange *x)
{
    struct rpc_call *call = (struct rpc_call *)x;
    struct rpc_request *q = &call->request;
    call->is_valid = rpc_read_args(q, &call->calls->c.server, &call->x.answer);
    call->options.warnings = q->warnings;
    call->options.n_warnings = q->n_warnings;
    if (call->is_valid && call->options.key.p)
        call->options.hash = repeat_hash(q->method, rpc_call_user(call), q->args);
}

/* Decoded arguments may be many times as large as the body. Returns false, and ends the call, if the client has no
 * memory left for them. */
static bool charge_arguments(struct rpc_call *call)
{
    if (call->request.arena.used <= LIMIT_HTTP_SMALL_BYTES) return true;
    if (is_overdrawn(call)) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, UNREAD);
        return false;
    }
    rpc_call_charge(call, 0);
    return true;
}

/* Runs what has waited for this call, too. */
static void on_decoded(struct exchange *x)
{
    struct rpc_call *call = (struct rpc_call *)x;
    struct calls *s = call->calls;
    const struct http_conn *conn = call->conn;
    s->n_decoding--;
    call->state = CALL_WAITING; /* in the same list */
    buf_release(&call->body);
    (void)charge_arguments(call);
    while ((call = first_of(s, conn)) && call->state == CALL_WAITING) start(call);
}

static void decode(struct rpc_call *call, struct http_request *r)
{
    struct calls *s = call->calls;
    if (r->body.n <= LIMIT_INLINE_DECODE_BYTES) {
        read_args(&call->x);
        if (!charge_arguments(call)) return;
        if (first_of(s, call->conn))
            set_state(call, CALL_WAITING);
        else
            start(call);
    } else if (s->n_decoding == LIMIT_DECODING_CALLS) {
        rpc_call_refuse(call, API_RESPONSE_CODE_ERROR_TRANSIENT, "Too many large requests are waiting to be read");
    } else {
        s->n_decoding++;
        http_request_take_body(r, &call->body); /* the client may go before it is read */
        set_state(call, CALL_DECODING);
        exchange_offload(&call->x, read_args, on_decoded);
    }
}

void calls_serve(struct calls *s, struct http_request *r, enum rpc_form form, struct str method, struct str user)
{
    struct rpc_call *call = new_call(s, r);
    struct rpc_request *q = &call->request;
    call->user = arena_str(&q->arena, user);
    call->x.headers = call->headers;
    call->x.n_headers = form == RPC_BETA ? 0 : calls_cors_headers(s, call->headers);
    bool known = form == RPC_TJSON ? rpc_begin_thrift(http_request_header(r, "Content-Type"),
                                                      http_request_header(r, "Accept"), r->body, q, &call->x.answer)
                                   : rpc_begin_json(form, method, r->body, &s->c.server, q, &call->x.answer);
    read_options(call, r);
    if (known && form == RPC_V1)
        known = rpc_use_query(q, !str_eq(r->method, STR("POST")), r->query, &s->c.server, &call->x.answer);
    if (known && q->method->writes && dry_run_of_query(r->query) == DRY_RUN_MISSPELT)
        known = rpc_reject(q, &s->c.server, STR("A parameter is unknown. Did you mean dryRun?"), &call->x.answer);
    if (known && q->method->writes && revision_is_misspelt(r->query))
        known = rpc_reject(q, &s->c.server, STR("A parameter is unknown or malformed. Did you mean revision?"),
                           &call->x.answer);
    if (known)
        decode(call, r);
    else
        refuse_invalid(call);
}
