#include "core/operation/lock.h"

#include "core/operation/operation.h"
#include "core/tasks/availability.h"
#include "core/thrift/job_key.h"

#include <assert.h>
#include <utlist.h>

enum { RUN_PATIENCE_MS = 5 * 60 * 1000 }; /* after which a dump that insists no longer waits for a batch job */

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

/* ---------------- repairs ---------------- */

/* The job's part in the release with this claim; NULL: it has none. */
static const struct api_release_job *part_of(const struct lock_claim *release, const struct api_job_key *job)
{
    const struct api_release *r = release->release;
    for (uint32_t i = 0; r && i < r->n_jobs; i++)
        if (job_key_eq(r->jobs[i].key, job)) return &r->jobs[i];
    return NULL;
}

/* Whether the release goes on beside this work on data, even if that holds the lock. */
static bool release_ignores(const struct lock_claim *release, const struct lock_claim *work)
{
    /* A repair waits only for the services of its own file. */
    const struct api_release_job *j = work->is_on_service ? part_of(release, work->key) : NULL;
    if (!j) return release->is_repair;

    /* No release waits for the return of an instance that it replaces. */
    bool replaces = j->action == API_RELEASE_ACTION_UPDATE;
    bool is_due = j->state == API_RELEASE_JOB_STATE_WAITING || release_job_is_changing(j);
    return work->is_outage && work->state == LOCK_HELD && replaces && is_due;
}

bool lock_instance_is_down(struct sched *s, const struct task *t)
{
    if (!t) return true;
    if (task_is_available(s, t) || task_may_recover(s, t)) return false;
    if (status_in(t->status, ST(RUNNING) | ST(THROTTLED) | ST(PARTITIONED))) return true;

    /* It is stopping or starting. That is no fault if a release has just replaced an instance that worked. */
    for (const struct lock_claim *c = lock_claims(s, LOCK_RELEASE, task_job(t)); c; c = c->next) {
        const struct api_release_job *j = c->state == LOCK_HELD ? part_of(c, task_job(t)) : NULL;
        if (j && release_job_is_changing(j) && !j->was_down) return false;
    }
    return true;
}

const struct lock_claim *lock_obstacle_to_update(struct sched *s, const struct api_job_key *job)
{
    /* Search the operations, since a release that only waits has left the queue. */
    const struct operation *op = s->operations->active;
    while (op && !part_of(&op->claim, job)) op = op->next;

    for (const struct lock_claim *c = lock_claims(s, LOCK_DATA, job); c; c = c->next)
        if (c->state == LOCK_HELD && !(op && release_ignores(&op->claim, c))) return c;
    return NULL;
}

/* ---------------- who goes first ---------------- */

static bool may_wait_for(const struct lock_claim *c, enum lock_side other)
{
    if (c->side == LOCK_RELEASE) return other == LOCK_DATA || other == LOCK_DUMP;
    if (c->side == LOCK_DEPLOYMENT) return other == LOCK_DUMP && c->is_run;
    if (other == LOCK_DEPLOYMENT) return c->awaits_deployments;
    return other == LOCK_RELEASE;
}

static bool gives_way(const struct lock_claim *dump, const struct lock_claim *c)
{
    return dump->side == LOCK_DUMP && (!dump->insists || c->is_repair);
}

/* A batch job may be a migration, which would queue behind the dump's locks, and all queries behind it. */
static bool run_waits_for(const struct lock_claim *dump)
{
    if (!dump->insists || dump->must_give_way) return false;
    if (dump->state == LOCK_HELD) return true;

    /* The dump is about to begin, unless it waits for a release, whose own batch job this may be. */
    for (const struct lock_claim *c = dump->lock->claims[LOCK_RELEASE]; c; c = c->next)
        if (c->state == LOCK_HELD) return false;
    return true;
}

static bool comes_before(const struct sched *s, const struct lock_claim *other, const struct lock_claim *c)
{
    if (c->side == LOCK_DEPLOYMENT) return run_waits_for(other);
    if (c->side == LOCK_RELEASE && release_ignores(c, other)) return false;

    /* Of the deployments, a dump that insists waits only for a batch job that has begun recently. */
    if (c->insists && other->side == LOCK_DEPLOYMENT)
        return other->is_run && other->state == LOCK_HELD && s->wall_ms - other->since_ms < RUN_PATIENCE_MS;

    /* A dump that was told to give way holds the lock until it has stopped, since it has locks in its database. */
    if (gives_way(other, c) && !other->must_give_way) return false;

    /* The holder goes first, and then a repair. */
    if (other->state == LOCK_HELD || other->is_repair) return true;
    if (c->state == LOCK_HELD || c->is_repair) return false;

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
            if (comes_before(s, other, c)) return other;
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

struct str lock_explain(struct sched *s, const struct lock_claim *c)
{
    struct str text = lock_describe(s, c);
    return c->remedy ? arena_strf(&s->step.scratch, "%s ('aurora %s' ends it)", text.p, c->remedy) : text;
}

struct str lock_forecast(struct sched *s, enum lock_side side, const struct api_job_key *key)
{
    struct lock_claim newcomer = { .side = side, .key = key, .since_ms = INT64_MAX };
    const struct lock_claim *obstacle = lock_obstacle(s, &newcomer);
    return obstacle ? lock_explain(s, obstacle) : (struct str){ 0 };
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
    map_remove(&s->operations->locks.job_claims[o->kind->side], &o->by_job);
    buf_release(&o->remedy);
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

void job_claim_set_remedy(struct job_claim *c, const char *command, struct str argument)
{
    struct owned_claim *o = container_of(c, struct owned_claim, shown);
    buf_reset(&o->remedy);
    buf_addf(&o->remedy, "%s %.*s", command, STR_ARG(argument));
    c->claim.remedy = buf_cstr(&o->remedy);
}

static struct owned_claim *find_job_claim(struct sched *s, enum lock_side side, const struct api_job_key *job)
{
    const struct map *all = &s->operations->locks.job_claims[side];
    return all->first ? (struct owned_claim *)map_find(all, job_key_text(job, &s->step.scratch)) : NULL;
}

void job_claim_end(struct sched *s, const struct job_claim_kind *kind, const struct api_job_key *job)
{
    struct owned_claim *o = find_job_claim(s, kind->side, job);
    if (o) free_claim(s, o);
}

struct str lock_delay_of_run(struct sched *s, const struct api_job_key *job)
{
    struct owned_claim *o = find_job_claim(s, LOCK_DEPLOYMENT, job);
    if (!o || o->shown.claim.state != LOCK_QUEUED) return (struct str){ 0 };

    const struct lock_claim *dump = lock_take(s, &o->shown.claim);
    if (!dump) return (struct str){ 0 };
    return arena_strf(&s->step.scratch, "Waiting for the end of %s", lock_explain(s, dump).p);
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
