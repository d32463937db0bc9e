/* Inside core/maintenance. */
#ifndef AURORA_CORE_MAINTENANCE_MAINTENANCE_IMPL_H
#define AURORA_CORE_MAINTENANCE_MAINTENANCE_IMPL_H

#include "core/replace/replace.h"
#include "core/maintenance/maintenance.h"
#include "core/sched/plan.h"

/* Each of these changes the mode of a host, which must be known. */
/* Its tasks are left alone, also if it was being drained. */
void maintenance_set_mode(struct sched *s, struct str host, enum api_maintenance_mode mode);
/* DRAINING: stores the request and begins to move the tasks to other hosts. */
void maintenance_drain(struct sched *s, const struct api_host_maintenance_request *r);
/* NONE or DRAINED: removes the request, if there is one. */
void maintenance_end(struct sched *s, struct str host, enum api_maintenance_mode mode);

/* In this state a task can be stopped; in others it is on its way out. */
#define TASKS_TO_DRAIN (ST(ASSIGNED) | ST(STARTING) | ST(RUNNING) | ST(PARTITIONED))

/* ---- drain.c ---- */

/* A request without a host and a time, whose default policy keeps nothing running. */
struct api_host_maintenance_request drain_request(int64_t timeout_secs, struct arena *a);
/* Whether neither a task nor an operation is left on the host. */
bool drain_host_is_empty(const struct sched *s, struct str host);
/* When the drain of the host times out, on the monotonic clock. Returns false if it is not being drained. */
bool drain_deadline(struct sched *s, struct str host, int64_t *ret_ms);
/* Whether a host of the same drain still has a task that can move, or has yet to be visited. */
bool drain_has_movable_tasks(const struct sched *s, struct str host);

/* ---- preview.c ---- */

/* It may be called in a later step, and its arguments last only for the call. */
typedef void drain_continuation(struct command *c, const struct api_hosts *hosts,
                                const struct api_host_maintenance_request *request,
                                const struct api_pinned_instances_result *pinned);
/* Makes and settles the plan of a drain, and then goes on unless that has rejected the call. */
void drain_preview(struct command *c, const struct api_hosts *hosts, const struct api_host_maintenance_request *request,
                   drain_continuation *go_on);

/* ---- leaving.c ---- */

/* The order in which tasks leave. */
enum drain_stage {
    DRAIN_MOVABLE,
    DRAIN_DATA,      /* it is down until the maintenance ends, so it runs for as long as others may need it */
    DRAIN_PER_AGENT, /* it serves the other tasks of its host */
};
enum drain_stage drain_stage_of(const struct task *t);
/* Makes or withdraws the wish for the task, by what the drain of its host and Mesos's announcements ask for now. */
void maintenance_visit_task(struct sched *s, const struct task *t);
/* Handles EV_INVERSE_OFFERS. */
void maintenance_announced(struct sched *s, const struct sched_event *ev);

#endif
