#include "log/paxos/catchup.h"

#include <assert.h>

/* After this time a position is tried again. */
#define FILL_TIMEOUT_MS 10000

void catchup_init(struct catchup *c, unsigned quorum, uint64_t write_ms, uint64_t seed, const struct replica *local)
{
    struct rng rng = { seed };
    *c = (struct catchup){ .local = local, .write_ms = write_ms, .gap = UINT64_MAX };
    survey_init(&c->survey, quorum, rng_next(&rng) >> 16);
    filler_init(&c->filler, quorum, rng_next(&rng), FILL_TIMEOUT_MS, local);
}

void catchup_release(struct catchup *c)
{
    filler_release(&c->filler);
}

void catchup_members(struct catchup *c, unsigned n)
{
    survey_members(&c->survey, n);
    filler_members(&c->filler, n);
}

void catchup_reconfigure(struct catchup *c, unsigned quorum)
{
    c->survey.quorum = quorum;
    filler_reconfigure(&c->filler, quorum);
}

static void look(struct catchup *c, uint64_t now_ms, struct coordinator_output *out)
{
    c->state = CATCHUP_SURVEY;
    c->due_ms = now_ms + CATCHUP_TIMEOUT_MS;
    survey_ask(&c->survey, MESSAGE_RECOVER_REQUEST, out);
}

static void rest(struct catchup *c, uint64_t now_ms)
{
    c->state = CATCHUP_WAITS;
    c->due_ms = now_ms + CATCHUP_INTERVAL_MS;
}

void catchup_start(struct catchup *c, uint64_t now_ms, struct coordinator_output *out)
{
    assert(c->state == CATCHUP_STOPPED);
    assert(c->local->status == REPLICA_VOTING);
    *out = (struct coordinator_output){ 0 };
    c->gap = UINT64_MAX;
    look(c, now_ms, out);
}

static bool is_filling(const struct catchup *c)
{
    return c->state == CATCHUP_FILL || c->state == CATCHUP_FETCH;
}

void catchup_stop(struct catchup *c)
{
    if (is_filling(c)) filler_stop(&c->filler);
    c->state = CATCHUP_STOPPED;
}

static void filled(struct catchup *c, uint64_t now_ms, struct coordinator_output *out)
{
    if (out->done && c->state == CATCHUP_FETCH)
        c->state = CATCHUP_STOPPED;
    else if (out->done)
        rest(c, now_ms);
}

bool catchup_may_fetch(const struct catchup *c)
{
    return !is_filling(c);
}

void catchup_fetch(struct catchup *c, uint64_t from, uint64_t to, uint64_t now_ms, struct coordinator_output *out)
{
    assert(catchup_may_fetch(c));
    assert(from <= to);
    c->state = CATCHUP_FETCH;
    filler_begin(&c->filler, from, to, now_ms, out);
    filled(c, now_ms, out);
}

static void hear_of(struct catchup *c, uint64_t end, uint64_t now_ms)
{
    if (end <= c->end) return;
    c->end = end;
    c->end_ms = now_ms;
}

void catchup_hear_writer(struct catchup *c, uint64_t decided, uint64_t now_ms)
{
    if (decided) hear_of(c, decided - 1, now_ms);
    c->decided = decided;
    c->end_ms = now_ms;
}

/* The last position that may be fetched. */
static uint64_t last_decided(const struct catchup *c, uint64_t now_ms)
{
    bool being_written = c->survey.end == c->end && c->end >= c->decided && now_ms < c->end_ms + c->write_ms;
    return being_written ? c->survey.end - 1 : c->survey.end;
}

static void surveyed(struct catchup *c, uint64_t now_ms, struct coordinator_output *out)
{
    const struct survey *s = &c->survey;
    hear_of(c, s->end, now_ms);
    if (s->replicas[REPLICA_VOTING] >= s->quorum) {
        /* Positions below `begin` have been truncated by all of them and cannot be fetched any more. */
        uint64_t last = s->end ? last_decided(c, now_ms) : 0;
        if (s->end == 0 || s->begin > last) {
            out->done = true;
            rest(c, now_ms);
            return;
        }
        c->state = CATCHUP_FILL;
        filler_begin(&c->filler, s->begin, last, now_ms, out);
        filled(c, now_ms, out);
    } else if (survey_is_over(s)) {
        rest(c, now_ms);
    }
}

void catchup_answer(struct catchup *c, uint64_t request, unsigned member, const struct message *m, uint64_t now_ms,
                    struct coordinator_output *out)
{
    *out = (struct coordinator_output){ 0 };
    if (is_filling(c)) {
        filler_answer(&c->filler, request, member, m, now_ms, out);
        filled(c, now_ms, out);
    } else if (c->state == CATCHUP_SURVEY && survey_answer(&c->survey, request, member, m)) {
        surveyed(c, now_ms, out);
    }
}

/* A new gap moves the next survey forward, but only once: a gap that cannot be filled must not cause endless
 * surveys. */
static void notice_gap(struct catchup *c, uint64_t now_ms)
{
    hear_of(c, c->local->end, now_ms);
    if (c->local->end == 0) return;
    uint64_t gap = replica_next_missing(c->local, 0, c->local->end - 1);
    if (gap == c->gap) return;
    c->gap = gap;
    if (gap != UINT64_MAX && c->due_ms > now_ms + CATCHUP_GRACE_MS) c->due_ms = now_ms + CATCHUP_GRACE_MS;
}

void catchup_advance(struct catchup *c, uint64_t now_ms, struct coordinator_output *out)
{
    *out = (struct coordinator_output){ 0 };
    switch (c->state) {
    case CATCHUP_STOPPED:
        break;
    case CATCHUP_WAITS:
        notice_gap(c, now_ms);
        if (now_ms >= c->due_ms) look(c, now_ms, out);
        break;
    case CATCHUP_SURVEY:
        if (now_ms >= c->due_ms)
            look(c, now_ms, out);
        else
            survey_advance(&c->survey, out);
        break;
    case CATCHUP_FILL:
    case CATCHUP_FETCH:
        filler_advance(&c->filler, now_ms, out);
        filled(c, now_ms, out);
        break;
    }
}

uint64_t catchup_deadline(const struct catchup *c)
{
    if (c->state == CATCHUP_STOPPED) return UINT64_MAX;
    return is_filling(c) ? filler_deadline(&c->filler) : c->due_ms;
}
