/* Hosts that are taken out of service: their tasks move to other hosts, as the jobs' SLA policies allow. */
#ifndef AURORA_CORE_MAINTENANCE_MAINTENANCE_H
#define AURORA_CORE_MAINTENANCE_MAINTENANCE_H

#include "core/sched/command.h"

extern const struct sched_feature maintenance_feature;

void cmd_start_maintenance(struct command *c);
void cmd_drain_hosts(struct command *c);
void cmd_sla_drain_hosts(struct command *c);
void cmd_maintenance_status(struct command *c);
void cmd_end_maintenance(struct command *c);
void cmd_get_pinned_instances(struct command *c);

/* Why the drain of the host cannot stop a task, in sentences; unset if nothing holds it back. */
struct str maintenance_waiting_for(const struct sched *s, struct str host, struct arena *a);

/* calendar.c */
extern const struct sched_feature maintenance_calendar_feature;

/* A reader passes each held offer before it asks for the list. */
void calendar_note_offer(struct sched *s, const struct offer *o);
/* One entry per host. */
struct api_scheduled_maintenance *calendar_list(struct sched *s, uint32_t *ret_n, struct arena *a);

#endif
