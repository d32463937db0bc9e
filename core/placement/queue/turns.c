/* Whose turn it is among the groups that may be evaluated. Groups that are not preemptible come before all others. In
 * each of the two classes they are served by role: the one with the smallest dominant share first, which is the largest
 * share that its tasks on agents have of any resource of the cluster. Within a role it is by priority, and then the one
 * that has waited longest since it placed a task.
 *
 * Waits are ordered like groups, except that a role with a ready wait goes by age and before the other roles of its
 * class. Otherwise the later tasks of smaller roles would take its room for ever. The wait of a new instance is
 * no such exception (fit/pending_wait.c). */
#include "core/placement/placement_impl.h"

#include <assert.h>

enum { CAPACITY_MS = 1000, SHARES = 1000000000 };
/* Added to the order of a preemptible group, and to the share of a role that has no other ready group. */
#define AFTER_PRODUCTION (INT64_C(1) << 62)
/* Added to the share of a role without a ready wait. It is above every turn.arrival. */
#define AFTER_WAITS (INT64_C(1) << 60)

/* ---------------- shares ---------------- */

static void add_classes(struct usage *sum, const struct usage v[QUOTA_CLASSES])
{
    for (int c = 0; c < QUOTA_CLASSES; c++) usage_add(sum, v[c], 1);
}

static bool add_role(const struct role *r, void *arg)
{
    add_classes(arg, r->active);
    return true;
}

/* What runs and what is offered. Shares only need to be roughly right, so this is not computed each time. */
static const struct usage *capacity(const struct sched *s)
{
    struct turns *t = &s->placement->turns;
    if (t->capacity_ms && s->mono_ms - t->capacity_ms < CAPACITY_MS) return &t->capacity;
    t->capacity = s->placement->offers.free;
    store_each_role(s->store, add_role, &t->capacity);
    for (const struct map_link *l = t->roles.first; l; l = l->next)
        usage_add(&t->capacity, ((const struct waiting_role *)l)->pending, -1);
    t->capacity_ms = s->mono_ms;
    return &t->capacity;
}

static int64_t share_of(int64_t used, int64_t all)
{
    return all > 0 ? (int64_t)((double)used / (double)all * SHARES) : 0;
}

/* Tasks that are pending count among the active ones, but use nothing. */
static int64_t dominant_share(const struct sched *s, struct str name, struct usage pending)
{
    const struct role *role = store_role(s->store, name);
    const struct usage *all = capacity(s);
    struct usage used = { 0 };
    if (role) add_classes(&used, role->active);
    usage_add(&used, pending, -1);
    int64_t cpus = share_of(used.cpus, all->cpus), ram = share_of(used.ram_mb, all->ram_mb);
    int64_t disk = share_of(used.disk_mb, all->disk_mb), most = cpus > ram ? cpus : ram;
    return most > disk ? most : disk;
}

/* ---------------- roles ---------------- */

static struct waiting_role *find(const struct sched *s, struct str name)
{
    return (struct waiting_role *)map_find(&s->placement->turns.roles, name);
}

int64_t turns_share(const struct sched *s, struct str name)
{
    const struct waiting_role *r = find(s, name);
    return dominant_share(s, name, r ? r->pending : (struct usage){ 0 });
}

void turns_join(struct sched *s, struct turn *t, struct str name)
{
    struct waiting_role *r = find(s, name);
    if (!r) r = map_add_new(&s->placement->turns.roles, name, sizeof(*r));
    r->n_entries++;
    t->role = r;
}

/* The count fits into 30 bits: a role has far fewer evaluations while it has pending tasks all the time. */
void turns_go_last(struct sched *s, struct turn *t, int32_t priority, bool is_preemptible)
{
    t->order = -(int64_t)priority * (INT64_C(1) << 30) + ++t->role->served;
    if (is_preemptible) t->order += AFTER_PRODUCTION;
    t->is_preemptible = is_preemptible;
    t->arrival = ++s->placement->seq;
}

void turns_leave(struct sched *s, struct turn *t)
{
    struct waiting_role *r = t->role;
    turns_end(s, t);
    if (--r->n_entries) return;
    assert(!r->ready.n);
    timers_release(&r->ready);
    map_delete(&s->placement->turns.roles, r);
}

void turns_release(struct sched *s)
{
    assert(!s->placement->turns.roles.first);
    timers_release(&s->placement->turns.by_share);
}

/* ---------------- turns ---------------- */

static void count_ready(struct sched *s, const struct turn *t, int sign)
{
    if (!t->goes_by_age) return;
    t->role->n_ready_waits += (uint32_t)sign;
    s->placement->turns.n_ready_waits += (uint32_t)sign;
}

void turns_begin(struct sched *s, struct turn *t)
{
    struct waiting_role *r = t->role;
    assert(!timer_is_set(&t->ready));
    timers_set(&r->ready, &t->ready, t->order);
    count_ready(s, t, 1);
    bool moves_up = r->n_ready_waits || (!t->is_preemptible && r->turn.due_ms >= AFTER_PRODUCTION / 2);
    if (!timer_is_set(&r->turn) || moves_up) timers_set(&s->placement->turns.by_share, &r->turn, 0);
}

void turns_end(struct sched *s, struct turn *t)
{
    if (timer_is_set(&t->ready)) count_ready(s, t, -1);
    timers_cancel(&t->role->ready, &t->ready);
    if (!t->role->ready.n) timers_cancel(&s->placement->turns.by_share, &t->role->turn);
}

void turns_on_gone(struct sched *s, const struct task *t)
{
    if (!s->placement->turns.by_share.n) return;
    struct waiting_role *r = find(s, task_job(t)->role);
    if (r && timer_is_set(&r->turn)) timers_set(&s->placement->turns.by_share, &r->turn, 0);
}

/* The queue has the shares as they were when last looked at, or 0. The real ones are not smaller, except that all of
 * them shrink when the cluster grows. */
struct turn *turns_next(struct sched *s)
{
    struct timers *by_share = &s->placement->turns.by_share;
    for (struct timer *t; (t = timers_first(by_share));) {
        struct waiting_role *r = container_of(t, struct waiting_role, turn);
        struct turn *first = container_of(timers_first(&r->ready), struct turn, ready);
        if (by_share->n == 1) return first;
        struct str name = r->by_name.key;
        int64_t share = r->n_ready_waits ? (int64_t)first->arrival : AFTER_WAITS + dominant_share(s, name, r->pending);
        if (first->is_preemptible) share += AFTER_PRODUCTION;
        if (share <= t->due_ms) return first;
        timers_set(by_share, t, share);
    }
    return NULL;
}
