#include "core/placement/fit/hold_order.h"

#include "core/placement/preemption/victims.h"
#include "core/thrift/task_data.h"

enum { HEAD_START_MS = 30 * 1000 }; /* of a claim: recency_ms() */

/* Whether the instance wants more than the place that it had. */
static bool has_grown(const struct hold *h)
{
    return h->predecessor && config_is_larger(h->config, h->predecessor->config);
}

/* Of two places on an agent, the one that was in use later comes first: the other one may have been taken long ago. A
 * claim has a head start, so that it comes first among those that were lost together. */
static int64_t recency_ms(const struct hold *h)
{
    if (!h->predecessor) return 0;

    /* A task that is not known to have terminated has used its place until now. */
    int64_t ms = INT64_MAX / 2;
    if (status_in(h->predecessor->status, TASKS_TERMINAL)) ms = task_last_event_ms(h->predecessor);
    return h->is_claim ? ms + HEAD_START_MS : ms;
}

bool hold_comes_before(const struct hold *a, const struct hold *b)
{
    int rank = hold_states[a->state].rank;
    if (rank != hold_states[b->state].rank) return rank < hold_states[b->state].rank;

    /* A promise respects those before it. If two inherited ones conflict, the earlier one had been withdrawn. */
    if (a->inherited_ms != b->inherited_ms) return a->inherited_ms > b->inherited_ms;
    if (rank != hold_states[HOLD_PLACE].rank) return a->seq < b->seq;
    if (a->request.preemptible != b->request.preemptible) return b->request.preemptible;

    /* Instances that have run there keep their places. */
    if (!a->predecessor != !b->predecessor) return !b->predecessor;
    if ((a->state == HOLD_LAPSED) != (b->state == HOLD_LAPSED)) return b->state == HOLD_LAPSED;
    if (has_grown(a) != has_grown(b)) return has_grown(b);
    if (hold_is_on_old_host(a) != hold_is_on_old_host(b)) return hold_is_on_old_host(a);
    if (recency_ms(a) != recency_ms(b)) return recency_ms(a) > recency_ms(b);
    return a->seq < b->seq;
}

/* When the task was told to stop, on the wall clock; 0: it was not. */
static int64_t stopped_ms(const struct task *t)
{
    for (uint32_t i = 0; i < t->n_events; i++)
        if (status_in(t->events[i].status, TASKS_STOPPING)) return t->events[i].timestamp_ms;
    return 0;
}

/* Whether the room of the promise was found beside the place, which was already without its task then. */
static bool was_promised_despite(const struct hold *promise, const struct hold *place)
{
    if (promise->state != HOLD_COMMITTED || !status_in(place->predecessor->status, TASKS_TERMINAL)) return false;
    if (!promise->was_found && !task_was_stopped_for(promise->predecessor, API_STOP_CAUSE_TRANSFER)) return false;

    /* Its room is still that of a task which will give way. */
    if (promise->needs_removal && !promise->task && !hold_is_on_old_host(promise)) return false;

    /* The receiver of a move has kept that room until the switch. */
    if (!promise->inherited_ms && !hold_is_on_old_host(promise) && promise->is_claim &&
        task_data_mb(promise->config->api))
        return true;

    int64_t lost_ms = task_last_event_ms(place->predecessor);
    if (promise->was_stored && lost_ms < stopped_ms(promise->predecessor)) return true;

    /* Otherwise a new leader assumes only beside an old place that the stop has waited for room. */
    if (!place->is_claim && lost_ms + HEAD_START_MS < task_last_event_ms(promise->predecessor)) return true;
    return !promise->inherited_ms && place->state == HOLD_PLACE && lost_ms < stopped_ms(promise->predecessor);
}

bool hold_returns_before(const struct hold *place, const struct hold *other)
{
    /* An instance that has never run has no place to return to. */
    if (!place->predecessor) return false;

    bool is_newcomer = other->wait || other->state == HOLD_RETAINED;
    if (other->state == HOLD_COMMITTED)
        is_newcomer = other->predecessor && (!hold_is_on_old_host(other) || has_grown(other));

    /* Beside an instance that was stopped on purpose, so is a launch that was lost. */
    if (other->state == HOLD_COMMITTED && place->was_found && place->state == HOLD_COMMITTED && other->predecessor)
        is_newcomer |= !stopped_ms(other->predecessor);

    /* So is a promise whose task had gone before that stop. It may have lost its own room since. */
    if (other->state == HOLD_COMMITTED && place->state == HOLD_COMMITTED && other->predecessor)
        is_newcomer |= status_in(other->predecessor->status, TASKS_TERMINAL) &&
                       task_last_event_ms(other->predecessor) < stopped_ms(place->predecessor);

    bool is_place = place->state == HOLD_PLACE || (place->state == HOLD_COMMITTED && other->state == HOLD_COMMITTED);
    if (!is_newcomer || !is_place || !hold_is_on_old_host(place) || has_grown(place)) return false;

    /* A place that was lost before the stop has no right to the room that the stop frees. */
    if (was_promised_despite(other, place)) return false;

    /* Its task may well be running, and the offer be that of the wait's victims. After a failover it may well not. */
    if (place->doubt_until_ms && !other->inherited_ms) return false;

    return !is_more_important(other->config->api, &other->request, place->config->api, &place->request);
}

bool hold_is_used_before(const struct hold *a, const struct hold *b)
{
    /* A pending task keeps the rights of its place while its wait holds the same room. */
    bool are_of_pending_tasks = (a->task || b->task) && (a->task || a->wait) && (b->task || b->wait);
    if (!are_of_pending_tasks) return hold_comes_before(a, b);
    return hold_returns_before(a, b) || (hold_comes_before(a, b) && !hold_returns_before(b, a));
}
