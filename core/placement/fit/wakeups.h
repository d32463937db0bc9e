/* When a wait for room gets its next turn.
 *
 * An offer wakes the waits that have a hold on its host, and those that it is large enough for. Such a turn looks at a
 * few agents. After any change, each wait also searches all agents again, for one on which it could collect or preempt.
 * In a small cluster that happens at once; a budget spreads it out when there are many waits or agents. */
#ifndef AURORA_CORE_PLACEMENT_FIT_WAKEUPS_H
#define AURORA_CORE_PLACEMENT_FIT_WAKEUPS_H

#include "core/base/map.h"
#include "core/placement/fit/room_wait.h"

struct wakeups {
    /* The waits that are not ready: those that have searched this version of the cluster, and the others. */
    struct room_wait *current, *outdated;
    uint64_t version;
    uint64_t n_events;         /* new versions and new waits, except for declined offers that return */
    struct offer_traits fresh; /* of the offers that have yet to wake the waits that they suit */
    struct map declined;       /* by agent */
    int64_t debt, debt_ms;     /* looks of unsuccessful turns, which time pays off; when that was last computed */
    struct sched_timer pace, late;
    bool has_news; /* the cluster has changed since the last wakeups_flush() */
};

/* ---- waits ---- */

/* Adds the wait, and wakes it. */
void wakeups_add(struct sched *s, struct room_wait *w);
void wakeups_remove(struct sched *s, struct room_wait *w);
/* Makes the wait search all agents again, after a change that concerns no other wait. */
void wakeups_search_again(struct sched *s, struct room_wait *w);
/* Returns the search through all agents that this turn continues; NULL: it has none. */
struct fit_search *wakeups_begin_turn(struct sched *s, struct room_wait *w);
/* Ends the turn of a wait that is still not ready, and adds its looks to the debt. */
void wakeups_end_turn(struct sched *s, struct room_wait *w, bool has_seen_all, uint32_t looks);
/* Whether the agent's offer has been declined, and has not returned yet. */
bool wakeups_awaits_offer(const struct sched *s, struct str agent_id);
/* What the agent's declined offer had, by resource; NULL: no such offer is awaited. */
const milli *wakeups_declined_amounts(const struct sched *s, struct str agent_id, bool revocable);

/* ---- events ---- */

/* The host's mode or attributes have changed, or a hold there keeps less. */
void wakeups_on_host(struct sched *s, struct str host);
/* The offer has become usable. */
void wakeups_on_offer(struct sched *s, const struct held_offer *o);
void wakeups_on_declined(struct sched *s, const struct held_offer *o);
/* For a change that an offer may or may not follow. */
void wakeups_on_change(struct sched *s);
/* Wakes the waits that the events so far concern. The queue calls it before it chooses an entry. */
void wakeups_flush(struct sched *s);

#endif
