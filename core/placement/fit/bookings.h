/* Pending tasks that wait for the next offer of the agent that they have chosen. */
#ifndef AURORA_CORE_PLACEMENT_FIT_BOOKINGS_H
#define AURORA_CORE_PLACEMENT_FIT_BOOKINGS_H

#include "core/placement/queue/groups.h"

/* Books the agent for g->unbooked. */
void booking_add(struct sched *s, struct group *g, struct held_offer *o);
/* Cancels the booking, so its task chooses again. Call none of these three while a group is being evaluated. */
void booking_cancel(struct sched *s, struct hold *b);
void bookings_cancel_all(struct sched *s, struct held_offer *o);
/* Schedules an attempt to place the agent's booked tasks, if its offer is held and can take more. */
void bookings_wake(struct sched *s, struct held_offer *o);

#endif
