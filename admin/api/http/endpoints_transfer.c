/* The relay between the two sides of a volume's transfer (docs/reference/volumes.md). It keeps a few pieces of the
 * archive in memory, and reads only whether it is a dump. The core decides everything else. */
#include "admin/api/http/endpoints.h"

#include "admin/api/http/relay.h"
#include "admin/api/rpc/origin.h"
#include "core/base/limits.h"
#include "core/platform/backup/transfer/transfer.h"
#include "mesos/transfer_launch.h"
#include "net/dump_frame.h"
#include "net/relay_end.h"
#include "net/url.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <utlist.h>

#define SECOND_PROCESS "a second process has used the ticket of its task"

enum { QUEUED_PIECES = 2, LONGEST_WAIT_MS = 2000 };
enum action { ACTION_PING, ACTION_PUT, ACTION_GET, ACTION_DONE, ACTION_FAIL, ACTIONS };

struct relay_side {
    struct exchange x; /* .request waits for its response; NULL: none does */
    enum action action;
    uint64_t since_ms;
    int64_t offset;     /* of its next piece */
    struct str session; /* of the task that has used the ticket */
};

struct relay {
    struct str id;
    struct relay_side sides[TRANSFER_SIDES];
    struct buf pieces[QUEUED_PIECES];
    uint32_t n_pieces;
    enum transfer_content content;
    struct str checker_session;
    bool is_sent; /* no further piece will come */
    struct arena arena;
    struct relay *next;
};

/* ---------------- requests that wait ---------------- */

static struct http_request *take_request(struct relay_side *side)
{
    struct http_request *r = side->x.request;
    side->x.request = NULL;
    r->user = NULL;
    return r;
}

static void respond_empty(struct relay_side *side, enum relay_status status)
{
    http_respond(take_request(side), status, NULL, NULL, 0, "", 0);
}

/* `t` may be NULL. */
static void respond_with_outcome(struct http_request *r, const struct api_volume_transfer *t, enum action action)
{
    if (t && t->phase == API_TRANSFER_PHASE_SUCCEEDED && action == ACTION_DONE)
        exchange_reply_text(r, RELAY_OK, "");
    else
        exchange_reply_text(r, RELAY_FAILED, "The transfer has ended.\n");
}

static bool waits_to(const struct relay_side *side, enum action action)
{
    return side->x.request && side->action == action;
}

static void note_content(struct relay *r, const struct buf *piece)
{
    if (r->content != CONTENT_UNKNOWN || !piece->len) return;
    r->content = dump_begins(piece->data, piece->len) ? CONTENT_DUMP : CONTENT_FILES;
}

static bool accept_piece(struct relay *r)
{
    struct relay_side *sender = &r->sides[SIDE_SENDER];
    if (!waits_to(sender, ACTION_PUT) || r->n_pieces == QUEUED_PIECES) return false;
    sender->offset += sender->x.request->body.n;
    http_request_take_body(sender->x.request, &r->pieces[r->n_pieces]);
    note_content(r, &r->pieces[r->n_pieces++]);
    respond_empty(sender, RELAY_OK);
    return true;
}

static struct buf take_piece(struct relay *r)
{
    struct buf piece = r->pieces[0];
    memmove(r->pieces, r->pieces + 1, --r->n_pieces * sizeof(piece));
    r->sides[SIDE_RECEIVER].offset += (int64_t)piece.len;
    return piece;
}

static bool deliver_piece(struct relay *r)
{
    struct relay_side *receiver = &r->sides[SIDE_RECEIVER];
    if (!waits_to(receiver, ACTION_GET)) return false;
    if (!r->n_pieces) {
        if (r->is_sent) respond_empty(receiver, RELAY_EOF);
        return false;
    }

    struct buf piece = take_piece(r);
    http_respond_buf(take_request(receiver), RELAY_OK, TYPE_BYTES, NULL, 0, &piece);
    buf_release(&piece);
    return true;
}

static void free_relay(struct site *s, struct relay *r)
{
    LL_DELETE(s->relays, r);
    while (r->n_pieces) buf_release(&r->pieces[--r->n_pieces]);
    arena_release(&r->arena);
    free(r);
}

/* The timer of a transfer in the core keeps the loop turning. */
void relays_continue(struct site *s)
{
    if (!s->relays) return;
    struct view view;
    s->c.look(&view, s->c.arg);
    for (struct relay *r = s->relays, *next; r; r = next) {
        next = r->next;
        const struct api_volume_transfer *t = transfer_find(view.sched, r->id);
        bool has_ended = !t || transfer_has_ended(t);
        for (struct relay_side *side = r->sides; side < r->sides + TRANSFER_SIDES; side++) {
            if (!side->x.request) continue;
            if (has_ended)
                respond_with_outcome(take_request(side), t, side->action);
            else if (uv_now(s->c.loop) - side->since_ms >= LONGEST_WAIT_MS)
                respond_empty(side, RELAY_RETRY);
        }
        if (has_ended) free_relay(s, r);
    }
}

void relays_free(struct site *s)
{
    while (s->relays) free_relay(s, s->relays);
}

/* ---------------- new requests ---------------- */

static struct relay *relay_of(struct site *s, struct str id)
{
    for (struct relay *r = s->relays; r; r = r->next)
        if (str_eq(r->id, id)) return r;
    struct relay *r = xcalloc(1, sizeof(*r));
    r->id = arena_str(&r->arena, id);
    LL_PREPEND(s->relays, r);
    return r;
}

/* ACTIONS if this side has no such action. */
static enum action read_action(const struct page *p, enum transfer_side side, struct arena *a)
{
    static const char *const names[ACTIONS] = { "ping", "put", "get", "done", "fail" };
    struct str name = query_value(p->request->query, "action", a);
    enum action action = 0;
    while (action < ACTIONS && !str_eq(name, str_c(names[action]))) action++;
    return action == (side == SIDE_SENDER ? ACTION_GET : ACTION_PUT) ? ACTIONS : action;
}

static bool is_same_secret(struct str given, struct str expected)
{
    return expected.n && given.n == expected.n && CRYPTO_memcmp(given.p, expected.p, given.n) == 0;
}

/* Why the request ends the transfer; NULL: it is in order. */
static const char *find_violation(const struct page *p, struct relay *r, enum transfer_side which, enum action action,
                                  struct str session)
{
    /* Other users of an agent may see a task's variables, so a ticket admits one process. */
    struct relay_side *side = &r->sides[which];
    if (!side->session.p) side->session = arena_str(&r->arena, session);
    if (!is_same_secret(session, side->session)) return SECOND_PROCESS;

    if (action == ACTION_FAIL) return NULL;
    if (side->x.request || page_number(p, "offset", -1, INT64_MAX) != side->offset)
        return "a piece of the archive was lost or repeated";
    if (action == ACTION_PUT && (r->is_sent || p->request->body.n > LIMIT_TRANSFER_PIECE_BYTES))
        return "a piece of the archive is too large, or follows its end";
    if (action == ACTION_DONE && which == SIDE_RECEIVER && (!r->is_sent || r->n_pieces))
        return "the receiver has not read the whole archive";
    return NULL;
}

static void keep_exchange(struct exchange *x)
{
    (void)x; /* it is part of its relay */
}

static void serve_side(struct page *p, const struct api_volume_transfer *t, enum transfer_side which,
                       struct str session, struct arena *a)
{
    struct site *s = p->site;
    enum action action = read_action(p, which, a);
    if (action == ACTIONS) {
        exchange_reply_error(p->request, 400,
                             "The action must be ping, done, fail, and put or get as the side requires");
        return;
    }
    if (transfer_has_ended(t)) {
        respond_with_outcome(p->request, t, action);
        return;
    }

    /* A receiver could ask for pieces without reading them. */
    int status = action == ACTION_GET ? http_client_overdrawn(p->request) : 0;
    if (status) {
        exchange_reply_error(p->request, status, "Too many responses are waiting to be read");
        return;
    }

    struct relay *r = relay_of(s, t->id);
    struct transfer_report report = { .id = r->id, .side = which, .text = STR("") };
    const char *violation = find_violation(p, r, which, action, session);
    if (violation || action == ACTION_FAIL) {
        report.kind = REPORT_FAILED;
        report.text = violation ? str_c(violation) : p->request->body;
        s->c.report_transfer(&report, s->c.arg);
        respond_with_outcome(p->request, NULL, action);
        return;
    }

    if (action == ACTION_DONE) {
        report.kind = REPORT_DONE;
        report.text = p->request->body;
        report.stream_sum = page_number(p, "sum", 0, INT64_MAX);
        report.files_sum = page_number(p, "files", 0, INT64_MAX);
    }
    report.expected_bytes = page_number(p, "expected", 0, INT64_MAX);
    if (t->offsite || t->copy_id.p) s->c.on_relay(s->c.arg);
    relay_report(s, report);

    struct relay_side *side = &r->sides[which];
    side->x.free = keep_exchange;
    side->action = action;
    side->since_ms = uv_now(s->c.loop);
    exchange_begin(&side->x, p->request, s->c.loop);
    if (action == ACTION_PING || (action == ACTION_DONE && which == SIDE_SENDER)) respond_empty(side, RELAY_OK);
    while (accept_piece(r) || deliver_piece(r)) continue;
}

/* The task that checks a loaded dump acts as a sender, but only its outcome counts. */
static void serve_checker(struct page *p, const struct api_volume_transfer *t, struct str session, struct arena *a)
{
    enum action action = read_action(p, SIDE_SENDER, a);
    if (action == ACTIONS || transfer_has_ended(t)) {
        respond_with_outcome(p->request, t, action);
        return;
    }

    struct relay *r = relay_of(p->site, t->id);
    struct transfer_report report = { .id = r->id, .is_of_checker = true, .text = STR("") };
    if (action == ACTION_DONE || action == ACTION_FAIL) {
        report.kind = action == ACTION_DONE ? REPORT_DONE : REPORT_FAILED;
        report.text = p->request->body;
    }
    if (!r->checker_session.p) r->checker_session = arena_str(&r->arena, session);
    if (!is_same_secret(session, r->checker_session)) {
        report.kind = REPORT_FAILED;
        report.text = STR(SECOND_PROCESS);
    }
    p->site->c.report_transfer(&report, p->site->c.arg);
    exchange_reply_text(p->request, report.kind == REPORT_FAILED ? RELAY_FAILED : RELAY_OK, "");
}

/* The call that began the transfer has been authorized and audited. */
void page_transfer(struct page *p)
{
    struct arena a = { 0 };
    const struct api_volume_transfer *t = transfer_find(p->view->sched, query_value(p->request->query, "id", &a));
    enum transfer_side side = t && transfer_side_is_client(t, SIDE_SENDER) ? SIDE_SENDER : SIDE_RECEIVER;
    bool needs_login = auth_is_on(p->site->c.auth);
    p->taken = true;

    if (!origin_may_write(p->request, (struct str){ 0 }))
        exchange_reply_error(p->request, 403, "Web pages of other origins may not transfer volumes");
    else if (needs_login && !p->user.p)
        gate_ask_login(p->site->gate, p->request, "Authentication required.\n");
    else if (!t || t->offsite || !transfer_side_is_client(t, side))
        exchange_reply_error(p->request, 404, "There is no such export or import");
    else if (needs_login && !str_eq(p->user, t->user))
        exchange_reply_error(p->request, 403, "Another user has begun this transfer");
    else
        serve_side(p, t, side, STR("client"), &a);
    arena_release(&a);
}

void page_task_transfer(struct page *p)
{
    struct arena a = { 0 };
    const struct api_volume_transfer *t = transfer_find(p->view->sched, query_value(p->request->query, "id", &a));
    struct str key = store_files_key(sched_store(p->view->sched));
    struct str ticket = http_request_header(p->request, RELAY_TICKET_HEADER);
    p->taken = true;

    enum transfer_side side = 0;
    while (t && side < TRANSFER_SIDES && !is_same_secret(ticket, transfer_ticket(key, t->id, side, &a))) side++;
    struct str session = http_request_header(p->request, RELAY_SESSION_HEADER);
    if (t && side == SIDE_SENDER && t->kind == API_TRANSFER_KIND_IMPORT)
        serve_checker(p, t, session, &a);
    else if (t && side < TRANSFER_SIDES)
        serve_side(p, t, side, session, &a);
    else
        exchange_reply_text(p->request, 404, "Not Found\n");
    arena_release(&a);
}

/* ---------------- the leader's own side ---------------- */

enum relay_status relay_get(struct site *s, struct str id, struct buf *piece)
{
    struct relay *r = relay_of(s, id);
    if (!r->n_pieces) return r->is_sent ? RELAY_EOF : RELAY_RETRY;
    *piece = take_piece(r);
    (void)accept_piece(r);
    return RELAY_OK;
}

enum relay_status relay_put(struct site *s, struct str id, struct buf *piece)
{
    struct relay *r = relay_of(s, id);
    if (r->n_pieces == QUEUED_PIECES) return RELAY_RETRY;
    note_content(r, piece);
    r->pieces[r->n_pieces++] = *piece;
    *piece = (struct buf){ 0 };
    (void)deliver_piece(r);
    return RELAY_OK;
}

void relay_report(struct site *s, struct transfer_report report)
{
    struct relay *r = relay_of(s, report.id);
    if (report.kind == REPORT_DONE) r->is_sent = true;
    report.bytes = r->sides[SIDE_RECEIVER].offset;
    report.content = r->content;
    report.is_delivered = r->is_sent && !r->n_pieces;
    s->c.report_transfer(&report, s->c.arg);
    (void)deliver_piece(r);
}
