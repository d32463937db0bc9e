/* A hold keeps resources and fixed ports of one agent for the next task of one instance. Other tasks get only what the
 * holds leave, so free resources add up until the instance fits. An instance that can move may still start elsewhere.
 *
 * A hold ends when its instance has an agent again, or is no longer wanted. It keeps nothing while a secret is missing,
 * or while the agent could not run the task even if it were empty.
 *
 * Holds are not stored. They follow from the tasks and their stored stops, so an instance that is restarted, updated or
 * lost holds its place without any call, also under a new leader. Beside that hold, an instance may have one for each
 * wait (room_wait.h) and one for a rollback (retained.h). */
#ifndef AURORA_CORE_PLACEMENT_FIT_HOLDS_H
#define AURORA_CORE_PLACEMENT_FIT_HOLDS_H

#include "core/base/map.h"
#include "core/placement/fit/fit.h"

/* The states of a hold. core/placement/README.md has a diagram. */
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

enum hold_prospect { PROSPECT_UNKNOWN, PROSPECT_CAN_START, PROSPECT_NONE };

struct hold {
    struct map_link by_instance; /* first member */
    enum hold_state state;
    uint64_t seq;          /* orders holds by when they got their state; for a wait, by its arrival */
    struct config *config; /* of the task that will start; a counted reference */
    int32_t instance;
    struct pending_task *task;      /* NULL: the instance has none yet */
    const struct task *predecessor; /* a counted reference; NULL: none */
    struct room_wait *wait;         /* the wait that owns the hold; NULL: none */
    struct request request;
    struct request occupied; /* what the predecessor uses while it stops; the hold keeps only the rest */

    struct held_host *host;
    struct str agent_id;
    struct held_offer *offer;    /* a booking has this instead of `host` and `agent_id` */
    uint64_t host_version;       /* of the store, when the booking was counted for its job */
    enum hold_prospect prospect; /* caches hold_could_start() until the next offer */
    bool follows_host;           /* the hold also applies to the agent that the host has after a reboot */
    bool is_claim;               /* the instance belongs there: it is pinned, or had a fixed port there */
    bool has_seen_ports;         /* an offer of the agent has shown the ports that the task needs */
    bool was_found;              /* a search found the room, and the instance was stopped only because of that */
    bool lacks_secret;           /* a secret was missing at the last read for its config, perhaps for an earlier task */
    bool was_cleared;            /* a preemption freed the room, and would be in vain if the task went elsewhere */
    bool needs_removal;          /* a task of the same job must give way first: hold_make_room() */
    bool is_target;              /* the instance was stopped in order to move it there */
    bool is_taken;               /* during holds_sum(): another hold already stands for this planned place */
    bool has_affinity;           /* the task prefers this agent */

    int64_t deadline_ms, doubt_until_ms; /* on the monotonic clock; the first ends a preemption, affinity or wait */
    int64_t unwanted_ms;                 /* since when the instance has had no next task; 0: it has one */
    struct sched_timer timer;
    struct hold *prev, *next; /* of the host, or the bookings of the offer */
    struct hold *prev_of_group, *next_of_group;
};

static inline bool hold_is_promise(const struct hold *h)
{
    return hold_states[h->state].keeps == KEEPS_PROMISED;
}

/* The hold of an instance that is between two tasks; NULL: it has none. */
struct hold *hold_of(struct sched *s, const struct api_job_key *job, int32_t instance);
struct fit_agent hold_agent(const struct sched *s, const struct hold *h);
/* Whether its agent has just returned, and so may still be killing lost tasks, whose room no offer has. */
bool hold_host_has_returned(const struct sched *s, const struct hold *h);
/* store_intern_config(), but much cheaper if the hold, which may be NULL, is for that config. */
struct config *hold_intern_config(struct sched *s, const struct hold *h, const struct api_task_config *api);

/* Holds the room that an answer with FIT_YES has found, instead of what the instance has held so far. In the same step
 * the caller then stops the instance's task or one that is in its way, or creates its task. Later questions see the
 * hold at once. In cron and per-agent jobs it also lasts while the instance is between two tasks. */
void hold_take(struct sched *s, const struct config *config, int32_t instance, const struct fit_answer *found);

/* For a new leader: holds the room of an instance whose next task does not follow from its stopped one, as in a cron
 * job. Does nothing if the instance has a hold. */
void hold_inherit(struct sched *s, const struct task *stopped, const struct config *successor);
/* What to store with the stop of the task: the cause, and the agent of the room that its instance has been promised, if
 * that is not just the task's place. Call it after hold_take() or room_wait_commit(), and stop the task next. */
struct api_planned_stop hold_plan_stop(struct sched *s, const struct task *t, enum api_stop_cause cause);

/* For a pending task that fits only in the place of tasks of its job for which `leaves` holds. Holds that place, and
 * returns one of these tasks for the caller to remove. NULL: that is not needed, would not help, or is unknown. */
const struct task *hold_make_room(struct sched *s, const struct task *pending, fit_leaves_fn leaves, void *arg);

/* For a task that may have terminated unnoticed: holds its place for `for_ms`, or until its state is known. */
void hold_in_doubt(struct sched *s, const struct task *t, int64_t for_ms);

/* Only per-agent tasks start on the host from the first call to the second. core/per_agent uses the time to create
 * the instances that the host lacks. */
void holds_await(struct sched *s, struct str host);
void holds_settle(struct sched *s, struct str host);

/* ---- for core/placement: holds.c ---- */

/* What the holds of others keep from a task. */
struct held {
    milli promised[RES_KINDS], awaited[RES_KINDS]; /* enum hold_keeps */
    milli occupied[RES_KINDS];                     /* promised too, but stopping tasks still use it */
    const struct fixed_port *port;                 /* one of the task's; NULL: none */
    bool yields_to_force;
    bool has_seen_ports;        /* of the task's own hold */
    const struct hold *sibling; /* for a wait: that of another wait of its job; NULL: none */
};
void holds_sum(struct sched *s, const struct fit_question *q, struct fit_answer *a, struct held *sum);
/* How much of the hold is in use by the tasks of its instance's transfer, which end before the instance starts. */
milli hold_lent_to_transfer(const struct sched *s, const struct hold *h, int kind);
/* How much of the offered CPUs or memory the task of a transfer may take. `v` names its instance. */
milli holds_leave_to_transfer(const struct sched *s, struct fit_agent agent, const struct api_persistent_volume *v,
                              int kind, milli offered);
/* The first hold on the host; NULL: none. */
struct hold *holds_on(const struct sched *s, struct str name);
/* The best hold on the agent that the asking task may use, apart from those of booked tasks; NULL: none. */
const struct hold *holds_own(const struct hold *first, const struct fit_question *q, const struct fit_agent *agent);
/* Notes that the agent has rejected a group or a wait, which then tries it again when a hold there ends or shrinks. */
void holds_note_rejection(struct sched *s, const struct fit_answer *a);
/* Whether the hold is on the host where the predecessor ran. */
bool hold_is_on_old_host(const struct hold *h);
/* Whether the predecessor ran on the agent, and was at least as large. */
bool hold_is_covered(const struct sched *s, const struct hold *h, struct str agent_id);
/* Whether the hold's task could start on the agent, so that keeping room there is of use. */
bool hold_could_start(struct sched *s, const struct hold *h, struct fit_agent agent, uint32_t *looks);
/* Wakes the groups that hold room on the host. */
enum host_news { HOST_CHANGED, HOST_FREED, HOST_OFFERED };
void holds_wake(struct sched *s, struct str name, enum host_news news);
/* Whether a task on the host may have terminated unnoticed, so that it is not known how much is free. */
bool holds_have_doubts(const struct sched *s, struct str name);
/* When a task terminated on a host with holds, if no offer has come since; otherwise 0. */
int64_t holds_unoffered_since(const struct sched *s, struct str name);

/* Creates a hold without a host; call hold_move() next. hold_of() finds only holds that begin as HOLD_PLACE. */
struct hold *hold_new(struct sched *s, const struct config *config, int32_t instance, enum hold_state state);
void hold_set_config(struct hold *h, const struct config *config);
/* Subtracts the resources that the hold and `used` have in common from both. */
void hold_deduct(const struct sched *s, struct hold *h, struct request *used);
void hold_move(struct sched *s, struct hold *h, struct str host, struct str agent_id);
/* Attaches the hold to the task, which may be NULL, and puts it last among the holds of the task's group. */
void hold_set_task(struct hold *h, struct pending_task *task);
/* Lets other groups try the hold's agent again, because the hold may keep less than before. */
void hold_changed(struct sched *s, struct hold *h);
void hold_free(struct sched *s, struct hold *h);
void holds_release(struct sched *s);

/* ---- holders.c ---- */

/* Gives the instance the hold that its task and its volume call for. */
void hold_review(struct sched *s, const struct api_job_key *job, int32_t instance);
void hold_for_preemptor(struct sched *s, const struct task *pending, struct fit_agent agent);
/* Checks the hold of a task that has found no agent. A promise that cannot be kept becomes a HOLD_PLACE, or ends. */
void hold_check(struct sched *s, struct hold *h);
/* Notes whether the task's group could read its secrets. A hold keeps nothing while a secret is missing, and yields to
 * the other places on its agent afterwards. */
void hold_follow_secrets(struct sched *s, struct hold *h);
/* Ends the hold of a task that has been assigned to the agent. */
void hold_on_placed(struct sched *s, struct hold *h, struct fit_agent agent);
/* Whether the pending task replaces one that a drain has stopped, or is an extra that a drain may be waiting for. */
bool pending_serves_drain(const struct sched *s, const struct pending_task *p);
void holds_on_task_changed(struct sched *s, const struct task_changed *c);
/* If a new offer has more than the outlook expects, puts in doubt the tasks that may have terminated unnoticed. */
void holds_look_for_departures(struct sched *s, const struct offer *offer);
/* For an offer that is now held: reviews the holds of its volumes' instances, and wakes the holders on its host. */
void holds_on_offer(struct sched *s, struct held_offer *o);
void holds_on_new_tiers(struct sched *s);

#endif
