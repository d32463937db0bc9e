/* How the tasks that were placed on an offer leave for Mesos.
 *
 * A launch uses its offer up: what remains comes back with the next allocation, a second later. If a launch left with
 * each step, many waiting tasks would soon have used up all offers, and would wait for allocations most of the time. So
 * as long as more tasks wait than there are offers, an offer stays open for the tasks of the next steps until it has
 * got its share of them, but not longer than OPEN_MS.
 *
 * What is said to Mesos about a task must come after its launch. A step that kills tasks, or asks about them, therefore
 * launches everything. */
#include "core/placement/agents/agent_roster.h"
#include "core/placement/placement_impl.h"

#include <assert.h>
#include <utlist.h>

enum { OPEN_MS = 50 };

void offer_use(struct sched *s, struct held_offer *o, const struct launch_task *t)
{
    if (!o->n_launches) DL_APPEND2(s->placement->offers.used, o, prev_used, next_used);
    if (o->n_launches == o->cap_launches) {
        o->cap_launches = o->cap_launches ? 2 * o->cap_launches : 1; /* most offers get one task */
        o->launches = ARENA_EXTEND(&o->arena, o->launches, o->n_launches, o->cap_launches - o->n_launches);
    }
    (void)task_ref(t->task);
    o->launches[o->n_launches++] = *t;
    offer_on_used(s, o);
}

static void forget(struct sched *s, struct held_offer *o)
{
    for (uint32_t i = 0; i < o->n_launches; i++) task_unref(o->launches[i].task);
    o->n_launches = 0;
    DL_DELETE2(s->placement->offers.used, o, prev_used, next_used);
}

void offer_accept(struct sched *s, struct held_offer *o, const struct volume_operation *ops, uint32_t n_ops)
{
    assert(o->n_launches > 0 || n_ops > 0);
    struct effect *e = step_effect(&s->step, EFFECT_LAUNCH);
    e->launch.offer_id = o->offer.id;
    e->launch.agent_id = o->n_launches ? o->launches[0].task->slave_id : arena_str(&o->arena, o->offer.agent_id);
    e->launch.volume_operations = ops;
    e->launch.n_volume_operations = n_ops;
    e->launch.tasks = o->launches;
    e->launch.n_tasks = o->n_launches;
    /* The next task may need what remains. Mesos offers it only once, since we then hold it. */
    e->launch.refuse_ms = 0;
    for (uint32_t i = 0; i < o->n_launches; i++) (void)step_pin(&s->step, o->launches[i].task);
    if (bag_total(&o->bag, RES_CPUS) <= 0 || bag_total(&o->bag, RES_RAM_MB) <= 0)
        roster_on_filled(s, o->offer.hostname, bag_total(&o->bag, RES_DISK_MB));
    arena_join(&s->step.update->arena, &o->arena); /* the effect points into it */
    if (o->n_launches) forget(s, o);
    offer_on_returned(s, o);
}

void offer_launch(struct sched *s, struct held_offer *o)
{
    offer_accept(s, o, NULL, 0);
}

void launches_drop(struct sched *s)
{
    while (s->placement->offers.used) forget(s, s->placement->offers.used);
    sched_timer_cancel(s, &s->placement->offers.close);
}

/* ---------------- open offers ---------------- */

static void on_close(struct sched *s, struct sched_timer *t)
{
    (void)t;
    offers_launch_all(s);
}

static bool speaks_of_tasks(const struct sched_update *u)
{
    for (uint32_t i = 0; i < u->n_effects; i++)
        if (u->effects[i].type == EFFECT_KILL || u->effects[i].type == EFFECT_RECONCILE) return true;
    return false;
}

/* How many tasks each offer should get; 0: none needs to stay open. */
static uint32_t share(const struct sched *s)
{
    const struct offer_list *l = &s->placement->offers.plain;
    uint32_t tasks = s->placement->pending.by_id.n, offers = l->n - l->first - l->removed;
    if (offers > map_count(&s->placement->offers.by_id)) offers = map_count(&s->placement->offers.by_id);
    if (!s->placement->pending.lists[GROUP_READY] || speaks_of_tasks(s->step.update)) return 0;
    for (const struct held_offer *o = s->placement->offers.used; o; o = o->next_used) tasks += o->n_launches;
    return offers ? (tasks + offers - 1) / offers : 0;
}

void offers_launch_all(struct sched *s)
{
    while (s->placement->offers.used) offer_launch(s, s->placement->offers.used);
    sched_timer_cancel(s, &s->placement->offers.close);
}

void offers_launch_used(struct sched *s)
{
    struct offers *offers = &s->placement->offers;
    if (!offers->used) return;
    uint32_t enough = share(s);
    for (struct held_offer *o = offers->used, *next; o; o = next) {
        next = o->next_used;
        if (o->n_launches >= enough || !o->room || o->is_empty || o->rank != OFFER_PLAIN) offer_launch(s, o);
    }
    if (!offers->used)
        sched_timer_cancel(s, &offers->close);
    else if (!sched_timer_is_set(&offers->close))
        sched_timer_set(s, &offers->close, TIMER_NEEDS_FRAMEWORK, OPEN_MS, on_close);
}
