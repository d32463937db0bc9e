#include "core/operation/lock.h"

#include "core/operation/operation.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

/* It exists for as long as it has claims. */
struct environment_lock {
    struct map_link by_name; /* first member */
    struct lock_claim *claims[LOCK_SIDES];
    uint32_t n_claims;
    char name[];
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

const struct lock_claim *lock_claims(struct sched *s, enum lock_side side, const struct api_job_key *key)
{
    const struct environment_lock *lock = find_lock(s, key);
    return lock ? lock->claims[side] : NULL;
}

/* ---------------- who goes first ---------------- */

static bool may_wait_for(const struct lock_claim *c, enum lock_side other)
{
    if (c->side == LOCK_RELEASE) return other == LOCK_DATA || other == LOCK_DUMP;
    if (other == LOCK_DEPLOYMENT) return c->awaits_deployments;
    return c->side != LOCK_DEPLOYMENT && other == LOCK_RELEASE;
}

static bool gives_way(const struct lock_claim *dump, const struct lock_claim *c)
{
    return dump->side == LOCK_DUMP && (!dump->insists || c->goes_back);
}

static bool comes_before(const struct lock_claim *other, const struct lock_claim *c)
{
    /* A dump that was told to give way holds the lock until it has stopped, since it has locks in its database. */
    if (gives_way(other, c) && !other->must_give_way) return false;
    if (other->state == LOCK_HELD || other->goes_back) return true;
    if (c->state == LOCK_HELD || c->goes_back) return false;

    /* A dump that would give way does not begin. */
    if (gives_way(c, other)) return true;

    if (other->since_ms == c->since_ms) return other->side == LOCK_RELEASE;
    return other->since_ms < c->since_ms;
}

const struct lock_claim *lock_obstacle(struct sched *s, const struct lock_claim *c)
{
    const struct environment_lock *lock = c->lock ? c->lock : find_lock(s, c->key);
    for (enum lock_side side = 0; lock && side < LOCK_SIDES; side++) {
        if (!may_wait_for(c, side)) continue;
        for (const struct lock_claim *other = lock->claims[side]; other; other = other->next)
            if (comes_before(other, c)) return other;
    }
    return NULL;
}

/* ---------------- claims ---------------- */

static void add_claim(struct sched *s, struct lock_claim *c)
{
    assert(c->key && c->noun);
    if (c->state != LOCK_ABSENT) return;

    c->lock = find_lock(s, c->key);
    if (!c->lock) {
        struct str name = environment_name(s, c->key);
        c->lock = xcalloc(1, sizeof(*c->lock) + name.n);
        memcpy(c->lock->name, name.p, name.n);
        map_add(&s->operations->locks.environments, &c->lock->by_name, (struct str){ c->lock->name, name.n });
    }
    DL_APPEND(c->lock->claims[c->side], c);
    c->lock->n_claims++;
    c->state = LOCK_QUEUED;
}

static void dismiss_dumps(const struct lock_claim *c)
{
    if (c->side != LOCK_RELEASE && c->side != LOCK_DEPLOYMENT) return;
    for (struct lock_claim *dump = c->lock->claims[LOCK_DUMP]; dump; dump = dump->next)
        dump->must_give_way |= gives_way(dump, c);
}

static const struct lock_claim *note_obstacle(struct sched *s, struct lock_claim *c)
{
    const struct lock_claim *obstacle = lock_obstacle(s, c);
    if (!obstacle)
        c->waiting_ms = 0;
    else if (!c->waiting_ms)
        c->waiting_ms = s->mono_ms;
    return obstacle;
}

const struct lock_claim *lock_queue(struct sched *s, struct lock_claim *c)
{
    add_claim(s, c);
    c->state = LOCK_QUEUED;
    return note_obstacle(s, c);
}

const struct lock_claim *lock_take(struct sched *s, struct lock_claim *c)
{
    add_claim(s, c);
    dismiss_dumps(c);
    const struct lock_claim *obstacle = note_obstacle(s, c);
    if (!obstacle) c->state = LOCK_HELD;
    return obstacle;
}

void lock_seize(struct sched *s, struct lock_claim *c)
{
    add_claim(s, c);
    if (c->state != LOCK_HELD) dismiss_dumps(c);
    c->state = LOCK_HELD;
    c->waiting_ms = 0;
}

void lock_drop(struct sched *s, struct lock_claim *c)
{
    if (c->state == LOCK_ABSENT) return;
    struct environment_lock *lock = c->lock;
    DL_DELETE(lock->claims[c->side], c);
    c->state = LOCK_ABSENT;
    c->lock = NULL;
    c->waiting_ms = 0;
    if (--lock->n_claims) return;

    map_remove(&s->operations->locks.environments, &lock->by_name);
    free(lock);
}

/* ---------------- words ---------------- */

struct str lock_describe(struct sched *s, const struct lock_claim *c)
{
    return arena_strf(&s->step.scratch, "%s of %s", c->noun, job_key_text(c->key, &s->step.scratch).p);
}

struct str lock_forecast(struct sched *s, enum lock_side side, const struct api_job_key *key)
{
    struct lock_claim newcomer = { .side = side, .key = key, .since_ms = INT64_MAX };
    const struct lock_claim *obstacle = lock_obstacle(s, &newcomer);
    return obstacle ? lock_describe(s, obstacle) : (struct str){ 0 };
}

/* ---------------- the claims of jobs ---------------- */

struct owned_claim {
    struct map_link by_job; /* first member */
    struct job_claim shown;
    const struct job_claim_kind *kind;
    struct sched_timer timer;
    struct arena arena;
};

static void free_claim(struct sched *s, struct owned_claim *o)
{
    lock_drop(s, &o->shown.claim);
    sched_timer_cancel(s, &o->timer);
    map_remove(&s->operations->locks.job_claims[o->kind->side], &o->by_job);
    arena_release(&o->arena);
    free(o);
}

static void on_review(struct sched *s, struct sched_timer *timer)
{
    struct owned_claim *o = container_of(timer, struct owned_claim, timer);
    enum lock_state state = o->kind->review(s, &o->shown);
    if (state == LOCK_ABSENT) {
        free_claim(s, o);
        return;
    }

    if (state == LOCK_HELD)
        lock_seize(s, &o->shown.claim);
    else
        (void)lock_queue(s, &o->shown.claim);
    sched_timer_set(s, timer, TIMER_NEEDS_NOTHING, o->kind->review_ms, on_review);
}

struct job_claim *job_claim_of(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job)
{
    struct map *all = &s->operations->locks.job_claims[kind->side];
    struct str text = job_key_text(job, &s->step.scratch);
    struct owned_claim *o = (struct owned_claim *)map_find(all, text);
    if (!o) {
        o = xcalloc(1, sizeof(*o));
        o->kind = kind;
        o->shown.claim = (struct lock_claim){ .side = kind->side,
                                              .key = thrift_clone(&api_job_key_desc, job, &o->arena),
                                              .since_ms = s->wall_ms };
        map_add(all, &o->by_job, arena_str(&o->arena, text));
        sched_timer_set(s, &o->timer, TIMER_NEEDS_NOTHING, kind->review_ms, on_review);
    }
    assert(o->kind == kind);
    o->shown.wanted_ms = s->mono_ms;
    return &o->shown;
}

void job_claim_end(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job)
{
    const struct map *all = &s->operations->locks.job_claims[kind->side];
    struct map_link *l = all->first ? map_find(all, job_key_text(job, &s->step.scratch)) : NULL;
    if (l) free_claim(s, (struct owned_claim *)l);
}

void locks_release(struct sched *s)
{
    struct locks *locks = &s->operations->locks;
    for (struct map *all = locks->job_claims; all < locks->job_claims + LOCK_SIDES; all++)
        for (struct map_link *link = all->first, *next; link; link = next) {
            next = link->next;
            free_claim(s, (struct owned_claim *)link);
        }
    assert(!locks->environments.first);
}
