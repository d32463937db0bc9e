/* How releases share the lock (core/operation/lock.h). A release has its place in the queue from when it was requested,
 * takes the lock before its first change, and lets it go while it only waits for room or for a person. */
#include "core/release/release_impl.h"

#include "core/gate/gate.h"
#include "core/record/record.h"
#include "core/status/problems.h"
#include "core/tasks/availability.h"

enum { LONG_WAIT_MINUTES = 15 };

void execution_claim_lock(struct sched *s, struct execution *x)
{
    const struct api_release *r = x->release;
    struct str application = job_key_text(r->application, &s->step.scratch);
    x->op.claim = (struct lock_claim){ .side = LOCK_RELEASE,
                                       .key = x->op.record.application,
                                       .noun = arena_strf(&x->op.arena, "release %d", r->number).p,
                                       .remedy = arena_strf(&x->op.arena, "app abort %s", application.p).p,
                                       .since_ms = r->created_ms,
                                       .release = r };
    execution_review_lock(s, x);

    /* A new leader must assume that a release which has begun holds the lock. */
    if (execution_has_begun(x))
        lock_seize(s, &x->op.claim);
    else
        (void)lock_queue(s, &x->op.claim);
}

bool execution_has_lock(struct sched *s, struct execution *x)
{
    struct lock_claim *claim = &x->op.claim;
    claim->is_repair = release_is_repair(x->release);

    /* A new leader learns of the restarts in progress from the records of their jobs. */
    bool is_known = claim->state == LOCK_HELD || records_are_checked(s);
    const struct lock_claim *obstacle = is_known ? lock_take(s, claim) : NULL;
    if (is_known && !obstacle) return true;

    x->waits.all++;
    if (!obstacle) return operation_wait(&x->op, "The scheduler has just taken over.");
    return operation_wait(&x->op,
                          arena_strf(&s->step.scratch, "It waits for the end of %s.", lock_explain(s, obstacle).p).p);
}

bool execution_may_stop(struct sched *s, struct execution *x, const struct api_release_job *j)
{
    const struct job *own = store_job(s->store, j->key);
    if (!own || !job_is_data_service(s, j->key) || !job_running_healthy(own)) return true;

    for (const struct api_release_job *other = x->release->jobs; other < x->release->jobs + x->release->n_jobs;
         other++) {
        const struct job *job = other == j ? NULL : store_job(s->store, other->key);
        if (!job || job_is_repaired(other) || !gate_is_in_outage(s, job)) continue;
        x->waits.to_stop_data = true;
        return execution_wait(s, x, other->key,
                              STR("An instance is returning from a restart or a drain. 'aurora job restart --abort' "
                                  "or 'aurora agent activate' ends the wait."));
    }
    return true;
}

void release_note_lock(struct command *c, const struct api_release *draft, const struct api_release_request *request)
{
    struct api_release *r = thrift_clone(&api_release_desc, draft, c->a);
    (void)release_note_services(c->s, r, request);
    struct lock_claim claim = { .side = LOCK_RELEASE,
                                .key = r->application,
                                .since_ms = INT64_MAX,
                                .release = r,
                                .is_repair = release_is_repair(r) };
    const struct lock_claim *obstacle = lock_obstacle(c->s, &claim);
    if (!obstacle) return;
    const char *noun = r->reverts_to ? "revert" : "release";
    command_note(c, arena_strf(c->a, "The %s waits for the end of %s.", noun, lock_explain(c->s, obstacle).p).p);
}

/* ---------------- long waits ---------------- */

static bool has_waited_long(const struct sched *s, const struct lock_claim *c)
{
    return c->waiting_ms && s->mono_ms - c->waiting_ms >= LONG_WAIT_MINUTES * INT64_C(60000);
}

/* The work on data that has been waiting for the release for long, or the release for it; NULL: none. */
static const struct lock_claim *find_long_wait(struct sched *s, const struct lock_claim *release)
{
    if (release->state == LOCK_ABSENT) return NULL;
    if (has_waited_long(s, release)) return lock_obstacle(s, release);

    for (enum lock_side side = LOCK_DATA; side <= LOCK_DUMP; side++)
        for (const struct lock_claim *c = lock_claims(s, side, release->key); c; c = c->next)
            if (has_waited_long(s, c) && lock_obstacle(s, c) == release) return c;
    return NULL;
}

static void report_long_wait(struct sched *s, struct execution *x)
{
    const struct lock_claim *own = &x->op.claim, *other = operation_is_active(&x->op) ? find_long_wait(s, own) : NULL;
    struct str job = other ? job_key_text(other->key, &s->step.scratch) : (struct str){ 0 };
    if (x->delayed_job.p && !str_eq(job, x->delayed_job)) problem_end(s, PROBLEM_LOCK_WAIT, x->delayed_job);
    if (!str_eq(job, x->delayed_job)) x->delayed_job = arena_str(&x->op.arena, job);
    if (!other) return;

    const struct lock_claim *waiting = has_waited_long(s, own) ? own : other, *first = waiting == own ? other : own;
    problem_set(s, PROBLEM_LOCK_WAIT, job, s->wall_ms - (s->mono_ms - waiting->waiting_ms),
                arena_strf(&s->step.scratch, "For more than %d minutes, %s has been waiting for the end of %s.",
                           LONG_WAIT_MINUTES, lock_describe(s, waiting).p, lock_explain(s, first).p));
}

void execution_review_lock(struct sched *s, struct execution *x)
{
    if (!x->release || !x->op.claim.key) return;
    struct lock_claim *claim = &x->op.claim;

    /* The release is not to blame for what happens before its first change. */
    const struct api_release_request *request = request_find(s, claim->key, x->release->number);
    if (request && !x->release->failure && !execution_has_changed_job(x) && !release_has_run_batch(x->release))
        x->is_changed |= release_note_services(s, x->release, request);
    claim->is_repair = release_is_repair(x->release);

    claim->stops_data = x->waits.to_stop_data;
    for (const struct api_release_job *j = x->release->jobs; j < x->release->jobs + x->release->n_jobs; j++) {
        if (!release_job_is_changing(j) || !job_is_data_service(s, j->key)) continue;
        claim->stops_data = true;
    }

    report_long_wait(s, x);
}
