/* Pending tasks that have chosen an agent whose offer is due (outlook.c).
 *
 * A booking is a hold that counts like an assignment: in the agent's outlook, and for the job's spreading and limit
 * constraints. It is not stored; the task stays PENDING until the offer arrives and passes the filter. If that takes
 * longer than max_offer_wait, the task takes the best offer that is held, and does not book again. */
#include "core/placement/assign/assignment.h"
#include "core/placement/assign/job_hosts.h"
#include "core/placement/fit/bookings.h"
#include "core/volumes/copies.h"

#include <utlist.h>

static void on_deadline(struct sched *s, struct sched_timer *t)
{
    booking_cancel(s, container_of(t, struct hold, timer));
}

static void start_deadline(struct sched *s, struct hold *b)
{
    sched_timer_set(s, &b->timer, TIMER_NEEDS_FRAMEWORK, s->config.max_offer_wait, on_deadline);
}

void booking_add(struct sched *s, struct group *g, struct held_offer *o)
{
    job_hosts_on_placed(s, g, o);
    struct hold *b = xmalloc(sizeof(*b));
    *b = (struct hold){ .state = HOLD_BOOKED,
                        .task = g->unbooked,
                        .offer = o,
                        .request = g->request,
                        .host_version = store_host_version(s->store) };
    b->task->booking = b;
    g->unbooked = b->task->next;
    g->n_booked++;
    if (b->task->hold) hold_set_task(b->task->hold, b->task);
    start_deadline(s, b);

    DL_APPEND(o->bookings, b);
    o->n_bookings++;
    outlook_add(s, o->booked, &b->request, 1);
    offer_exchange(s, o);
    outlook_update(s, o);
    revive_on_booked(s, o);
}

/* Frees the booking. Its task becomes the next one of its group. */
static void booking_end(struct sched *s, struct hold *b, bool cancelled)
{
    struct pending_task *task = b->task;
    struct group *g = task->group;
    DL_DELETE(g->head, task);
    DL_PREPEND_ELEM(g->head, g->unbooked, task);
    g->unbooked = task;
    g->n_booked--;
    task->booking = NULL;
    task->has_waited = true;

    DL_DELETE(b->offer->bookings, b);
    b->offer->n_bookings--;
    outlook_add(s, b->offer->booked, &b->request, -1);
    job_hosts_on_unbooked(s, b, cancelled);
    sched_timer_cancel(s, &b->timer);
    free(b);
}

void booking_cancel(struct sched *s, struct hold *b)
{
    struct held_offer *o = b->offer;
    pending_wake_group(s, b->task->group);
    booking_end(s, b, true);
    offers_renew(s, o->offer.agent_id);
}

/* Cancels the newest booking first, so that the tasks keep their order in their groups. */
void bookings_cancel_all(struct sched *s, struct held_offer *o)
{
    struct hold *b = o->n_bookings ? o->bookings->prev : NULL;
    while (b) {
        struct hold *older = b == o->bookings ? NULL : b->prev;
        booking_cancel(s, b);
        b = older;
    }
}

/* Places the task if it still passes the filter, which must not count the task's own booking against a limit. */
static void serve_booking(struct sched *s, struct hold *b)
{
    struct group *g = b->task->group;
    struct held_offer *o = b->offer;
    struct vetoes vetoes;

    /* Cancel if the group's secrets are outdated: a task launched after a secret was set must get the new value. */
    if (secrets_are_outdated(s, g)) {
        booking_cancel(s, b);
        return;
    }

    /* Cancel if a transfer has closed one of the task's shared directories since the booking. */
    if (config_has_storage(g->config) && directories_obstacle(s, g->config).p) {
        booking_cancel(s, b);
        return;
    }

    booking_end(s, b, false);
    if (o->rank != OFFER_RESTING && group_fits_offer(s, g, o, &vetoes)) {
        group_place_next(s, g, o);
        s->step.placed++;
        return;
    }
    job_hosts_recount(s, g->job_hosts);
    offers_renew(s, o->offer.agent_id);
}

static void on_serve(struct sched *s, struct sched_timer *t)
{
    struct held_offer *o = container_of(t, struct held_offer, serve);
    if (!o->is_held) return;
    for (struct hold *b = o->bookings, *next; b && o->room; b = next) {
        next = b->next;
        if (step_full(&s->step)) {
            bookings_wake(s, o);
            return;
        }
        if (bag_covers(&o->bag, &b->request, &s->config)) serve_booking(s, b);
    }
    if (!o->bookings) return;

    /* Extend the deadlines while the agent is at its launch limit: it is busy, not late. */
    if (!o->room && o->n_launches >= s->config.max_starting_tasks_per_agent)
        for (struct hold *b = o->bookings; b; b = b->next) start_deadline(s, b);
    offer_exchange(s, o);
}

void bookings_wake(struct sched *s, struct held_offer *o)
{
    if (o->bookings && o->is_held && o->room) sched_timer_set(s, &o->serve, TIMER_NEEDS_FRAMEWORK, 0, on_serve);
}
