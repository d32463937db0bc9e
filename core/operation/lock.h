/* The lock of an environment keeps its releases apart from work on its data.
 *
 * Any number of releases may hold it, or any amount of work on data, but not both. Whoever came first goes first, with
 * two exceptions: a dump gives way, and a *repair* never waits behind what it repairs. These are repairs:
 *
 *   - A revert, a rollback, and a release that replaces a service which is down. It goes ahead of all that do not hold
 *     the lock yet, and waits only for work on a service of its own file.
 *   - The transfer or the restart of an instance that is down. It seizes the lock.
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
    LOCK_DEPLOYMENT, /* a batch job or an update. It concerns only dumps. */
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
    const char *remedy;            /* the arguments with which `aurora` ends the work; NULL: it ends by itself soon */
    int64_t since_ms;              /* its place in the queue, on the wall clock */

    /* Of a release. */
    const struct api_release *release;
    bool is_repair;
    bool stops_data; /* it is changing a service with data, or is about to */

    /* Of other work. */
    bool is_on_service;      /* the key is that of a service, and not of a cron job or a shared directory */
    bool is_outage;          /* a restart or a drain, which holds the lock until its instance is back */
    bool is_run;             /* of a batch job */
    bool insists;            /* a dump that gives way only to a repair */
    bool awaits_deployments; /* a dump that does not begin during one */

    /* Set by the lock. */
    enum lock_state state;
    bool must_give_way; /* a dump whose owner must abort it */
    int64_t waiting_ms; /* since when it has been kept waiting, on the monotonic clock; 0: it has not */
    struct environment_lock *lock;
    struct lock_claim *prev, *next;
};

static inline bool release_job_is_changing(const struct api_release_job *j)
{
    return j->state == API_RELEASE_JOB_STATE_IN_PROGRESS || j->state == API_RELEASE_JOB_STATE_ROLLING_BACK;
}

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

/* Whether the instance with this task is down, so that no release can use it, and its transfer or its restart may be
 * what a release needs. `t` is NULL for an instance without a task. */
bool lock_instance_is_down(struct sched *s, const struct task *t);
/* The work on data for which the update that a release has begun for this job must pause; NULL: none. */
const struct lock_claim *lock_obstacle_to_update(struct sched *s, const struct api_job_key *job);
/* Why the tasks of a batch job may not start yet, as a sentence without its period; unset: they may. */
struct str lock_delay_of_run(struct sched *s, const struct api_job_key *job);

/* These strings are in the step's scratch memory. */
/* "release 3 of shop/prod/store". */
struct str lock_describe(struct sched *s, const struct lock_claim *c);
/* The same for a claim that is in the way, with the command that ends it in parentheses. */
struct str lock_explain(struct sched *s, const struct lock_claim *c);
/* lock_explain() of the claim for which a newcomer of this side would wait; unset: it would not. */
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
/* Sets the claim's remedy to a copy of the command and its last argument. */
void job_claim_set_remedy(struct job_claim *c, const char *command, struct str argument);
/* Frees the job's claim, if it has one. */
void job_claim_end(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job);

/* For core/operation. */
struct locks {
    struct map environments, job_claims[LOCK_SIDES];
};
void locks_release(struct sched *s);

#endif
