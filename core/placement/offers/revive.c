/* Asks Mesos to allocate at once when a task waits for resources that are free but not offered (outlook.c).
 *
 * Without a REVIVE, what a launch leaves of an agent, and what a task frees, is offered at the master's next
 * allocation, up to a second later. But a REVIVE makes the master go through all agents, and clears our decline
 * filters, which keep resources free for other frameworks. So it is sent only for a waiting task that may fit, and at a
 * bounded rate: a burst, then one for each revive_interval, and with a pause that grows with the cluster. */
#include "core/placement/placement_impl.h"

enum { BURST = 20, MIN_PAUSE_MS = 5, AGENTS_PER_MS = 10 };

static bool may_use(const struct sched *s, const struct group *g, const struct unoffered *u)
{
    return g->unbooked && s->mono_ms < u->until_ms && traits_may_fit_soon(&u->traits, &g->need);
}

/* Returns whether the traits have grown. */
static bool add_unoffered(const struct sched *s, struct unoffered *u, const struct held_offer *o, int64_t for_ms)
{
    /* Only a usable agent has its attributes in its traits. */
    struct offer_traits traits = o->traits;
    if (o->rank != OFFER_PLAIN) {
        memset(&traits.attributes, 0xff, sizeof(traits.attributes));
        traits.is_shared = 1;
    }
    traits.takes = TAKES_BOOKINGS;

    if (s->mono_ms >= u->until_ms) u->traits = (struct offer_traits){ 0 };
    struct offer_traits before = u->traits;
    offer_traits_join(&u->traits, &traits);
    u->until_ms = s->mono_ms + for_ms;
    return memcmp(&before, &u->traits, sizeof(before)) != 0;
}

void revive_on_returned(struct sched *s, const struct held_offer *o)
{
    struct revive *r = &s->placement->revive;
    if (!s->config.revive_interval) return;
    if (o->bookings) r->is_wanted = true;
    /* The waiting groups have been compared with the former traits. */
    if (add_unoffered(s, &r->returned, o, s->config.max_offer_wait)) r->has_grown = true;
}

void revive_on_declined(struct sched *s, const struct held_offer *o)
{
    if (s->config.revive_interval)
        (void)add_unoffered(s, &s->placement->revive.declined, o, s->config.offer_filter_duration);
}

void revive_on_booked(struct sched *s, const struct held_offer *o)
{
    if (s->config.revive_interval && !o->is_held) s->placement->revive.is_wanted = true;
}

void revive_on_waiting(struct sched *s, const struct group *g)
{
    struct revive *r = &s->placement->revive;
    if (may_use(s, g, &r->returned)) r->is_wanted = true;
}

/* Later attempts do not ask: the group has seen what is declined while it waits, and would undo every filter. */
void revive_on_first_wait(struct sched *s, const struct group *g)
{
    struct revive *r = &s->placement->revive;
    if (may_use(s, g, &r->declined)) r->is_wanted = true;
}

bool revive_has_declined(const struct sched *s, const struct offer_need *need)
{
    const struct unoffered *u = &s->placement->revive.declined;
    return s->mono_ms < u->until_ms && traits_may_fit_soon(&u->traits, need);
}

void revive_on_step_end(struct sched *s)
{
    struct revive *r = &s->placement->revive;
    const struct pending *p = &s->placement->pending;
    for (const struct group *g = p->lists[GROUP_WAITING]; g && r->has_grown && !r->is_wanted; g = g->next)
        revive_on_waiting(s, g);
    r->has_grown = false;
    if (!p->by_id.n) r->is_wanted = false;
    if (!r->is_wanted) return;

    if (s->mono_ms < r->allowed_ms) {
        if (!sched_timer_is_set(&r->timer))
            sched_timer_set(s, &r->timer, TIMER_NEEDS_FRAMEWORK, r->allowed_ms - s->mono_ms, NULL);
        return;
    }
    (void)step_effect(&s->step, EFFECT_REVIVE);
    r->is_wanted = false;
    r->returned.until_ms = r->declined.until_ms = 0;

    /* Each one is paid off in one interval, and up to BURST may be unpaid. */
    r->paid_ms = (r->paid_ms > s->mono_ms ? r->paid_ms : s->mono_ms) + s->config.revive_interval;
    int64_t by_rate = r->paid_ms - (BURST - 1) * s->config.revive_interval;
    int64_t by_size = s->mono_ms + MIN_PAUSE_MS + map_count(&s->placement->offers.by_agent) / AGENTS_PER_MS;
    r->allowed_ms = by_rate > by_size ? by_rate : by_size;
}
