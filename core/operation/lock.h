/* The lock of an environment keeps its releases apart from work on its data.
 *
 * Any number of releases may hold it, or any amount of work on data, but not both. Whoever came first goes first, with
 * two exceptions: a dump gives way, and a revert or a rollback goes ahead of all that do not hold the lock yet.
 *
 *     ABSENT ──lock_queue()──► QUEUED ──lock_take(), lock_seize()──► HELD ──lock_drop()──► ABSENT
 *
 * Work on data holds the lock only while an instance is down, and keeps its place in the queue between two stops. So a
 * revert waits for one stop at most. Nobody is woken: those that wait ask again.
 *
 * The lock is not stored. Each owner stores when its work began, and makes its claim again under a new leader. */
#ifndef AURORA_CORE_OPERATION_LOCK_H
#define AURORA_CORE_OPERATION_LOCK_H

#include "core/base/map.h"
#include "core/sched/sched_impl.h"

enum lock_side {
    LOCK_RELEASE,
    LOCK_DEPLOYMENT, /* a batch job or an update. It never waits, and only dumps make way for it. */
    LOCK_DATA,       /* a restore, a move, a drain or a restart */
    LOCK_DUMP,
    LOCK_SIDES
};

enum lock_state { LOCK_ABSENT, LOCK_QUEUED, LOCK_HELD };

struct lock_claim {
    /* Set by the owner. The pointers must outlast the claim. */
    enum lock_side side;
    const struct api_job_key *key; /* of the application or the job */
    const char *noun;              /* "release 3" or "the move"; a message adds "of" and the key */
    int64_t since_ms;              /* its place in the queue, on the wall clock */
    bool goes_back;                /* a revert or a rollback */
    bool stops_data;               /* a release that is changing a service with data, or is about to */
    bool insists;                  /* a dump that gives way only to those */
    bool awaits_deployments;       /* a dump that does not begin during one */
    struct str own_restart;        /* the id of a restart that is a part of the release; may be unset */

    /* Set by the lock. */
    enum lock_state state;
    bool must_give_way; /* a dump whose owner must abort it */
    int64_t waiting_ms; /* since when it has been kept waiting, on the monotonic clock; 0: it has not */
    struct environment_lock *lock;
    struct lock_claim *prev, *next;
};

/* The claim that keeps this one from its next change; NULL: none. `c` may be absent, as for a dry run. */
const struct lock_claim *lock_obstacle(struct sched *s, const struct lock_claim *c);
/* Gives the claim its place in the queue, and gives up the lock if it holds that. Returns lock_obstacle(). */
const struct lock_claim *lock_queue(struct sched *s, struct lock_claim *c);
/* Takes the lock and returns NULL, or else returns the obstacle. The claim then has at least its place in the queue. */
const struct lock_claim *lock_take(struct sched *s, struct lock_claim *c);
/* Takes the lock whoever holds it, for work that cannot wait or has begun. The others then pause. */
void lock_seize(struct sched *s, struct lock_claim *c);
/* Does nothing if the claim is absent. */
void lock_drop(struct sched *s, struct lock_claim *c);

/* "release 3 of shop/prod/store", in the step's scratch memory. */
struct str lock_describe(struct sched *s, const struct lock_claim *c);
/* lock_describe() of the claim for which a newcomer of this side would wait; unset: it would not. */
struct str lock_forecast(struct sched *s, enum lock_side side, const struct api_job_key *key);
/* The first claim of this side in the key's environment; NULL: none. */
const struct lock_claim *lock_claims(struct sched *s, enum lock_side side, const struct api_job_key *key);

/* ---- claims that the lock owns, for work without an operation. A job has at most one of each side. ---- */

struct job_claim {
    struct lock_claim claim;
    int64_t wanted_ms; /* when job_claim_of() last returned it, on the monotonic clock */
};

struct job_claim_kind {
    enum lock_side side;
    int64_t review_ms;
    /* The state that the claim must have now. LOCK_ABSENT frees it. */
    enum lock_state (*review)(struct sched *s, const struct job_claim *c);
};

/* Finds the job's claim, or makes one that is absent and has come now. The caller sets its noun. */
struct job_claim *job_claim_of(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job);
/* Frees the job's claim, if it has one. */
void job_claim_end(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job);

/* For core/operation. */
struct locks {
    struct map environments, job_claims[LOCK_SIDES];
};
void locks_release(struct sched *s);

#endif
