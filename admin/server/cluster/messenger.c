#include "admin/server/cluster/messenger.h"

#include "core/base/err.h"
#include "log/membership_wire.h"
#include "net/handles.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define NETWORK_ID "log-network(1)"
#define STAMPED_ID "log-stamped(1)"
#define REQUEST_PREFIX "__req_res__"
#define LEARNED_MESSAGE "mesos.internal.log.LearnedMessage"

/* A request that waits for its answer. */
struct request {
    struct request *prev, *next;
    struct messenger *messenger;
    struct lp_process *process;
    uint64_t number, expires_ms;
    char peer[UPID_TEXT_MAX];
};

struct messenger {
    struct messenger_config c;
    struct lp_process *replica, *stamped, *network;
    bool accepting; /* requests of peers */
    struct request *oldest;
    unsigned n_requests;
    uint64_t request_id; /* the N of the latest "__req_res__(N)" */
    uv_timer_t *expiry;  /* of the oldest request */
    struct stat *dropped, *expired;
};

static void count(struct stat *st)
{
    if (st) stat_add(st, 1);
}

/* The process that gets a message for `to`. If a scheduler of another log has taken over a member's address, it either
 * reads the stamp or lacks that process. */
static struct upid receiver_for(const struct messenger *m, const struct upid *to)
{
    bool is_replica = strcmp(to->id, MESSENGER_REPLICA_ID) == 0;
    if (!is_replica || !m->c.reads_stamps || !m->c.reads_stamps(to, m->c.arg)) return *to;
    return (struct upid){ .id = STAMPED_ID, .ip = to->ip, .port = to->port };
}

/* ---- requests to peers ---- */

static void unlink_request(struct request *r)
{
    struct messenger *m = r->messenger;
    DL_DELETE(m->oldest, r);
    m->n_requests--;
}

static void request_free(struct request *r)
{
    lp_terminate(r->process);
    free(r);
}

static void expire_oldest(struct messenger *m)
{
    struct request *r = m->oldest;
    unlink_request(r);
    request_free(r);
    count(m->expired);
}

/* The process that is addressed identifies the request. The sender's id does not matter. */
static void on_answer(struct lp_process *process, const struct upid *from, struct str name, const void *body, size_t n,
                      void *arg)
{
    struct request *r = arg;
    struct messenger *m = r->messenger;
    (void)process;
    if (m->c.on_response) m->c.on_response(from, m->c.arg);
    unlink_request(r);
    if (log_answer(m->c.log, r->number, r->peer, name, body, n)) count(m->dropped);
    request_free(r);
}

static void set_timer(struct messenger *m);

static void on_expiry(uv_timer_t *t)
{
    struct messenger *m = t->data;
    while (m->oldest && m->oldest->expires_ms <= uv_now(m->c.loop)) expire_oldest(m);
    set_timer(m);
}

/* An active timer stays as it is: if its request has ended, it fires early and is set again. */
static void set_timer(struct messenger *m)
{
    uint64_t now = uv_now(m->c.loop);
    if (!m->oldest || uv_is_active((uv_handle_t *)m->expiry)) return;
    uv_timer_start(m->expiry, on_expiry, m->oldest->expires_ms > now ? m->oldest->expires_ms - now : 0, 0);
}

static void append_request(struct messenger *m, struct request *r)
{
    if (m->n_requests == MESSENGER_REQUESTS_MAX) expire_oldest(m);
    DL_APPEND(m->oldest, r);
    m->n_requests++;
    set_timer(m);
}

static void send_request(struct messenger *m, uint64_t number, const struct upid *to, const char *name,
                         const void *body, size_t n)
{
    struct request *r = xcalloc(1, sizeof(*r));
    struct lp_handlers h = { .on_message = on_answer, .arg = r, .no_answers = true };
    r->messenger = m;
    r->number = number;
    r->expires_ms = uv_now(m->c.loop) + MESSENGER_TIMEOUT_MS;
    upid_text(to, r->peer);
    char id[64];
    (void)snprintf(id, sizeof(id), REQUEST_PREFIX "(%" PRIu64 ")", ++m->request_id);
    if (lp_spawn(m->c.lp, id, &h, &r->process)) {
        count(m->dropped);
        free(r);
        return;
    }
    append_request(m, r);
    struct upid receiver = receiver_for(m, to);
    if (lp_send(r->process, &receiver, name, body, n)) count(m->dropped);
}

/* See log_config.send. */
static void send_message(uint64_t request, const char *to, const char *name, const void *body, size_t n, void *arg)
{
    struct messenger *m = arg;
    struct upid pid;
    if (upid_parse(str_c(to), &pid)) {
        count(m->dropped);
        return;
    }
    if (request) {
        send_request(m, request, &pid, name, body, n);
        return;
    }
    struct lp_process *from = strcmp(name, LEARNED_MESSAGE) == 0 ? m->network : m->replica;
    struct upid receiver = receiver_for(m, &pid);
    if (lp_send(from, &receiver, name, body, n)) count(m->dropped);
}

void messenger_report(struct messenger *m, const struct upid *to, const struct replica_report *r)
{
    struct buf body = { 0 };
    report_encode(r, log_membership(m->c.log), &body);
    if (lp_send(m->replica, to, REPORT_MESSAGE, body.data, body.len)) count(m->dropped);
    buf_release(&body);
}

void messenger_connect(struct messenger *m, const struct upid *peer, bool anew)
{
    if (anew)
        lp_relink(m->network, peer);
    else
        lp_link(m->network, peer);
}

/* ---- messages from peers ---- */

static int take_report(struct messenger *m, const struct upid *from, const void *body, size_t n)
{
    struct replica_report report;
    struct membership membership;
    int err = report_decode(body, n, &report, &membership);
    if (!err) m->c.on_report(from, &report, &membership, m->c.arg);
    return err;
}

static int take_message(struct messenger *m, const struct upid *from, struct str name, const void *body, size_t n)
{
    char text[UPID_TEXT_MAX];
    if (!upid_valid(from)) return ERR_MALFORMED;
    if (str_eq(name, str_c(REPORT_MESSAGE))) return take_report(m, from, body, n);
    return m->accepting ? log_request(m->c.log, upid_text(from, text), name, body, n) : ERR_CLOSED;
}

static void on_message(struct lp_process *process, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    struct messenger *m = arg;
    (void)process;
    if (take_message(m, from, name, body, n)) count(m->dropped);
}

/* "log-network(1)" only sends. */
static void on_unexpected(struct lp_process *process, const struct upid *from, struct str name, const void *body,
                          size_t n, void *arg)
{
    (void)process, (void)from, (void)name, (void)body, (void)n;
    count(((struct messenger *)arg)->dropped);
}

void messenger_accept_requests(struct messenger *m)
{
    m->accepting = true;
}

const struct upid *messenger_self(const struct messenger *m)
{
    return lp_self(m->replica);
}

/* ---- beginning and end ---- */

static int spawn(struct messenger *m)
{
    struct lp_handlers replica = { .on_message = on_message, .arg = m, .no_answers = true };
    struct lp_handlers network = { .on_message = on_unexpected, .arg = m, .no_answers = true };
    int err = lp_spawn(m->c.lp, MESSENGER_REPLICA_ID, &replica, &m->replica);
    if (err) return err;
    err = lp_spawn(m->c.lp, STAMPED_ID, &replica, &m->stamped);
    if (!err) err = lp_spawn(m->c.lp, NETWORK_ID, &network, &m->network);
    if (err && m->stamped) lp_terminate(m->stamped);
    if (err) lp_terminate(m->replica);
    return err;
}

int messenger_new(const struct messenger_config *c, struct messenger **ret)
{
    struct messenger *m = xcalloc(1, sizeof(*m));
    m->c = *c;
    /* A slow peer may still respond to the previous process on this port. That must not match a request of ours. */
    int err = uv_random(NULL, NULL, &m->request_id, sizeof(m->request_id), 0, NULL) ? ERR_IO : spawn(m);
    if (err) {
        free(m);
        return err;
    }
    if (c->stats) {
        m->dropped = stats_int(c->stats, "log_messages_dropped");
        m->expired = stats_int(c->stats, "log_requests_unanswered");
    }
    m->expiry = loop_timer_new(c->loop, m);
    log_set_sender(c->log, send_message, m);
    *ret = m;
    return 0;
}

void messenger_close(struct messenger *m)
{
    while (m->oldest) expire_oldest(m);
    lp_terminate(m->replica);
    lp_terminate(m->stamped);
    lp_terminate(m->network);
    log_set_sender(m->c.log, NULL, NULL);
    loop_handle_free(m->expiry);
    free(m);
}
