/* Inside core/maintenance. */
#ifndef AURORA_CORE_MAINTENANCE_MAINTENANCE_IMPL_H
#define AURORA_CORE_MAINTENANCE_MAINTENANCE_IMPL_H

#include "core/gate/surge.h"
#include "core/maintenance/maintenance.h"

/* For how long extra instances are awaited by a drain without a timeout, and after announced maintenance has begun. */
enum { FORCED_SURGE_MS = 2 * 60 * 1000 };

/* Each of these changes the mode of a host, which must be known. */
/* SCHEDULED: its offers are used last. Its tasks are left alone, also if it was being drained. */
void maintenance_schedule(struct sched *s, struct str host);
/* DRAINING: stores the request and begins to move the tasks to other hosts. */
void maintenance_drain(struct sched *s, const struct api_host_maintenance_request *r);
/* NONE or DRAINED: removes the request, if there is one. */
void maintenance_end(struct sched *s, struct str host, enum api_maintenance_mode mode);

/* The request to move a task to another host, within its job's own limits. */
struct gate_request maintenance_request(struct sched *s, const struct task *t);
/* Whether the task stays until others have left its host. `is_due`: the time for the drain is up. */
bool maintenance_defers(struct sched *s, const struct task *t, bool is_due);
/* In this state a task can be stopped; in others it is on its way out. */
#define TASKS_TO_DRAIN (ST(ASSIGNED) | ST(STARTING) | ST(RUNNING) | ST(PARTITIONED))

/* announced.c */
/* Handles EV_INVERSE_OFFERS. */
void maintenance_announced(struct sched *s, const struct sched_event *ev);

#endif
