/* The maintenance that is scheduled in Mesos, for display. Mesos announces it in the offers of an agent and, if the
 * agent has tasks of ours, in inverse offers, which it repeats every few seconds. */
#ifndef AURORA_CORE_MAINTENANCE_CALENDAR_H
#define AURORA_CORE_MAINTENANCE_CALENDAR_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature maintenance_calendar_feature;

/* A reader passes each held offer before it asks for the list. */
void calendar_note_offer(struct sched *s, const struct offer *o);
/* One entry per host. */
struct api_scheduled_maintenance *calendar_list(struct sched *s, uint32_t *ret_n, struct arena *a);

#endif
