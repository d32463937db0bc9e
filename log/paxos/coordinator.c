#include "log/paxos/coordinator.h"

#include "core/base/err.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void coordinator_init(struct coordinator *c, const struct coordinator_config *config, const struct replica *local)
{
    assert(config->quorum >= 1);
    *c = (struct coordinator){ .config = *config, .local = local, .rng = { config->seed }, .members = 1 };
    /* Answers to an earlier process must not match our requests. */
    c->round.number = rng_next(&c->rng) >> 16;
}

static void drop(struct message **m)
{
    free(*m);
    *m = NULL;
}

void coordinator_release(struct coordinator *c)
{
    drop(&c->round.best);
    drop(&c->value);
}

/* Whether the round is a writer's: it can be sent again, and its failure ends the leadership. */
static bool is_writers_round(const struct coordinator *c)
{
    return c->state == COORDINATOR_WRITE || c->state == COORDINATOR_RENEW;
}

void coordinator_members(struct coordinator *c, unsigned n)
{
    assert(n >= 1);
    assert(n <= COORDINATOR_MEMBERS_MAX);
    c->members = n;
    c->brief = c->forgetful = c->informed = 0; /* a number may belong to another member now */
    if (!c->round.unsent) tally_members_changed(&c->round.tally);
    /* A member that disappeared and came back has lost the request, or its answer was dropped. Writes can be repeated;
     * a repeated promise request would be rejected. */
    bool repeatable = is_writers_round(c) || c->state == COORDINATOR_FILL_WRITE;
    if (repeatable && !c->round.message.action.learned) c->round.unsent = true; /* see alone() */
    bool promise = c->state == COORDINATOR_PROMISE || (c->elected && c->state == COORDINATOR_FILL_PROMISE);
    if (promise && !c->round.unsent) c->round.lost = true;
}

void coordinator_demote(struct coordinator *c)
{
    c->state = COORDINATOR_IDLE;
    c->outdated = c->round.unsent = false;
    c->round.number++;
    drop(&c->round.best);
    drop(&c->value);
}

void coordinator_reconfigure(struct coordinator *c, unsigned quorum)
{
    assert(quorum >= 1);
    c->config.quorum = quorum;
    if (c->state == COORDINATOR_ELECTED) coordinator_demote(c);
    c->outdated = c->state != COORDINATOR_IDLE;
}

static void finish(struct coordinator *c, int err, struct coordinator_output *out)
{
    out->done = true;
    out->err = err;
    out->position = c->position;
    if (err || !c->elected)
        coordinator_demote(c);
    else
        c->state = COORDINATOR_ELECTED;
}

/* With a single replica an accepted write is decided, so it is stored as learned at once. That saves a second store.
 * No peer may get such a write: it would learn the value before it is chosen. */
static bool alone(const struct coordinator *c)
{
    return c->config.quorum == 1 && c->members == 1;
}

/* ---- rounds: one request to all members ---- */

static void send_round(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    c->round.unsent = c->members < c->config.quorum;
    if (c->round.unsent) return;
    c->round.sent_ms = now_ms;
    out->has_request = true;
    out->request = c->round.number;
    out->message = c->round.message;
}

/* A replica drops requests while its queue is full, and a connection that breaks loses them. A replica that has granted
 * a promise rejects its copy, which counts only if the first response was lost; the next attempt then bids higher. */
static void resend_round(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    send_round(c, now_ms, out);
    out->skipped = c->round.tally.members | 1; /* the own replica drops nothing */
}

static void start_round(struct coordinator *c, enum coordinator_state state, const struct message *m, uint64_t now_ms,
                        struct coordinator_output *out)
{
    uint64_t number = c->round.number + 1;
    drop(&c->round.best);
    memset(&c->round, 0, sizeof(c->round));
    c->round.number = number;
    c->round.message = *m;
    c->round.begun_ms = now_ms;
    c->state = state;
    send_round(c, now_ms, out);
}

static void start_write(struct coordinator *c, enum coordinator_state state, uint64_t proposal,
                        const struct action *value, uint64_t now_ms, struct coordinator_output *out)
{
    struct message m = { .kind = MESSAGE_WRITE_REQUEST,
                         .proposal = proposal,
                         .has_position = true,
                         .position = c->position,
                         .binding = true,
                         .has_action = true,
                         .action = *value };
    m.action.position = c->position;
    m.action.has_learned = m.action.learned = alone(c);
    start_round(c, state, &m, now_ms, out);
}

/* Tells everybody the decided value. A member that has not answered yet gets the write first, on the same connection.
 * If it loses that, it catches up. */
static void tell_learned(const struct coordinator *c, struct coordinator_output *out)
{
    if (c->round.message.action.learned) return;
    struct action a = c->round.message.action;
    a.promised = a.performed = c->round.message.proposal;
    a.has_performed = a.has_learned = a.learned = true;
    out->has_learned = true;
    out->learned = (struct message){ .kind = MESSAGE_LEARNED, .has_action = true, .action = a };
    if (c->state != COORDINATOR_WRITE || c->in_full) return;
    out->briefly = c->brief;
    out->chosen = (struct message){
        .kind = MESSAGE_CHOSEN, .proposal = a.performed, .has_position = true, .position = a.position
    };
}

static uint64_t delay(struct coordinator *c, uint64_t now_ms)
{
    return now_ms + COORDINATOR_DELAY_MS + rng_below(&c->rng, COORDINATOR_DELAY_MS);
}

/* ---- filling ---- */

static void fill_promise(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    drop(&c->value);
    if (c->config.fill_timeout_ms && !c->elected) c->deadline_ms = now_ms + c->config.fill_timeout_ms;
    struct message m = {
        .kind = MESSAGE_PROMISE_REQUEST, .proposal = c->fill, .has_position = true, .position = c->position
    };
    start_round(c, COORDINATOR_FILL_PROMISE, &m, now_ms, out);
}

static void fill_next(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    uint64_t next = replica_next_missing(c->local, c->from, c->index);
    /* A record that was passed may have been found corrupt since. */
    if (next == UINT64_MAX && c->elected) next = replica_next_missing(c->local, 0, c->index);
    if (next != UINT64_MAX) {
        c->from = c->position = next;
        fill_promise(c, now_ms, out);
        return;
    }
    c->position = c->index;
    if (c->elected) c->index++;
    finish(c, 0, out);
}

static void fill_again(struct coordinator *c, uint64_t now_ms)
{
    c->fill = (c->highest > c->fill ? c->highest : c->fill) + 1;
    c->resume_ms = delay(c, now_ms);
    if (!c->elected) c->deadline_ms = UINT64_MAX; /* the next attempt has its own */
    c->state = COORDINATOR_FILL_DELAYED;
}

static void fill_learned(struct coordinator *c, const struct action *a, struct coordinator_output *out)
{
    c->value = message_copy(&(struct message){ .kind = MESSAGE_LEARNED, .has_action = true, .action = *a });
    out->has_learned = true;
    out->for_own = !c->elected;
    out->learned = *c->value;
    c->state = COORDINATOR_FILL_LEARN;
}

static void fill_write(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    static const struct action nop = { .type = ACTION_NOP };
    drop(&c->value);
    c->value = c->round.best;
    c->round.best = NULL;
    start_write(c, COORDINATOR_FILL_WRITE, c->fill, c->value ? &c->value->action : &nop, now_ms, out);
}

/* ---- elections ---- */

static void attempt(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    uint64_t floor = c->highest > c->local->promised ? c->highest : c->local->promised;
    if (c->proposal > floor) floor = c->proposal;
    c->proposal = floor + 1;
    c->forgetful = c->informed = 0;
    c->attempts--;
    c->deadline_ms = now_ms + c->config.election_timeout_ms;
    start_round(c, COORDINATOR_PROMISE, &(struct message){ .kind = MESSAGE_PROMISE_REQUEST, .proposal = c->proposal },
                now_ms, out);
}

static void attempt_failed(struct coordinator *c, int err, uint64_t now_ms, struct coordinator_output *out)
{
    if (c->attempts == 0) {
        finish(c, err, out);
        return;
    }
    c->state = COORDINATOR_DELAYED;
    c->resume_ms = delay(c, now_ms);
}

void coordinator_elect(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    assert(c->state == COORDINATOR_IDLE);
    *out = (struct coordinator_output){ 0 };
    c->elected = true;
    c->attempts = c->config.election_attempts ? c->config.election_attempts : 1;
    attempt(c, now_ms, out);
}

void coordinator_catch_up(struct coordinator *c, uint64_t from, uint64_t to, uint64_t now_ms,
                          struct coordinator_output *out)
{
    assert(c->state == COORDINATOR_IDLE);
    *out = (struct coordinator_output){ 0 };
    c->elected = false;
    c->deadline_ms = UINT64_MAX;
    c->from = from;
    c->index = to;
    uint64_t floor = c->highest > c->local->promised ? c->highest : c->local->promised;
    if (floor && c->fill <= floor) c->fill = floor + 1; /* lower ones would be rejected */
    fill_next(c, now_ms, out);
}

void coordinator_write(struct coordinator *c, const struct action *value, uint64_t now_ms,
                       struct coordinator_output *out)
{
    assert(c->state == COORDINATOR_ELECTED);
    assert(value->type != ACTION_NONE);
    assert(value->type != ACTION_TRUNCATE || value->to <= c->index);
    *out = (struct coordinator_output){ 0 };
    c->position = c->index;
    c->in_full = false;
    c->deadline_ms = now_ms + c->config.write_timeout_ms;
    start_write(c, COORDINATOR_WRITE, c->proposal, value, now_ms, out);
}

void coordinator_write_membership(struct coordinator *c, const struct action *value, uint64_t now_ms,
                                  struct coordinator_output *out)
{
    coordinator_write(c, value, now_ms, out);
    c->in_full = true;
}

/* The ballot stays, and the responses need no values: the election's quorum intersects every quorum of the new voters,
 * so no lower ballot has chosen anything. Once a quorum of them has promised, that holds for the next change too, and
 * the old epoch has no quorum left. */
void coordinator_renew(struct coordinator *c, unsigned quorum, uint64_t now_ms, struct coordinator_output *out)
{
    assert(c->state == COORDINATOR_ELECTED);
    assert(quorum >= 1);
    *out = (struct coordinator_output){ 0 };
    c->config.quorum = quorum;
    c->deadline_ms = now_ms + c->config.write_timeout_ms;
    struct message m = { .kind = MESSAGE_PROMISE_REQUEST, .proposal = c->proposal, .renews = true };
    start_round(c, COORDINATOR_RENEW, &m, now_ms, out);
}

/* ---- answers ---- */

/* Answers that break the protocol are ignored. */
static bool sound(const struct coordinator *c, const struct message *m)
{
    const struct message *q = &c->round.message;
    bool write = q->kind == MESSAGE_WRITE_REQUEST;
    if (m->kind != (write ? MESSAGE_WRITE_RESPONSE : MESSAGE_PROMISE_RESPONSE)) return false;
    if (m->answer == ANSWER_ACCEPT && m->proposal != q->proposal) return false;
    if (write) return m->position == q->position;
    if (m->answer != ANSWER_ACCEPT) return true;
    if (!q->has_position) return m->has_position;
    return m->has_action ? m->action.position == q->position : m->has_position && m->position == q->position;
}

static void count(struct coordinator *c, const struct message *m)
{
    if (m->answer == ANSWER_IGNORED) {
        c->round.ignored++;
        return;
    }
    if (m->answer == ANSWER_REJECT) {
        c->round.rejected++;
        if (m->proposal > c->highest) c->highest = m->proposal;
        return;
    }
    c->round.accepted++;
    if (m->has_position && m->position > c->round.end) c->round.end = m->position;
    if (!m->has_action || !m->action.has_performed) return;
    if (c->round.best && c->round.best->action.performed >= m->action.performed) return;
    drop(&c->round.best);
    c->round.best = message_copy(m);
}

static void promise_decided(struct coordinator *c, bool ok, uint64_t now_ms, struct coordinator_output *out)
{
    if (!ok) {
        attempt_failed(c, ERR_REJECTED, now_ms, out);
        return;
    }
    c->fill = c->proposal + 1;
    c->from = 0;
    c->index = c->round.end;
    fill_next(c, now_ms, out);
}

static void write_decided(struct coordinator *c, bool ok, struct coordinator_output *out)
{
    if (!ok) {
        finish(c, ERR_REJECTED, out);
        return;
    }
    tell_learned(c, out);
    c->state = COORDINATOR_WRITE_LEARN;
}

/* Elections and fills can retry with a higher proposal, so the first quorum of responses decides them. A failed write
 * ends the leadership, and one rejection may only mean that a replica made a promise to a candidate that then lost. A
 * write therefore fails only when no quorum can accept it any more; after a successor has won, a whole quorum
 * rejects it. */
static bool round_is_decided(const struct coordinator *c)
{
    unsigned quorum = c->config.quorum;
    if (is_writers_round(c)) return c->round.accepted >= quorum || c->round.rejected + c->round.ignored >= quorum;
    return c->round.accepted + c->round.rejected >= quorum || c->round.ignored >= quorum;
}

static void decide(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    bool ok = c->round.accepted >= c->config.quorum;
    c->round_ms = now_ms - c->round.begun_ms;
    switch (c->state) {
    case COORDINATOR_PROMISE:
        promise_decided(c, ok, now_ms, out);
        break;
    case COORDINATOR_FILL_PROMISE:
        if (ok)
            fill_write(c, now_ms, out);
        else
            fill_again(c, now_ms);
        break;
    case COORDINATOR_FILL_WRITE:
        if (ok) {
            tell_learned(c, out);
            c->state = COORDINATOR_FILL_LEARN;
        } else {
            fill_again(c, now_ms);
        }
        break;
    case COORDINATOR_WRITE:
        write_decided(c, ok, out);
        break;
    case COORDINATOR_RENEW:
        finish(c, ok ? 0 : ERR_REJECTED, out);
        break;
    default:
        assert(!"no round is running");
    }
}

static bool waits_for_answers(const struct coordinator *c)
{
    return c->state == COORDINATOR_PROMISE || c->state == COORDINATOR_FILL_PROMISE ||
           c->state == COORDINATOR_FILL_WRITE || is_writers_round(c);
}

static void note_knowledge(struct coordinator *c, unsigned member, const struct message *m)
{
    uint64_t bit = (uint64_t)1 << member;
    bool accepts_ballot = m->answer == ANSWER_ACCEPT && m->proposal == c->proposal;
    if (accepts_ballot && m->kind == MESSAGE_PROMISE_RESPONSE) c->informed |= bit;
    if (m->kind != MESSAGE_WRITE_RESPONSE) return;

    if (accepts_ballot && member != 0 && !m->knows_chosen) c->forgetful |= bit;
    c->brief = m->answer == ANSWER_ACCEPT && m->knows_chosen ? c->brief | bit : c->brief & ~bit;
}

/* The own replica has refused what a quorum accepted, so it needs the value. */
static void tell_own(struct coordinator *c, struct coordinator_output *out)
{
    tell_learned(c, out);
    out->for_own = true;
}

void coordinator_answer(struct coordinator *c, uint64_t request, unsigned member, const struct message *m,
                        uint64_t now_ms, struct coordinator_output *out)
{
    assert(member < COORDINATOR_MEMBERS_MAX);
    *out = (struct coordinator_output){ 0 };
    note_knowledge(c, member, m);
    if (request != c->round.number || c->outdated || !sound(c, m)) return;
    if (c->state == COORDINATOR_WRITE_LEARN && member == 0 && m->answer != ANSWER_ACCEPT) tell_own(c, out);
    if (!waits_for_answers(c)) return;
    /* The answer may be old, because this process was stopped before it could read it. */
    if (now_ms >= c->deadline_ms) return;
    if (!tally_add(&c->round.tally, member, m->replica)) return;
    if (c->state == COORDINATOR_FILL_PROMISE && m->answer == ANSWER_ACCEPT && m->has_action && m->action.learned) {
        fill_learned(c, &m->action, out);
        return;
    }
    count(c, m);
    if (round_is_decided(c)) decide(c, now_ms, out);
}

/* ---- time and the own replica ---- */

static void timed_out(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    if (is_writers_round(c) || c->state == COORDINATOR_WRITE_LEARN)
        finish(c, c->round.rejected ? ERR_REJECTED : ERR_TIMEOUT, out);
    else if (c->elected)
        attempt_failed(c, ERR_TIMEOUT, now_ms, out);
    else
        fill_again(c, now_ms);
}

static bool delayed(const struct coordinator *c)
{
    return c->state == COORDINATOR_DELAYED || c->state == COORDINATOR_FILL_DELAYED;
}

static void resume(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    if (c->state == COORDINATOR_DELAYED)
        attempt(c, now_ms, out);
    else if (replica_missing(c->local, c->position))
        fill_promise(c, now_ms, out);
    else
        fill_next(c, now_ms, out);
}

/* Starts the round again with an empty tally. A write keeps its proposal and its deadline. A promise needs a higher
 * proposal, and the attempt that was cut short does not count. */
static void restart_round(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    if (c->round.message.kind == MESSAGE_WRITE_REQUEST || c->state == COORDINATOR_RENEW) {
        struct message write = c->round.message;
        start_round(c, c->state, &write, now_ms, out);
        return;
    }
    if (c->state == COORDINATOR_PROMISE) {
        c->attempts++;
        attempt(c, now_ms, out);
        return;
    }
    c->fill = (c->highest > c->fill ? c->highest : c->fill) + 1;
    fill_promise(c, now_ms, out);
}

/* Both phases of a position must use quorums of one epoch, so phase 1 is repeated. */
static void restart_in_new_epoch(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    c->outdated = false;
    if (is_writers_round(c) || c->state == COORDINATOR_WRITE_LEARN) {
        finish(c, ERR_REJECTED, out);
    } else if (c->elected) {
        c->attempts++;
        attempt(c, now_ms, out);
    } else {
        c->fill = (c->highest > c->fill ? c->highest : c->fill) + 1;
        fill_next(c, now_ms, out);
    }
}

static void written(struct coordinator *c, struct coordinator_output *out)
{
    c->index = c->position + 1;
    finish(c, 0, out);
}

/* A replica of Mesos that has fetched the log has promised nothing, and writes do not change that. A quorum of those
 * would elect a successor with a lower ballot than ours. Our replica would reject its writes, and Java Aurora exits at
 * the first rejection. */
static void share_ballot(struct coordinator *c, struct coordinator_output *out)
{
    uint64_t members = c->forgetful & ~c->informed;
    if (!members) return;

    c->informed |= members;
    out->has_request = true;
    out->skipped = ~members;
    out->request = c->round.number - 1; /* that round is over, so no response counts */
    out->message = (struct message){ .kind = MESSAGE_PROMISE_REQUEST, .proposal = c->proposal };
}

void coordinator_advance(struct coordinator *c, uint64_t now_ms, struct coordinator_output *out)
{
    *out = (struct coordinator_output){ 0 };
    if (c->state == COORDINATOR_ELECTED) share_ballot(c, out);
    if (c->state == COORDINATOR_IDLE || c->state == COORDINATOR_ELECTED) return;
    if (c->outdated)
        restart_in_new_epoch(c, now_ms, out);
    else if (c->state == COORDINATOR_FILL_LEARN && !replica_missing(c->local, c->position))
        fill_next(c, now_ms, out);
    else if (c->state == COORDINATOR_WRITE_LEARN && !replica_missing(c->local, c->position))
        written(c, out);
    else if (c->state != COORDINATOR_DELAYED && now_ms >= c->deadline_ms)
        timed_out(c, now_ms, out);
    else if (delayed(c) && now_ms >= c->resume_ms)
        resume(c, now_ms, out);
    else if ((c->round.lost || tally_is_void(&c->round.tally)) && waits_for_answers(c) &&
             c->members >= c->config.quorum)
        restart_round(c, now_ms, out);
    else if (c->round.unsent && waits_for_answers(c) && c->members >= c->config.quorum)
        send_round(c, now_ms, out);
    else if (now_ms >= coordinator_resend_ms(c))
        resend_round(c, now_ms, out);
    else if (c->state == COORDINATOR_WRITE)
        share_ballot(c, out);
}

uint64_t coordinator_resend_ms(const struct coordinator *c)
{
    /* A write that is stored as learned must reach no peer; see alone(). */
    if (!c->config.resends || !waits_for_answers(c) || c->round.message.action.learned) return UINT64_MAX;
    /* The round continues when the members are a quorum again. */
    if (c->members < c->config.quorum) return UINT64_MAX;

    /* Copies would delay a slow disk or network further. */
    uint64_t wait_ms = 2 * c->round_ms;
    if (wait_ms < COORDINATOR_RESEND_MIN_MS) wait_ms = COORDINATOR_RESEND_MIN_MS;
    if (wait_ms > COORDINATOR_RESEND_MAX_MS) wait_ms = COORDINATOR_RESEND_MAX_MS;
    wait_ms += c->round.message.action.n / COORDINATOR_RESEND_BYTES_PER_MS;

    if (c->round.sent_ms + wait_ms >= c->deadline_ms) return UINT64_MAX;
    return c->round.sent_ms + wait_ms;
}

uint64_t coordinator_deadline(const struct coordinator *c)
{
    if (c->state == COORDINATOR_IDLE || c->state == COORDINATOR_ELECTED) return UINT64_MAX;
    if (c->state == COORDINATOR_DELAYED) return c->resume_ms;
    if (c->state == COORDINATOR_FILL_DELAYED && c->resume_ms < c->deadline_ms) return c->resume_ms;
    return c->deadline_ms;
}
