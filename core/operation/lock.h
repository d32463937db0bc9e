/* The lock of an environment decides which work goes first. The command decides that, and health never does.
 *
 * Two claims *conflict* if both change one application, or if one changes or dumps a job with data that is in service.
 * Two that conflict never hold the lock together. Of those:
 *
 *   - background work gives way to everything;
 *   - a recovery ends any other kind of work, and begins when that has ended. But a revert that changes no job with
 *     data runs beside transfers;
 *   - all else waits in order.
 *
 *     ABSENT ──lock_queue()──► QUEUED ──lock_take()──► HELD ──lock_drop()──► ABSENT
 *
 * Work that waits for a person or for room drops its claim. Nobody is woken: those that wait ask again.
 *
 * The lock is not stored. Each owner stores when its work began, and makes its claim again under a new leader. */
#ifndef AURORA_CORE_OPERATION_LOCK_H
#define AURORA_CORE_OPERATION_LOCK_H

#include "core/base/map.h"
#include "core/sched/sched_impl.h"

enum lock_rank {
    LOCK_BACKGROUND, /* a scheduled dump that has not given way yet, or a rehearsal */
    LOCK_PLANNED,
    LOCK_RECOVERY, /* a revert or a restore */
};

/* What the work does. */
enum lock_scope {
    LOCK_JOBS,       /* it changes only jobs without data */
    LOCK_DATA,       /* it changes or stops a job with data */
    LOCK_DUMP,       /* it only reads data */
    LOCK_DEPLOYMENT, /* a batch job or an update, which may change tables. It concerns only dumps. */
};

enum lock_state { LOCK_ABSENT, LOCK_QUEUED, LOCK_HELD };

enum { LONG_WAIT_MS = 15 * 60 * 1000 }; /* after which a wait is a problem */

struct lock_claim {
    /* Set by the owner. The pointers must outlast the claim, and the scope stays while it is held. */
    enum lock_rank rank;
    enum lock_scope scope;
    const struct api_job_key *key; /* of the application or the job */
    uint64_t application;          /* lock_application() of the one that it releases or restarts; 0: none */
    const char *noun;              /* "release 3" or "the move"; a message adds "of" and the key */
    const char *remedy;            /* the arguments with which `aurora` ends the work; NULL: it ends by itself soon */
    bool is_transfer;
    int64_t since_ms; /* its place in the queue, on the wall clock */

    /* Set by the lock. */
    enum lock_state state;
    bool must_end;      /* a claim of a higher rank is waiting, so the owner must end the work */
    bool is_reported;   /* as a long wait */
    int64_t waiting_ms; /* since when it has been kept waiting, on the monotonic clock; 0: it has not */
    struct environment_lock *lock;
    struct lock_claim *prev, *next;
};

uint64_t lock_application(const struct api_job_key *application);
/* The claim that keeps this one from the lock; NULL: none. `c` may be absent, as for a dry run. */
const struct lock_claim *lock_obstacle(struct sched *s, const struct lock_claim *c);
/* The same, but only a claim that holds the lock. */
const struct lock_claim *lock_holder_against(struct sched *s, const struct lock_claim *c);
/* Gives the claim its place in the queue, unless it holds the lock. Returns lock_obstacle(). */
const struct lock_claim *lock_queue(struct sched *s, struct lock_claim *c);
/* The same, and tells the holders that must end for it. */
const struct lock_claim *lock_demand(struct sched *s, struct lock_claim *c);
/* The same, and without an obstacle it takes the lock. */
const struct lock_claim *lock_take(struct sched *s, struct lock_claim *c);
/* Does nothing if the claim is absent. */
void lock_drop(struct sched *s, struct lock_claim *c);
/* The first claim in the key's environment; NULL: none. */
const struct lock_claim *lock_claims(struct sched *s, const struct api_job_key *key);

/* Whether both claims are about applications, and not the same one. That of a job is about the job's application. */
bool lock_is_of_other_application(struct sched *s, const struct lock_claim *a, const struct lock_claim *b);
/* Adds a harm for each work of another application that this absent claim would end. */
struct call_plan;
void lock_plan_harms(struct sched *s, struct call_plan *plan, const struct lock_claim *c);

/* These strings are in the step's scratch memory. */
/* "release 3 of shop/prod/store". */
struct str lock_describe(struct sched *s, const struct lock_claim *c);
/* The same for a claim that is in the way, with the command that ends it in parentheses. */
struct str lock_explain(struct sched *s, const struct lock_claim *c);
/* lock_explain() of the claim for which this absent one would wait if it came now; unset: it would not. */
struct str lock_forecast(struct sched *s, struct lock_claim newcomer);

/* ---- claims that the lock owns, for work without an operation. A job has at most one of each use. ---- */

enum job_claim_use { CLAIM_OF_OUTAGE, CLAIM_OF_BACKUP, CLAIM_OF_DEPLOYMENT, JOB_CLAIM_USES };

struct job_claim {
    struct lock_claim claim;
    int64_t wanted_ms; /* when job_claim_of() last returned it, on the monotonic clock */
};

struct job_claim_kind {
    enum job_claim_use use;
    int64_t review_ms;
    /* Brings the claim up to date. Returns false to free it. */
    bool (*review)(struct sched *s, struct job_claim *c);
};

/* Finds the job's claim, or makes a planned one that is absent and has come now. The caller sets its scope and noun. */
struct job_claim *job_claim_of(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job);
/* Sets the claim's remedy to a copy of the command and its last argument. */
void job_claim_set_remedy(struct job_claim *c, const char *command, struct str argument);
/* Frees the job's claim, if it has one. */
void job_claim_end(struct sched *s, enum job_claim_use use, const struct api_job_key *job);
/* Why the tasks of a batch job may not start yet, as a sentence without its period; unset: they may. */
struct str lock_delay_of_run(struct sched *s, const struct api_job_key *job);

/* For core/operation. */
struct locks {
    struct map environments, job_claims[JOB_CLAIM_USES];
    /* Called when a wait has become long, and with `obstacle` NULL at its end. May be NULL. */
    void (*on_long_wait)(struct sched *s, const struct lock_claim *c, const struct lock_claim *obstacle);
};
void locks_release(struct sched *s);

#endif
