/* The states of a hold. core/placement/README.md has a diagram. */
#ifndef AURORA_CORE_PLACEMENT_FIT_HOLD_STATES_H
#define AURORA_CORE_PLACEMENT_FIT_HOLD_STATES_H

#include "core/placement/fit/fit.h"

enum hold_state {
    /* Of an instance that is between two tasks: holders.c. */
    HOLD_PREEMPTING, /* its task has preempted others there */
    HOLD_COMMITTED,  /* a task was stopped on purpose, and the room is promised to this one */
    HOLD_PLACE,      /* the instance ran there or belongs there */
    HOLD_LAPSED,     /* a place that other tasks have taken, or may have */
    HOLD_THROTTLED,  /* the place of an instance that keeps crashing, and belongs there or is its service's last */
    HOLD_LENT,       /* the place of any other instance that keeps crashing */

    /* Of a successor whose predecessor has not been stopped yet: room_wait.c. */
    HOLD_QUEUED,     /* no agent is likely to get the room */
    HOLD_COLLECTING, /* it keeps what becomes free */
    HOLD_CLEARING,   /* the tasks that have the rest are stopping */
    HOLD_READY,      /* complete; only this allows a stop */
    HOLD_EXPIRED,    /* it has kept room idle for too long */

    HOLD_RETAINED, /* for the rollback of an update: retained.c */
    HOLD_PLANNED,  /* for a task that a drain has yet to move: planned.c */
    HOLD_BOOKED,   /* a pending task waits for the agent's next offer: bookings.c */
    HOLD_STATES
};

enum hold_keeps {
    KEEPS_NOTHING,
    KEEPS_AWAITED,  /* what is free, but not what another instance frees for its own successor */
    KEEPS_PROMISED, /* what is free, and also what another instance frees for its own successor */
};

extern const struct hold_state_row {
    int rank; /* hold_comes_before() serves the lowest first */
    enum hold_keeps keeps;
    enum fit_force yields_to; /* what a more important task needs in order to take the room */
    unsigned next;            /* the states that may follow, as bits */
} hold_states[HOLD_STATES];

/* The only way to change a state. Asserts that the table allows it. */
void hold_enter(struct hold *h, enum hold_state state);
/* Which of two holds on an agent is served first. The order is total, so no two holds wait for each other. */
bool hold_comes_before(const struct hold *a, const struct hold *b);

#endif
