#include "core/placement/fit/holds.h"

#include <assert.h>

#define TO(state) (1u << HOLD_##state)
#define TO_PROMISE (TO(PREEMPTING) | TO(COMMITTED))
#define TO_PLACE (TO(PLACE) | TO(LAPSED))
#define TO_PENALTY (TO(THROTTLED) | TO(LENT))
#define TO_WAITING (TO(QUEUED) | TO(COLLECTING) | TO(CLEARING))

/* clang-format off */
const struct hold_state_row hold_states[HOLD_STATES] = {
    [HOLD_BOOKED]     = { 0, KEEPS_PROMISED, TAKES_ALL,     0 },
    [HOLD_PREEMPTING] = { 1, KEEPS_PROMISED, TAKES_ALL,     TO_PROMISE | TO_PLACE },
    [HOLD_COMMITTED]  = { 2, KEEPS_PROMISED, TAKES_HOLDS,   TO_PROMISE | TO_PLACE },
    [HOLD_READY]      = { 3, KEEPS_AWAITED,  TAKES_CLAIMS,  TO(COMMITTED) | TO_WAITING | TO(EXPIRED) },
    [HOLD_CLEARING]   = { 4, KEEPS_AWAITED,  TAKES_CLAIMS,  TO(READY) | TO_WAITING | TO(EXPIRED) },
    [HOLD_RETAINED]   = { 5, KEEPS_AWAITED,  TAKES_CLAIMS,  0 },
    [HOLD_PLACE]      = { 6, KEEPS_AWAITED,  TAKES_VACATED, TO_PROMISE | TO_PLACE | TO_PENALTY },
    [HOLD_LAPSED]     = { 6, KEEPS_AWAITED,  TAKES_VACATED, TO_PROMISE | TO_PLACE | TO_PENALTY },
    [HOLD_THROTTLED]  = { 6, KEEPS_AWAITED,  TAKES_CLAIMS,  TO_PROMISE | TO_PLACE | TO_PENALTY },
    [HOLD_COLLECTING] = { 7, KEEPS_AWAITED,  TAKES_VACATED, TO(READY) | TO_WAITING | TO(EXPIRED) },
    [HOLD_LENT]       = { 8, KEEPS_NOTHING,  TAKES_VACATED, TO_PROMISE | TO_PLACE | TO_PENALTY },
    [HOLD_QUEUED]     = { 8, KEEPS_NOTHING,  TAKES_VACATED, TO(READY) | TO_WAITING },
    [HOLD_EXPIRED]    = { 8, KEEPS_NOTHING,  TAKES_VACATED, TO(READY) | TO_WAITING },
    [HOLD_PLANNED]    = { 9, KEEPS_AWAITED,  TAKES_ALL,     0 },
};
/* clang-format on */

void hold_enter(struct hold *h, enum hold_state state)
{
    assert(state == h->state || (hold_states[h->state].next >> state & 1));
    h->state = state;
}

/* Whether the instance ran on the agent, and wants no more than it had there. */
static bool is_returning(const struct hold *h)
{
    return hold_is_on_old_host(h) && !config_is_larger(h->config, h->predecessor->config);
}

/* Whether a transfer has stopped the instance. Its room on the new agent was its own before that. */
static bool follows_its_volume(const struct hold *h)
{
    return h->is_claim && h->predecessor && task_was_stopped_for(h->predecessor, API_STOP_CAUSE_TRANSFER);
}

static bool goes_first(const struct hold *h)
{
    if (h->state == HOLD_PREEMPTING) return true;
    if (h->state == HOLD_COMMITTED) return is_returning(h) || follows_its_volume(h);

    /* A place goes first only if its task is not in doubt, since such a task may still be running. */
    return h->state == HOLD_PLACE && !h->doubt_until_ms && is_returning(h);
}

bool hold_comes_before(const struct hold *a, const struct hold *b)
{
    if (goes_first(a) != goes_first(b)) return goes_first(a);

    int rank = hold_states[a->state].rank;
    if (rank != hold_states[b->state].rank) return rank < hold_states[b->state].rank;
    if (is_returning(a) != is_returning(b)) return is_returning(a);
    return a->seq < b->seq;
}
