/* What each agent has free, whether or not Mesos is offering it at this instant.
 *
 * A launch uses up the whole offer, and a task that terminates frees resources that no offer has yet. Mesos offers both
 * at its next allocation. Until then they are "incoming" and the agent is "due": tasks may choose it (bookings.c).
 * Another framework may get the resources instead, so the expectation expires after max_offer_wait. */
#include "core/base/limits.h"
#include "core/placement/fit/bookings.h"
#include "core/placement/placement_impl.h"
#include "core/placement/preemption/victims.h"
#include "core/store/config_ports.h"

void outlook_add(const struct sched *s, milli sum[2][RES_KINDS], const struct request *r, int sign)
{
    for (int revocable = 0; revocable < 2; revocable++)
        for (int k = 0; k < RES_KINDS; k++) sum[revocable][k] += sign * victim_frees(s, r, k, revocable);
}

void outlook_free(const struct held_offer *o, const struct request *r, milli ret[RES_KINDS])
{
    for (int k = 0; k < RES_KINDS; k++)
        ret[k] = o && o->traits.free[r->revocable][k] > 0 ? o->traits.free[r->revocable][k] : 0;
}

void outlook_measure(const struct sched *s, struct held_offer *o)
{
    for (int revocable = 0; revocable < 2; revocable++)
        for (int k = 0; k < RES_KINDS; k++)
            o->traits.free[revocable][k] = o->incoming[revocable][k] - o->booked[revocable][k];
    bag_add_available(&o->bag, &s->config, 1, o->traits.free);
    o->is_empty = bag_total(&o->bag, RES_CPUS) <= 0 || bag_total(&o->bag, RES_RAM_MB) <= 0;

    bool is_due = sched_timer_is_set(&o->due) || (o->n_launches && !o->room);
    o->traits.takes = o->room && !o->is_empty ? TAKES_LAUNCHES : 0;
    if (is_due && o->n_bookings < LIMIT_AGENT_BOOKINGS) o->traits.takes |= TAKES_BOOKINGS;
}

void outlook_update(struct sched *s, struct held_offer *o)
{
    outlook_measure(s, o);
    if (o->rank == OFFER_PLAIN) offer_index_set(&s->placement->offers.index, o->at, &o->traits);
    victim_index_touch(s, o->offer.agent_id, (struct str){ 0 });
}

static void expect_nothing(struct held_offer *o)
{
    memset(o->incoming, 0, sizeof(o->incoming));
    memset(o->unconfirmed, 0, sizeof(o->unconfirmed));
}

static void on_overdue(struct sched *s, struct sched_timer *t)
{
    struct held_offer *o = container_of(t, struct held_offer, due);
    wakeups_on_host(s, o->offer.hostname);
    if (!o->is_held) {
        offer_remove(s, o);
        return;
    }
    expect_nothing(o);
    bookings_cancel_all(s, o);
    outlook_update(s, o);
}

static void make_due(struct sched *s, struct held_offer *o)
{
    sched_timer_set(s, &o->due, TIMER_NEEDS_FRAMEWORK, s->config.max_offer_wait, on_overdue);
}

void outlook_expect(struct sched *s, struct held_offer *o, const struct bag *bag)
{
    bag_add_available(bag, &s->config, 1, o->incoming);
    make_due(s, o);
}

static void note_surplus(const struct sched *s, struct held_offer *o, milli cpus)
{
    o->surplus_cpus = cpus;
    o->offered_ms = s->wall_ms;
}

/* Whether the last offer has had the resources of the task, ahead of the report that it has terminated. */
static bool was_offered_early(const struct sched *s, const struct held_offer *o, const struct task *t, milli cpus)
{
    if (o->surplus_cpus != cpus || s->wall_ms - o->offered_ms > OFFER_LEAD_MS) return false;

    /* A task that has changed since that offer was still there. */
    return t->n_events > 1 && t->events[t->n_events - 2].timestamp_ms < o->offered_ms;
}

void outlook_deduct(const struct sched *s, struct held_offer *o, const struct bag *bag)
{
    bag_add_available(bag, &s->config, -1, o->incoming);
    note_surplus(s, o, -o->incoming[0][RES_CPUS]);
    for (int revocable = 0; revocable < 2; revocable++)
        for (int k = 0; k < RES_KINDS; k++)
            if (o->incoming[revocable][k] < 0) o->incoming[revocable][k] = 0;
}

/* An offer corrects the estimate, so errors do not add up. The exception is an offer that is too small for the booked
 * tasks: it may have been made just before a task or its executor terminated. */
void outlook_on_offer(struct sched *s, struct held_offer *o)
{
    milli missing[2][RES_KINDS];
    memcpy(missing, o->booked, sizeof(missing));
    bag_add_available(&o->bag, &s->config, -1, missing);
    for (int k = 0; k < RES_KINDS; k++) {
        if (missing[0][k] <= 0 && missing[1][k] <= 0) continue;
        outlook_deduct(s, o, &o->bag);
        return;
    }

    milli offered_cpus = o->booked[0][RES_CPUS] - missing[0][RES_CPUS];
    note_surplus(s, o, offered_cpus - o->incoming[0][RES_CPUS]);
    expect_nothing(o);
    if (o->room) sched_timer_cancel(s, &o->due);
}

void outlook_on_task_gone(struct sched *s, const struct task *t)
{
    /* The agent of a lost task is probably gone, too. */
    if (!status_in(t->status, TASKS_TERMINAL & ~ST(LOST)) || !t->slave_id.p || !t->slave_host.p) return;
    struct held_offer *o = offers_find_agent(s, t->slave_id);
    if (!o) o = offers_add_agent(s, t->slave_id, t->slave_host);

    struct request freed = request_of(t->config->api, &s->config);
    if (was_offered_early(s, o, t, freed.total[RES_CPUS])) {
        o->surplus_cpus = 0;
    } else {
        outlook_add(s, o->incoming, &freed, 1);
        outlook_add(s, o->unconfirmed, &freed, 1);
    }
    make_due(s, o);
    /* Its successor needs the port. In a second offer, it would take another allocation to merge the two. */
    if (config_fixed_ports(t->config)) offer_exchange(s, o);
    if (o->rank == OFFER_RESTING)
        offers_renew(s, t->slave_id);
    else
        outlook_update(s, o);
    revive_on_returned(s, o);
}
