#include "core/operation/lock.h"

#include "core/base/hash.h"
#include "core/operation/migrations.h"
#include "core/operation/operation.h"
#include "core/record/facts.h"
#include "core/sched/plan.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

/* It exists for as long as it has claims. */
struct environment_lock {
    struct map_link by_name; /* first member */
    struct lock_claim *claims;
};

static struct str environment_name(struct sched *s, const struct api_job_key *key)
{
    return arena_strf(&s->step.scratch, "%.*s/%.*s", STR_ARG(key->role), STR_ARG(key->environment));
}

static struct environment_lock *find_lock(struct sched *s, const struct api_job_key *key)
{
    const struct map *all = &s->operations->locks.environments;
    return all->first ? (struct environment_lock *)map_find(all, environment_name(s, key)) : NULL;
}

const struct lock_claim *lock_claims(struct sched *s, const struct api_job_key *key)
{
    const struct environment_lock *lock = find_lock(s, key);
    return lock ? lock->claims : NULL;
}

/* ---------------- who goes first ---------------- */

uint64_t lock_application(const struct api_job_key *application)
{
    return hash_bytes(application->name.p, application->name.n, 0) | 1;
}

static bool runs_beside(const struct lock_claim *revert, const struct lock_claim *transfer)
{
    return revert->rank == LOCK_RECOVERY && revert->scope == LOCK_JOBS && transfer->is_transfer;
}

static bool conflict(const struct lock_claim *a, const struct lock_claim *b)
{
    if (a == b || runs_beside(a, b) || runs_beside(b, a)) return false;
    if (a->scope == LOCK_DEPLOYMENT || b->scope == LOCK_DEPLOYMENT)
        return a->scope == LOCK_DUMP || b->scope == LOCK_DUMP;
    return a->scope != LOCK_JOBS || b->scope != LOCK_JOBS || (a->application && a->application == b->application);
}

static bool ends(const struct lock_claim *newcomer, const struct lock_claim *holder)
{
    return holder->rank < newcomer->rank && (holder->rank == LOCK_BACKGROUND || newcomer->rank == LOCK_RECOVERY);
}

const struct lock_claim *lock_holder_against(struct sched *s, const struct lock_claim *c)
{
    const struct lock_claim *other = c->lock ? c->lock->claims : lock_claims(s, c->key);
    while (other && (other->state != LOCK_HELD || !conflict(c, other))) other = other->next;
    return other;
}

const struct lock_claim *lock_obstacle(struct sched *s, const struct lock_claim *c)
{
    const struct lock_claim *holder = lock_holder_against(s, c);
    assert(!holder || c->state != LOCK_HELD);
    if (holder || c->state == LOCK_HELD) return holder;

    /* Of two that have come at the same time, the first in the list goes first. */
    bool is_ahead = true;
    for (const struct lock_claim *other = c->lock ? c->lock->claims : lock_claims(s, c->key); other;
         other = other->next) {
        is_ahead &= other != c;
        if (!conflict(c, other) || other->rank < c->rank) continue;
        if (other->rank > c->rank || other->since_ms < c->since_ms || (other->since_ms == c->since_ms && is_ahead))
            return other;
    }
    return NULL;
}

/* ---------------- claims ---------------- */

static void add_claim(struct sched *s, struct lock_claim *c)
{
    assert(c->key && c->noun);
    c->lock = find_lock(s, c->key);
    if (!c->lock) {
        struct str name = environment_name(s, c->key);
        c->lock = map_add_new(&s->operations->locks.environments, name, sizeof(*c->lock));
    }
    DL_APPEND(c->lock->claims, c);
    c->state = LOCK_QUEUED;
}

static void note_wait(struct sched *s, struct lock_claim *c, const struct lock_claim *obstacle)
{
    if (!obstacle || !c->waiting_ms) c->waiting_ms = obstacle ? s->mono_ms : 0;

    /* A deployment only marks its presence. */
    bool is_long = obstacle && c->scope != LOCK_DEPLOYMENT && s->mono_ms - c->waiting_ms >= LONG_WAIT_MS;
    if ((is_long || c->is_reported) && s->operations->locks.on_long_wait)
        s->operations->locks.on_long_wait(s, c, is_long ? obstacle : NULL);
    c->is_reported = is_long;
}

const struct lock_claim *lock_queue(struct sched *s, struct lock_claim *c)
{
    if (c->state == LOCK_ABSENT) add_claim(s, c);
    const struct lock_claim *obstacle = lock_obstacle(s, c);
    note_wait(s, c, obstacle);
    return obstacle;
}

const struct lock_claim *lock_demand(struct sched *s, struct lock_claim *c)
{
    const struct lock_claim *obstacle = lock_queue(s, c);
    for (struct lock_claim *other = c->lock->claims; other; other = other->next)
        other->must_end |= other->state == LOCK_HELD && conflict(c, other) && ends(c, other);
    return obstacle;
}

const struct lock_claim *lock_take(struct sched *s, struct lock_claim *c)
{
    const struct lock_claim *obstacle = lock_demand(s, c);
    if (obstacle) return obstacle;

    assert(!lock_holder_against(s, c));
    c->state = LOCK_HELD;
    return NULL;
}

void lock_drop(struct sched *s, struct lock_claim *c)
{
    if (c->state == LOCK_ABSENT) return;
    note_wait(s, c, NULL);
    struct environment_lock *lock = c->lock;
    DL_DELETE(lock->claims, c);
    c->state = LOCK_ABSENT;
    c->lock = NULL;
    if (lock->claims) return;

    map_delete(&s->operations->locks.environments, lock);
}

/* ---------------- words ---------------- */

struct str lock_describe(struct sched *s, const struct lock_claim *c)
{
    return arena_strf(&s->step.scratch, "%s of %s", c->noun, job_key_text(c->key, &s->step.scratch).p);
}

struct str lock_explain(struct sched *s, const struct lock_claim *c)
{
    struct str text = lock_describe(s, c);
    return c->remedy ? arena_strf(&s->step.scratch, "%s ('aurora %s' ends it)", text.p, c->remedy) : text;
}

struct str lock_forecast(struct sched *s, struct lock_claim newcomer)
{
    newcomer.since_ms = INT64_MAX;
    const struct lock_claim *obstacle = lock_obstacle(s, &newcomer);
    if (!obstacle || obstacle->rank == LOCK_BACKGROUND || obstacle->scope == LOCK_DEPLOYMENT) return (struct str){ 0 };
    return lock_explain(s, obstacle);
}

/* 0: the claim is about no application. */
static uint64_t application_of(struct sched *s, const struct lock_claim *c)
{
    if (c->application) return c->application;
    const struct api_application_member *member = job_membership(s, job_key_text(c->key, &s->step.scratch));
    return member ? lock_application(member->application) : 0;
}

bool lock_is_of_other_application(struct sched *s, const struct lock_claim *a, const struct lock_claim *b)
{
    uint64_t of_a = application_of(s, a), of_b = application_of(s, b);
    return of_a && of_b && of_a != of_b;
}

void lock_plan_harms(struct sched *s, struct call_plan *plan, const struct lock_claim *c)
{
    assert(c->state == LOCK_ABSENT);
    for (const struct lock_claim *other = lock_claims(s, c->key); other; other = other->next) {
        if (other->state != LOCK_HELD || !conflict(c, other) || !ends(c, other)) continue;

        /* Background work is repeated, and an instance that a drain has stopped returns by itself. */
        if (other->rank == LOCK_BACKGROUND || (!other->application && !other->is_transfer)) continue;
        if (!lock_is_of_other_application(s, c, other)) continue;

        plan_add(plan, API_PLAN_STEP_KIND_HARM, "This ends %s.", lock_describe(s, other).p);
        for (const struct operation *op = s->operations->active; op; op = op->next)
            if (&op->claim == other && op->migration) migration_plan_kill(s, plan, op->migration);
    }
}

/* ---------------- the claims of jobs ---------------- */

struct owned_claim {
    struct map_link by_job; /* first member */
    struct job_claim shown;
    const struct job_claim_kind *kind;
    struct sched_timer timer;
    struct buf remedy;
    struct arena arena;
};

static void free_claim(struct sched *s, struct owned_claim *o)
{
    lock_drop(s, &o->shown.claim);
    sched_timer_cancel(s, &o->timer);
    buf_release(&o->remedy);
    arena_release(&o->arena);
    map_delete(&s->operations->locks.job_claims[o->kind->use], o);
}

static void on_review(struct sched *s, struct sched_timer *timer)
{
    struct owned_claim *o = container_of(timer, struct owned_claim, timer);
    if (o->kind->review(s, &o->shown))
        sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, o->kind->review_ms, on_review);
    else
        free_claim(s, o);
}

struct job_claim *job_claim_of(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job)
{
    struct map *all = &s->operations->locks.job_claims[kind->use];
    struct str text = job_key_text(job, &s->step.scratch);
    struct owned_claim *o = (struct owned_claim *)map_find(all, text);
    if (!o) {
        o = map_add_new(all, text, sizeof(*o));
        o->kind = kind;
        o->shown.claim = (struct lock_claim){ .rank = LOCK_PLANNED,
                                              .key = thrift_clone(&api_job_key_desc, job, &o->arena),
                                              .since_ms = s->wall_ms };
        sched_timer_set(s, &o->timer, TIMER_NEEDS_NOTHING, kind->review_ms, on_review);
    }
    assert(o->kind == kind);
    o->shown.wanted_ms = s->mono_ms;
    return &o->shown;
}

void job_claim_set_remedy(struct job_claim *c, const char *command, struct str argument)
{
    struct owned_claim *o = container_of(c, struct owned_claim, shown);
    buf_reset(&o->remedy);
    buf_addf(&o->remedy, "%s %.*s", command, STR_ARG(argument));
    c->claim.remedy = buf_cstr(&o->remedy);
}

static struct owned_claim *find_job_claim(struct sched *s, enum job_claim_use use, const struct api_job_key *job)
{
    const struct map *all = &s->operations->locks.job_claims[use];
    return all->first ? (struct owned_claim *)map_find(all, job_key_text(job, &s->step.scratch)) : NULL;
}

void job_claim_end(struct sched *s, enum job_claim_use use, const struct api_job_key *job)
{
    struct owned_claim *o = find_job_claim(s, use, job);
    if (o) free_claim(s, o);
}

/* A batch job may be a migration, which would queue behind the dump's locks, and all queries behind it. */
struct str lock_delay_of_run(struct sched *s, const struct api_job_key *job)
{
    const struct owned_claim *o = find_job_claim(s, CLAIM_OF_DEPLOYMENT, job);
    const struct job *j = o ? store_job(s->store, job) : NULL;
    if (!j || !j->record || j->record->kind != API_JOB_KIND_BATCH) return (struct str){ 0 };

    const struct lock_claim *dump = lock_holder_against(s, &o->shown.claim);
    if (!dump || dump->must_end) return (struct str){ 0 };
    return arena_strf(&s->step.scratch, "Waiting for the end of %s", lock_explain(s, dump).p);
}

void locks_release(struct sched *s)
{
    struct locks *locks = &s->operations->locks;
    for (struct map *all = locks->job_claims; all < locks->job_claims + JOB_CLAIM_USES; all++)
        for (struct map_link *link = all->first, *next; link; link = next) {
            next = link->next;
            free_claim(s, (struct owned_claim *)link);
        }
    assert(!locks->environments.first);
}
