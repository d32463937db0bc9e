/* A successor that needs room while its predecessor is still there. It is an entry in the queue of pending tasks
 * (turns.h). In its turn it chooses an agent, preempts where its task could, and collects its hold. Between turns it
 * costs nothing: only a change in the cluster wakes it (wakeups.c). */
#ifndef AURORA_CORE_PLACEMENT_FIT_ROOM_WAIT_H
#define AURORA_CORE_PLACEMENT_FIT_ROOM_WAIT_H

#include "core/placement/fit/fit.h"
#include "core/placement/offers/offer_index.h"
#include "core/placement/queue/turns.h"

enum room_status {
    ROOM_UNTRIED, /* its turn has yet to come */
    ROOM_UNKNOWN, /* offers are on their way, or not all agents have been searched */
    ROOM_MISSING,
    ROOM_COMING, /* from tasks that are stopping, or that it will preempt */
    ROOM_READY,
};

struct room_wait;

struct room_request {
    struct config *config; /* of the successor */
    int32_t instance;
    bool is_drain;
    bool only_collects; /* the instance would not be stopped yet, so nothing is preempted for it */
    /* The turn.arrival of the successor's group if the successor is already a pending task, which does its own
     * preempting. Otherwise 0. */
    uint64_t pending_since;
    bool goes_by_share;   /* the wait comes after all other waits, and after the roles with a smaller share */
    struct str target;    /* the only acceptable host, without preemption; may be unset. Must last like `arg`. */
    fit_leaves_fn leaves; /* tasks of the job that would be removed for it; may be NULL */
    void *arg;            /* must last as long as the wait */
    /* Called after each turn. It must neither change tasks nor end the wait. After a new status, and before each
     * preemption, `has_new_status` tells the owner to ask again. */
    void (*on_turn)(struct sched *s, struct room_wait *w, bool has_new_status);
};

/* The caller owns the memory, and reads the first four fields. A zeroed wait has not begun. */
struct room_wait {
    struct hold *hold; /* NULL: the wait has not begun. The hold has the reference to the config. */
    struct room_request request;
    enum room_status status;
    struct buf misfit; /* with ROOM_MISSING: fit_describe_misfit() of the agent that comes nearest */

    struct turn turn;
    int64_t began_ms;    /* on the monotonic clock */
    uint32_t n_expiries; /* how often its hold has expired; each expiry doubles the time until the next */
    bool needs_removals; /* it is ready only thanks to request.leaves */
    bool has_preempted;
    bool has_home;                                                                /* fit_home() */
    enum { PREEMPTION_NOT_DUE, PREEMPTION_DUE, PREEMPTION_CONFIRMED } preemption; /* room_wait_ask() confirms */
    struct offer_need need;
    struct fit_search search;
    uint64_t searching, searched; /* wakeups.version when the present search began, and the last complete one */
    int32_t n_changes;            /* how often the hold has changed its state in the present period */
    int64_t changes_until_ms;     /* the end of that period, on the monotonic clock */
    struct sched_timer timer;     /* for what time alone changes, such as the right to preempt */
    struct room_wait *prev, *next;
};

/* Begins the wait, or continues it with this request. ROOM_READY is checked anew, and is valid during the step. */
enum room_status room_wait_ask(struct sched *s, struct room_wait *w, const struct room_request *request);
/* Ends a wait that is ready, and hands its hold to the instance. The caller stops the predecessor in the same step. */
void room_wait_commit(struct sched *s, struct room_wait *w);
/* Gives up the wait, if it has begun. */
void room_wait_end(struct sched *s, struct room_wait *w);

/* What a wait would find, without holding anything. ROOM_UNTRIED: call again in a later step. */
enum room_status room_preview(struct sched *s, const struct room_request *request, struct fit_search *search,
                              struct fit_answer *ret);
/* For a stop that does not wait: holds room for the successor if a short search finds any. */
void room_take_if_any(struct sched *s, const struct room_request *request);

/* ---- for core/placement ---- */

void room_wait_take_turn(struct sched *s, struct room_wait *w);
/* Whether the wait must pause because its hold changes too often; if so, sets a timer. Each change of a hold wakes the
 * waits of its host, so waits that contradict each other could otherwise starve all pending tasks. */
bool room_wait_pauses(struct sched *s, struct room_wait *w);
/* A task has terminated on the host of the wait's hold: restarts the hold's expiry, unless the wait is ready. */
void room_wait_on_freed(struct sched *s, struct room_wait *w);

#endif
