#include "admin/api/agents/sandbox.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/json/write.h"
#include "core/launch/output_gap.h"
#include "net/http_client.h"
#include "net/url.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

/* An agent's address is looked up again if it does not answer and the list is older than this. */
#define FRESH_MS 2000
/* How many pieces are searched for the end of a task's own output. */
#define OWN_TAIL_PIECES 32
/* Only the agent can resolve links. It rejects a path that leaves the sandbox with these words. */
#define LEAVES_SANDBOX "is inaccessible"

/* The question under way, if it is about the gap in trimmed output. */
enum gap_question {
    GAP_NOT_ASKED,
    GAP_MARK,
    GAP_SIZE, /* of the file, which the mark must not exceed */
};

/* A request of a client. */
struct reader {
    struct exchange x; /* first */
    struct sandbox *s;
    struct sandbox_query q;
    struct arena arena;      /* of the query */
    int64_t at, size;        /* the next byte; of the file, -1: not known */
    bool asked_size, tail;   /* the question under way is about the size; the piece begins with a line */
    bool looked_twice;       /* for the agent */
    bool asked_executor_log; /* the question under way is about the member whose fetch has failed */
    bool streaming, paused;
    bool can_have_gap;
    enum gap_question gap_question;
    int64_t resume;   /* the end of the gap when the mark was last read; 0: none is known */
    struct buf piece; /* what was read at `at` */
    struct secret_sizes secret_sizes;
    struct own_tail own_tail;
    unsigned n_tail_pieces;
    struct output_period period; /* with SANDBOX_PERIOD, `size` is its end */
    int64_t period_bytes;        /* that have been read for the response */
    struct agents_waiter waiter;
    struct http_call call;
    struct buf target, ip;
    struct reader *prev, *next;
};

/* ---------------- ending ---------------- */

static void free_reader(struct exchange *x)
{
    struct reader *r = (struct reader *)x;
    DL_DELETE(r->s->readers, r);
    r->s->n_readers--;
    buf_release(&r->target);
    buf_release(&r->ip);
    buf_release(&r->piece);
    buf_release(&r->own_tail.text);
    free(r->period.times.v);
    arena_release(&r->arena);
    free(r);
}

/* A download that ends before its announced length closes the connection, which the client sees as an error. */
static void end_stream(struct reader *r)
{
    if (r->x.request) {
        r->x.request->user = NULL;
        if (r->at == r->size)
            http_stream_end(r->x.request);
        else
            http_stream_abort(r->x.request);
    }
    buf_release(&r->x.answer.body);
    free_reader(&r->x);
}

static void fail(struct reader *r, int status, const char *why)
{
    if (r->streaming) {
        end_stream(r);
        return;
    }
    r->x.answer.status = status;
    buf_reset(&r->x.answer.body);
    exchange_write_error(why, &r->x.answer.body);
    exchange_send(&r->x);
}

/* ---------------- asking the agent ---------------- */

static void ask(struct reader *r);
static void on_answer(struct http_call *c, int err);
static void look_for_agent(struct reader *r, uint64_t max_age_ms);

/* The list may be out of date. */
static bool look_again(struct reader *r)
{
    if (r->looked_twice || agents_age_ms(r->s->agents) <= FRESH_MS) return false;
    r->looked_twice = true;
    look_for_agent(r, FRESH_MS);
    return true;
}

static void find_agent(void *reader)
{
    struct reader *r = reader;
    const struct agent *a = agents_find(r->s->agents, r->q.agent_id);
    if (!a && look_again(r)) return;

    /* Ask the host's present agent for the files of its predecessor. mesos-local has new ids after each start. */
    if (!a && r->q.want != SANDBOX_USAGE) {
        a = agents_find_on_host(r->s->agents, r->q.host);
        r->q.not_found = "There is no such file. The task's agent has been replaced by one with a new id";
    }
    if (!a || !a->ip.p) {
        fail(r, 502, agents_why_unknown(r->s->agents));
        return;
    }
    buf_set(&r->ip, a->ip);
    r->call.port = a->port;
    ask(r);
}

static void look_for_agent(struct reader *r, uint64_t max_age_ms)
{
    r->waiter = (struct agents_waiter){ find_agent, r, NULL };
    agents_want(r->s->agents, max_age_ms, &r->waiter);
}

static uint32_t piece_bytes(const struct reader *r)
{
    return r->q.want != SANDBOX_PIECE || (r->tail && r->q.own) ? LIMIT_SANDBOX_PIECE_BYTES : r->q.length;
}

/* The notes are read before the size, so a file that is shorter than they say has been emptied. */
static bool asks_for_times(const struct reader *r)
{
    return r->q.times_path.p && !r->q.unless_private;
}

/* Splits the path of the query at its last slash. */
static struct str directory_of(const struct reader *r, struct str *ret_name)
{
    const char *slash = memrchr(r->q.path.p, '/', r->q.path.n);
    assert(slash != NULL);
    uint32_t n = (uint32_t)(slash - r->q.path.p);
    *ret_name = (struct str){ slash + 1, r->q.path.n - n - 1 };
    return (struct str){ r->q.path.p, n };
}

static void write_target(struct reader *r)
{
    struct buf *t = &r->target;
    buf_reset(t);
    if (r->q.want == SANDBOX_USAGE) {
        buf_adds(t, "/monitor/statistics");
        return;
    }
    if (r->q.want == SANDBOX_MACHINE) {
        buf_add_str(t, r->q.path);
        return;
    }

    if (r->asked_executor_log) {
        buf_adds(t, "/files/read?path=");
        url_encode(r->q.executor_sandbox, t);
        buf_addf(t, "stderr&offset=0&length=%u", LIMIT_SANDBOX_PIECE_BYTES);
        return;
    }

    /* An agent tells the status of a file only in the list of its directory. It follows links there, too. */
    if (r->q.unless_private) {
        buf_adds(t, "/files/browse?path=");
        url_encode(r->q.mounts_in.p ? r->q.mounts_in : directory_of(r, &(struct str){ 0 }), t);
        return;
    }
    if (asks_for_times(r)) {
        buf_adds(t, "/files/read?path=");
        url_encode(r->q.times_path, t);
        buf_addf(t, "&offset=0&length=%d", OUTPUT_TIMES_BYTES);
        return;
    }
    buf_adds(t, r->q.want == SANDBOX_LIST ? "/files/browse?path=" : "/files/read?path=");
    url_encode(r->q.path, t);
    if (r->q.want == SANDBOX_LIST) return;
    if (r->asked_size || r->gap_question == GAP_SIZE)
        buf_adds(t, "&offset=-1");
    else if (r->gap_question == GAP_MARK)
        buf_addf(t, "&offset=%d&length=%d", OUTPUT_HEAD_BYTES, OUTPUT_MARK_BYTES);
    else
        buf_addf(t, "&offset=%lld&length=%u", (long long)r->at, piece_bytes(r));
}

static void ask(struct reader *r)
{
    write_target(r);
    r->call = (struct http_call){ .data = r,
                                  .cb = on_answer,
                                  .ip = buf_cstr(&r->ip),
                                  .port = r->call.port,
                                  .target = buf_cstr(&r->target),
                                  .timeout_ms = LIMIT_SANDBOX_MS,
                                  .max_body_bytes = LIMIT_SANDBOX_ANSWER_BYTES };
    if (agents_call(r->s->agents, &r->call)) fail(r, 502, "The request to the agent could not be sent");
}

/* ---------------- its answers ---------------- */

static void reply(struct reader *r)
{
    r->x.answer.status = 200;
    exchange_send(&r->x);
}

static void ask_about_gap(struct reader *r, enum gap_question question)
{
    assert(r->can_have_gap);
    r->gap_question = question;
    ask(r);
}

static void begin_download(struct reader *r)
{
    static const struct http_header headers[] = { { STR("Content-Disposition"), STR("attachment") },
                                                  { STR("X-Content-Type-Options"), STR("nosniff") } };
    if (r->at < 0) r->at = r->size > LIMIT_SANDBOX_DOWNLOAD_BYTES ? r->size - LIMIT_SANDBOX_DOWNLOAD_BYTES : 0;
    if (r->at > r->size) r->at = r->size;
    bool meets_gap = output_meets_gap(r->at, r->size, r->resume);

    /* A client without an offset asks for the end of the file, whatever is left of it. It learns of the whole gap. */
    if (meets_gap && r->q.offset < 0) {
        r->q.skips_gaps = true;
        if (r->at > OUTPUT_HEAD_BYTES) r->at = OUTPUT_HEAD_BYTES;
    }

    /* Any other client may count the bytes to find its next offset. */
    if (meets_gap && !r->q.skips_gaps) {
        r->x.answer.status = 410;
        sandbox_write_gone(r->at, r->resume, &r->x.answer.body);
        exchange_send(&r->x);
        return;
    }

    /* Trimming may overtake the download, so one that skips gaps has no known length. */
    r->streaming = true;
    if (r->can_have_gap && r->q.skips_gaps)
        http_stream_begin(r->x.request, 200, "application/octet-stream", headers, 2);
    else
        http_stream_begin_sized(r->x.request, 200, "application/octet-stream", headers, 2, (size_t)(r->size - r->at));
    ask(r);
}

static void ask_for_piece_before(struct reader *r, int64_t end)
{
    r->at = end > piece_bytes(r) ? end - piece_bytes(r) : 0;
    ask(r);
}

static void end_period(struct reader *r)
{
    sandbox_end_period(&r->period, r->at, r->own_tail.kept_from, &r->x.answer.body);
    reply(r);
}

/* A tail may be as long as the search for its start, and its pieces end early, at lines. */
static void continue_period(struct reader *r)
{
    int64_t wanted = r->q.offset < 0 ? (int64_t)2 * OWN_TAIL_PIECES * LIMIT_SANDBOX_PIECE_BYTES : r->q.length;
    if (r->at >= r->size || r->period_bytes >= wanted || r->x.answer.body.len >= PERIOD_MAX_BYTES)
        end_period(r);
    else
        ask(r);
}

static void read_period_from(struct reader *r, int64_t offset)
{
    r->tail = false;
    r->at = MAX(offset, r->period.start);
    json_begin_object(&r->x.answer.body);
    json_begin_array_field(&r->x.answer.body, "pieces");
    continue_period(r);
}

static void on_period_piece(struct reader *r, struct str piece)
{
    /* The file has been emptied. The next request begins anew. */
    if (!piece.n) {
        end_period(r);
        return;
    }

    int64_t from = r->at;
    piece.n = (uint32_t)MIN(piece.n, r->size - from);
    struct str kept = output_before_gap(piece, from, r->resume);
    if (r->q.whole_lines && from + kept.n < r->size) kept = output_whole_lines(kept);

    /* A gap has a response of its own, as it has without a period. */
    if (!kept.n && !r->period_bytes) {
        r->at = MIN(r->resume, r->size);
        sandbox_write_gap(from, r->at, r->size, &r->x.answer.body);
    }
    if (!kept.n) {
        end_period(r);
        return;
    }

    /* Whole pieces count, so that no content can raise the number of requests. */
    r->at = sandbox_write_parts(&r->period, kept, from, &r->q, &r->x.answer.body);
    r->period_bytes += LIMIT_SANDBOX_PIECE_BYTES;
    continue_period(r);
}

static void on_size_for_period(struct reader *r, int64_t size)
{
    period_locate(&r->period, size);
    r->size = r->own_tail.from = r->period.end;
    if (r->tail && r->period.start < r->period.end)
        ask_for_piece_before(r, r->size);
    else
        read_period_from(r, r->at > size ? 0 : r->at); /* a file that was emptied begins anew */
}

static void on_own_tail(struct reader *r, struct str piece)
{
    uint32_t length = MIN(r->q.length, LIMIT_SANDBOX_PIECE_BYTES);
    bool is_complete = own_tail_prepend(&r->own_tail, piece, r->at, length) || r->own_tail.from <= r->period.start;
    if (!is_complete && ++r->n_tail_pieces < OWN_TAIL_PIECES) {
        ask_for_piece_before(r, r->own_tail.from);
    } else if (r->q.want == SANDBOX_PERIOD) {
        read_period_from(r, r->own_tail.from);
    } else {
        sandbox_write_own_tail(&r->own_tail, r->size, &r->x.answer.body);
        reply(r);
    }
}

static void on_size(struct reader *r, int64_t size)
{
    r->asked_size = false;
    r->size = size;
    if (r->q.want == SANDBOX_PERIOD) {
        on_size_for_period(r, size);
    } else if (r->q.want == SANDBOX_DOWNLOAD && r->can_have_gap && size > OUTPUT_HEAD_BYTES && size > r->at) {
        ask_about_gap(r, GAP_MARK);
    } else if (r->q.want == SANDBOX_DOWNLOAD) {
        begin_download(r);
    } else if (r->tail) {
        r->own_tail.from = size;
        ask_for_piece_before(r, size);
    } else { /* nothing new; or the file was emptied, and begins anew */
        sandbox_write_piece(STR(""), size < r->at ? 0 : r->at, size, &r->x.answer.body);
        reply(r);
    }
}

static void on_download(struct reader *r, struct str piece)
{
    int64_t left = r->size - r->at;
    if (piece.n > left) piece.n = (uint32_t)left; /* the file has grown */
    struct str kept = output_before_gap(piece, r->at, r->resume);
    bool is_at_gap = piece.n && !kept.n;
    if (!piece.n || (is_at_gap && !r->q.skips_gaps)) {
        end_stream(r);
        return;
    }

    if (is_at_gap) {
        int64_t next = r->resume < r->size ? r->resume : r->size;
        buf_reset(&r->piece);
        output_add_gap_line(&r->piece, next - r->at);
        r->at = next;
    } else {
        /* The rest of a line may be gone by the time it is read. */
        if (r->can_have_gap && kept.n < left) kept = output_whole_lines(kept);
        r->piece.len = kept.n;
        r->at += kept.n;
    }

    r->paused = !http_stream_write(r->x.request, &r->piece);
    if (r->at == r->size)
        end_stream(r);
    else if (!r->paused)
        ask(r);
}

static void on_tail(struct reader *r, struct str piece)
{
    /* Only what follows the gap is a part of the tail. The gap may have grown past the piece since it was chosen. */
    int64_t kept_from = r->resume;
    if (kept_from > r->own_tail.from) kept_from = r->own_tail.from;
    if (kept_from > r->at + piece.n) kept_from = r->at + piece.n;
    if (kept_from > r->at) {
        uint32_t gone = (uint32_t)(kept_from - r->at);
        piece = (struct str){ piece.p + gone, piece.n - gone };
        r->at = kept_from;
    }

    r->own_tail.kept_from = kept_from;
    if (r->q.own) {
        on_own_tail(r, piece);
    } else if (r->q.want == SANDBOX_PERIOD) {
        read_period_from(r, MIN(sandbox_tail_start(piece, r->at, kept_from), r->size));
    } else {
        sandbox_write_tail(piece, r->at, r->size, kept_from, &r->x.answer.body);
        reply(r);
    }
}

static void on_piece_at_offset(struct reader *r, struct str piece)
{
    if (!piece.n) {
        r->asked_size = true;
        ask(r);
        return;
    }

    /* A full piece is hardly ever the last one. */
    int64_t size = r->size >= 0 ? r->size : r->at + piece.n + (piece.n >= r->q.length);
    struct str kept = output_before_gap(piece, r->at, r->resume);

    /* A record of Mesos must not be split between two pieces, and the rest of a line may be trimmed. */
    if (r->q.whole_lines && r->at + kept.n < size) kept = output_whole_lines(kept);

    if (!kept.n)
        sandbox_write_gap(r->at, r->resume, size, &r->x.answer.body);
    else if (r->q.own)
        sandbox_write_own_piece(kept, r->at, size, &r->x.answer.body);
    else
        sandbox_write_piece(kept, r->at, size, &r->x.answer.body);
    reply(r);
}

/* r->resume now tells which bytes of r->piece are true. */
static void on_gap_known(struct reader *r)
{
    struct str piece = { buf_cstr(&r->piece), (uint32_t)r->piece.len };
    r->gap_question = GAP_NOT_ASKED;
    if (r->streaming)
        on_download(r, piece);
    else if (r->q.want == SANDBOX_DOWNLOAD)
        begin_download(r);
    else if (r->tail)
        on_tail(r, piece);
    else if (r->q.want == SANDBOX_PERIOD)
        on_period_piece(r, piece);
    else
        on_piece_at_offset(r, piece);
}

static void on_size_after_mark(struct reader *r, int64_t size)
{
    /* No trimmer writes such a mark. It is the task's own output. */
    if (r->resume > size) r->resume = 0;
    if (r->size < 0) r->size = size;
    on_gap_known(r);
}

static void on_mark(struct reader *r, struct str mark)
{
    r->resume = output_mark_parse(mark);
    if (r->resume > r->size && r->resume > r->at)
        ask_about_gap(r, GAP_SIZE);
    else
        on_gap_known(r);
}

static void on_piece(struct reader *r, struct str piece)
{
    buf_set(&r->piece, piece);

    /* A tail says how much is gone, however far back that is. */
    bool reports_gap = r->tail && !r->n_tail_pieces && r->size > OUTPUT_HEAD_BYTES;
    if (r->can_have_gap && (reports_gap || output_needs_mark(piece, r->at, r->at + piece.n)))
        ask_about_gap(r, GAP_MARK);
    else
        on_gap_known(r);
}

static void on_usage(struct reader *r, struct str body)
{
    int err = sandbox_write_usage(body, r->q.path, &r->x.answer.body);
    if (!err)
        reply(r);
    else
        fail(r, err == ERR_NOT_FOUND ? 404 : 502,
             err == ERR_NOT_FOUND ? "The task is not running" : "The agent's response cannot be parsed");
}

static void on_machine(struct reader *r, struct str body)
{
    buf_add_str(&r->x.answer.body, body);
    reply(r);
}

static void on_not_found(struct reader *r)
{
    if (!r->q.other_path.p || r->streaming || r->x.answer.body.len || r->gap_question != GAP_NOT_ASKED) {
        fail(r, 404, r->q.not_found);
        return;
    }

    /* The notes are those of the missing file. */
    r->q.times_path = (struct str){ 0 };
    period_take_notes(&r->period, STR(""));
    if (r->q.executor_sandbox.p && !r->asked_executor_log) {
        r->asked_executor_log = true;
        ask(r);
        return;
    }

    r->asked_executor_log = false;
    r->q.path = r->q.other_path;
    r->q.other_path = (struct str){ 0 };
    ask(r);
}

static void on_executor_log(struct reader *r, struct str body)
{
    struct buf log = { 0 };
    struct str container = { 0 }, name;
    int64_t offset;
    if (sandbox_read_piece(body, &log, &offset)) container = sandbox_failed_member(buf_str(&log));

    if (container.p) {
        (void)directory_of(r, &name);
        r->q.path =
            arena_strf(&r->arena, "%scontainers/%.*s/%.*s", r->q.executor_sandbox.p, STR_ARG(container), STR_ARG(name));
        r->q.executor_sandbox = (struct str){ 0 };
        r->asked_executor_log = false;
        ask(r);
    } else {
        on_not_found(r);
    }
    buf_release(&log);
}

static void on_mounts(struct reader *r, struct str list)
{
    assert(r->q.unless_private);
    r->q.mounts_in = (struct str){ 0 };
    if (sandbox_read_secret_sizes(list, &r->secret_sizes, &r->arena))
        ask(r);
    else
        fail(r, 502, "The agent's response cannot be parsed");
}

static void on_status_of_file(struct reader *r, struct str list)
{
    struct str name;
    (void)directory_of(r, &name);
    int err = sandbox_check_entry(list, name, r->secret_sizes);
    if (err == ERR_REFUSED) {
        fail(r, 403, SANDBOX_FILE_IS_PRIVATE);
    } else if (err == ERR_NOT_FOUND) {
        on_not_found(r);
    } else if (err) {
        fail(r, 502, "The agent's response cannot be parsed");
    } else {
        r->q.unless_private = false;
        ask(r);
    }
}

/* The job may have put anything in their place, so every response that has no notes means that there are none. */
static void on_times(struct reader *r, struct str body)
{
    struct buf text = { 0 };
    int64_t offset;
    if (sandbox_read_piece(body, &text, &offset)) period_take_notes(&r->period, buf_str(&text));
    buf_release(&text);
    r->q.times_path = (struct str){ 0 };
    ask(r);
}

static void on_success(struct reader *r, struct str body)
{
    struct buf data = { 0 };
    int64_t offset;
    if (r->q.want == SANDBOX_USAGE)
        on_usage(r, body);
    else if (r->q.want == SANDBOX_MACHINE)
        on_machine(r, body);
    else if (r->asked_executor_log)
        on_executor_log(r, body);
    else if (r->q.mounts_in.p)
        on_mounts(r, body);
    else if (r->q.unless_private)
        on_status_of_file(r, body);
    else if (r->q.want == SANDBOX_LIST && sandbox_write_list(body, &r->x.answer.body))
        reply(r);
    else if (r->q.want == SANDBOX_LIST || !sandbox_read_piece(body, &data, &offset) || offset < 0)
        fail(r, 502, "The agent's response cannot be parsed");
    else if (r->asked_size)
        on_size(r, offset);
    else if (r->gap_question == GAP_SIZE)
        on_size_after_mark(r, offset);
    else if (r->gap_question == GAP_MARK)
        on_mark(r, buf_str(&data));
    else
        on_piece(r, buf_str(&data));
    buf_release(&data);
}

static void on_answer(struct http_call *c, int err)
{
    struct reader *r = c->data;
    if (!r->x.request) {
        fail(r, 503, "The scheduler is shutting down");
    } else if (err == ERR_TOO_BIG && r->q.unless_private) {
        fail(r, 502, "The task has secret files, and the directory has too many entries to tell them from others");
    } else if (err == ERR_TOO_BIG) {
        fail(r, 502,
             r->q.want == SANDBOX_LIST ? "The directory has too many files to list. They can be read by name"
                                       : "The agent's response is too large");
    } else if (err && look_again(r)) {
        /* it may have another address now */
    } else if (err) {
        fail(r, 502, err == ERR_TIMEOUT ? "The request to the agent timed out" : "The agent does not respond");
    } else if (asks_for_times(r)) {
        on_times(r, c->status == 200 ? c->ret_body : STR(""));
    } else if (c->status == 200) {
        on_success(r, c->ret_body);
    } else if (c->status == 401) {
        fail(r, 502, "The agent requires a valid login (flag -mesos_agent_http_authentication_file)");
    } else if (c->ret_body.n && memmem(c->ret_body.p, c->ret_body.n, LEAVES_SANDBOX, strlen(LEAVES_SANDBOX))) {
        fail(r, 400, "The path leads out of the sandbox, or is not a regular file");
    } else if (c->status == 404 || (c->status == 400 && r->q.unless_private)) {
        on_not_found(r);
    } else if (c->status == 400) {
        fail(r, 400, r->q.want == SANDBOX_LIST ? "The path is not a directory" : "The path is a directory");
    } else {
        fail(r, 502, "The agent denied access");
    }
}

/* ---------------- for others ---------------- */

/* 0, or 429 if the client has its share of readers, or 503 if all are taken. Downloads last as long as their clients
 * like, so they may take only some of them. */
static int admit_reader(const struct sandbox *s, const struct sandbox_query *q)
{
    struct ip client = ip_client(q->client);
    unsigned own = 0, downloads = 0, own_downloads = 0;
    for (const struct reader *r = s->readers; r; r = r->next) {
        bool is_own = ip_eq(client, ip_client(r->q.client)), is_download = r->q.want == SANDBOX_DOWNLOAD;
        own += is_own;
        downloads += is_download;
        own_downloads += is_own && is_download;
    }

    bool wants_download = q->want == SANDBOX_DOWNLOAD;
    if (s->n_readers >= LIMIT_SANDBOX_READERS) return 503;
    if (own >= LIMIT_CLIENT_SANDBOX_READERS || (wants_download && own_downloads >= LIMIT_CLIENT_DOWNLOADS)) return 429;
    return wants_download && downloads >= LIMIT_DOWNLOADS ? 503 : 0;
}

void sandbox_serve(struct sandbox *s, struct http_request *request, const struct sandbox_query *q)
{
    int status = admit_reader(s, q);
    if (status) {
        exchange_reply_error(request, status, "Too many files are being read. Try again");
        return;
    }
    struct reader *r = xcalloc(1, sizeof(*r));
    r->s = s;
    r->q = *q;
    r->q.agent_id = arena_str(&r->arena, q->agent_id);
    r->q.host = arena_str(&r->arena, q->host);
    r->q.path = arena_str(&r->arena, q->path);
    r->q.other_path = arena_str(&r->arena, q->other_path);
    r->q.executor_sandbox = arena_str(&r->arena, q->executor_sandbox);
    r->q.mounts_in = arena_str(&r->arena, q->mounts_in);
    r->q.times_path = arena_str(&r->arena, q->times_path);
    r->period = (struct output_period){ .wanted = q->period, .life = q->life };
    r->at = q->offset;
    r->size = -1;
    r->can_have_gap = output_can_have_gap(q->path);
    r->tail = (q->want == SANDBOX_PIECE || q->want == SANDBOX_PERIOD) && q->offset < 0;
    r->asked_size = r->tail || q->want == SANDBOX_DOWNLOAD || q->want == SANDBOX_PERIOD;
    r->x.free = free_reader;
    r->x.answer.content_type = TYPE_JSON;
    DL_APPEND(s->readers, r);
    s->n_readers++;
    exchange_begin(&r->x, request, s->loop);
    look_for_agent(r, UINT64_MAX - 1);
}

static struct reader *find(const struct sandbox *s, const struct http_request *request)
{
    struct reader *r = s->readers;
    while (r && r->x.request != request) r = r->next;
    return r;
}

bool sandbox_abandoned(struct sandbox *s, struct http_request *request)
{
    struct reader *r = find(s, request);
    if (!r) return false;
    r->x.request = NULL;
    if (r->paused) end_stream(r); /* others learn it from the answer that they wait for */
    return true;
}

void sandbox_drained(struct sandbox *s, struct http_request *request)
{
    struct reader *r = find(s, request);
    if (!r || !r->paused) return;
    r->paused = false;
    ask(r);
}
