#include "core/base/err.h"
#include "log/log_internal.h"
#include "log/membership_wire.h"

#include <assert.h>

/* Filling a position is tried again after this time. */
#define FILL_TIMEOUT_MS 10000
/* How many write timeouts an extended write may take. If only the own disk is slow, a failover helps. */
#define SLOW_QUORUM_TIMEOUTS 5
#define SLOW_OWN_DISK_TIMEOUTS 2

/* ---- results ---- */

static void finish(struct log *l, int err)
{
    struct log_writer *w = &l->writer;
    struct log_req *r = w->req;
    assert(w->state != LOG_WRITER_IDLE);
    if (w->timing) log_timing_add(w->timing, w->started_ns, err);
    w->state = LOG_WRITER_IDLE;
    w->req = NULL;
    buf_reset(&w->change);
    r->cb(r, err);
}

static void on_finished(uv_timer_t *t)
{
    struct log *l = t->data;
    if (l->writer.state == LOG_WRITER_FINISHED) finish(l, l->writer.result);
}

/* A callback never runs before the call that caused it returns. */
static void finish_later(struct log *l, int err)
{
    l->writer.state = LOG_WRITER_FINISHED;
    l->writer.result = err;
    uv_timer_start(&l->writer.timer, on_finished, 0, 0);
}

static void carry_out(struct log *l, const struct coordinator_output *out)
{
    struct log_writer *w = &l->writer;
    log_peers_send(l, LOG_ROLE_WRITER, out);
    if (!out->done) return;
    assert(w->state == LOG_WRITER_RUNNING);
    log_run_again(l);

    if (w->change.len && !out->err) {
        struct coordinator_output renewal;
        buf_reset(&w->change);
        coordinator_renew(&w->coordinator, log_quorum(l), uv_now(l->c.loop), &renewal);
        log_peers_send(l, LOG_ROLE_WRITER, &renewal);
        return;
    }
    if (!w->timing && !out->err) w->settle_below = out->position + 1;
    l->writer.req->position = out->position;
    l->writer.req->begin = l->replica.begin;
    finish(l, out->err && l->failure ? l->failure : out->err);
}

/* ---- time ---- */

static uint64_t lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* A writer with a lease may count responses that it reads late, because the lease decides what it may acknowledge. */
static void extend_after_pause(struct log *l)
{
    uint64_t at = coordinator_deadline(&l->writer.coordinator), now = uv_now(l->c.loop);
    if (l->writer.leased && now >= at && now - at >= LOG_LATE_MS) log_extend_write(l);
}

/* The time that the coordinator sees. If a deadline passed while the loop was blocked, it stands still just before the
 * deadline for as long as the loop was late, so that answers that have arrived can be read. */
static uint64_t coordinator_now(struct log *l)
{
    struct log_writer *w = &l->writer;
    extend_after_pause(l);
    uint64_t at = coordinator_deadline(&w->coordinator), now = uv_now(l->c.loop);
    if (at == UINT64_MAX || now < at) return now;
    if (at != w->late_ms && now - at < LOG_LATE_MS) return now;
    if (at != w->late_ms) {
        w->late_ms = at;
        w->extended_ms = now + lesser(now - at, l->c.write_timeout_ms);
    }
    return now < w->extended_ms ? at - 1 : now;
}

uint64_t log_writer_deadline(const struct log *l)
{
    const struct log_writer *w = &l->writer;
    uint64_t at = coordinator_deadline(&w->coordinator);
    if (at == w->late_ms && w->extended_ms > at) at = w->extended_ms;
    at = lesser(at, coordinator_resend_ms(&w->coordinator));
    return w->state == LOG_WRITER_WAITING ? lesser(at, w->vote_by_ms) : at;
}

void log_writer_advance(struct log *l)
{
    struct coordinator_output out;
    if (l->writer.state == LOG_WRITER_WAITING && uv_now(l->c.loop) >= l->writer.vote_by_ms) finish(l, ERR_TIMEOUT);
    coordinator_advance(&l->writer.coordinator, coordinator_now(l), &out);
    carry_out(l, &out);
}

void log_writer_answer(struct log *l, uint64_t request, unsigned member, const struct message *m)
{
    struct coordinator_output out;
    if (l->writer.leased && member != 0) log_extend_write(l);
    /* Only an answer of the own replica may be late because of this process; a peer's is too old by now. */
    uint64_t now = member == 0 ? coordinator_now(l) : uv_now(l->c.loop);
    coordinator_answer(&l->writer.coordinator, request, member, m, now, &out);
    carry_out(l, &out);
}

/* ---- requests ---- */

static bool begin(struct log *l, struct log_req *r, struct log_timing *timing, enum coordinator_state needed)
{
    struct log_writer *w = &l->writer;
    assert(w->state == LOG_WRITER_IDLE);
    assert(!l->closing);
    w->state = LOG_WRITER_RUNNING;
    w->req = r;
    w->timing = timing;
    w->started_ns = uv_hrtime();
    if (!l->failure && w->coordinator.state == needed) return true;
    finish_later(l, l->failure ? l->failure : ERR_REJECTED);
    return false;
}

static void start_election(struct log *l)
{
    struct coordinator_output out;
    l->writer.state = LOG_WRITER_RUNNING;
    coordinator_elect(&l->writer.coordinator, uv_now(l->c.loop), &out);
    carry_out(l, &out);
}

void log_elect(struct log *l, struct log_req *r)
{
    struct log_writer *w = &l->writer;
    if (w->coordinator.state == COORDINATOR_ELECTED) coordinator_demote(&w->coordinator);
    log_learner_stop(l);
    if (!begin(l, r, NULL, COORDINATOR_IDLE)) return;
    if (log_votes(l)) {
        start_election(l);
    } else {
        unsigned attempts = l->c.election_retries ? l->c.election_retries : 1;
        w->state = LOG_WRITER_WAITING;
        w->vote_by_ms = uv_now(l->c.loop) + l->c.election_timeout_ms * attempts;
    }
    log_run(l);
}

void log_writer_may_begin(struct log *l)
{
    if (l->writer.state == LOG_WRITER_WAITING) start_election(l);
}

static void write_action(struct log *l, struct log_req *r, struct log_timing *timing, const struct action *a)
{
    struct coordinator_output out;
    if (!begin(l, r, timing, COORDINATOR_ELECTED)) return;
    coordinator_write(&l->writer.coordinator, a, uv_now(l->c.loop), &out);
    carry_out(l, &out);
    log_run(l);
}

void log_append(struct log *l, struct log_req *r, const void *bytes, size_t n)
{
    write_action(l, r, &l->writer.append, &(struct action){ .type = ACTION_APPEND, .bytes = bytes, .n = n });
}

void log_truncate(struct log *l, struct log_req *r, uint64_t to)
{
    write_action(l, r, &l->writer.truncate, &(struct action){ .type = ACTION_TRUNCATE, .to = to });
}

void log_reconfigure(struct log *l, struct log_req *r, const struct membership *next)
{
    struct log_writer *w = &l->writer;
    struct coordinator_output out;
    if (!begin(l, r, NULL, COORDINATOR_ELECTED)) return;
    assert(membership_may_follow(log_membership(l), next) || log_membership(l)->open);

    membership_entry_encode(next, &w->change);
    struct action entry = { .type = ACTION_APPEND, .bytes = w->change.data, .n = w->change.len };
    coordinator_write_membership(&w->coordinator, &entry, uv_now(l->c.loop), &out);
    carry_out(l, &out);
    log_run(l);
}

static bool has_adopted_own_change(const struct log *l)
{
    struct buf adopted = { 0 };
    membership_entry_encode(log_membership(l), &adopted);
    bool is_own = adopted.len == l->writer.change.len && !memcmp(adopted.data, l->writer.change.data, adopted.len);
    buf_release(&adopted);
    return is_own;
}

void log_writer_reconfigure(struct log *l, const struct action *entry)
{
    struct coordinator *c = &l->writer.coordinator;
    /* The writer's own change is learned once its round is decided, or with the write if there is no other replica. */
    bool decided =
        c->state == COORDINATOR_WRITE_LEARN || (c->state == COORDINATOR_WRITE && c->round.message.action.learned);
    bool own = entry && l->writer.change.len && decided && entry->position == c->position;
    /* A follower may report the chosen change while the own replica is still too busy to learn it. */
    own |= !entry && c->state == COORDINATOR_WRITE_LEARN && has_adopted_own_change(l);
    if (!own) coordinator_reconfigure(c, log_quorum(l));
}

bool log_is_writer(const struct log *l)
{
    const struct coordinator *c = &l->writer.coordinator;
    return c->state >= COORDINATOR_ELECTED && c->state != COORDINATOR_RENEW && !c->outdated && !l->writer.change.len;
}

uint64_t log_settle_below(const struct log *l)
{
    return l->writer.settle_below;
}

void log_extend_write(struct log *l)
{
    struct coordinator *c = &l->writer.coordinator;
    l->writer.leased = true;
    if (c->state <= COORDINATOR_ELECTED) return;

    uint64_t timeouts = c->state == COORDINATOR_WRITE_LEARN ? SLOW_OWN_DISK_TIMEOUTS : SLOW_QUORUM_TIMEOUTS;
    uint64_t latest_ms = l->writer.started_ns / 1000000 + timeouts * l->c.write_timeout_ms;
    uint64_t deadline_ms = lesser(uv_now(l->c.loop) + l->c.write_timeout_ms, latest_ms);
    if (deadline_ms > c->deadline_ms) c->deadline_ms = deadline_ms;
}

void log_outbid(struct log *l, uint64_t ballot)
{
    if (ballot <= LOG_NUMBER_MAX && ballot > l->writer.coordinator.highest) l->writer.coordinator.highest = ballot;
}

uint64_t log_ballot(const struct log *l)
{
    return l->writer.coordinator.proposal;
}

uint64_t log_promised(const struct log *l)
{
    return l->replica.promised;
}

/* ---- beginning and end ---- */

void log_writer_init(struct log *l)
{
    const struct log_config *c = &l->c;
    struct log_writer *w = &l->writer;
    struct coordinator_config coordinator = { .quorum = log_quorum(l),
                                              .seed = c->seed,
                                              .election_timeout_ms = c->election_timeout_ms,
                                              .election_attempts = c->election_retries,
                                              .write_timeout_ms = c->write_timeout_ms,
                                              .fill_timeout_ms = FILL_TIMEOUT_MS,
                                              .resends = true };
    coordinator_init(&w->coordinator, &coordinator, &l->replica);
    uv_timer_init(c->loop, &w->timer);
    w->timer.data = l;
    log_timing_init(&w->append, c->stats, "append");
    log_timing_init(&w->truncate, c->stats, "truncate");
}

void log_writer_fail(struct log *l, int err)
{
    coordinator_demote(&l->writer.coordinator);
    if (l->writer.state != LOG_WRITER_IDLE) finish_later(l, err);
}

bool log_writer_stop(struct log *l)
{
    struct log_writer *w = &l->writer;
    enum coordinator_state state = w->coordinator.state;
    coordinator_demote(&w->coordinator);
    if (w->state != LOG_WRITER_IDLE) finish(l, ERR_CLOSED);
    return state >= COORDINATOR_ELECTED;
}
