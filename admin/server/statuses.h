/* Status updates on their way from Mesos into the scheduler. Those that one pass of the loop brings are stepped
 * together: one step, one group of operations, one release of effects for many updates (Aurora:
 * max_status_update_batch_size). */
#ifndef AURORA_ADMIN_SERVER_STATUSES_H
#define AURORA_ADMIN_SERVER_STATUSES_H

#include "core/base/limits.h"
#include "core/sched/sched.h"

struct statuses {
    struct arena arena;
    struct status_update *v; /* a queue: [at, n) */
    uint32_t at, n, cap;
    uint32_t max;
};

/* max: how many may be collected, at least 1. LIMIT_STATUS_BATCH is the upper limit. */
void statuses_init(struct statuses *s, int64_t max);
void statuses_release(struct statuses *s);
/* Copies the updates of ev, which is of type EV_STATUS. */
void statuses_add(struct statuses *s, const struct sched_event *ev);
static inline uint32_t statuses_waiting(const struct statuses *s)
{
    return s->n - s->at;
}
/* An event with the first updates that wait, as many as may be stepped together. */
struct sched_event statuses_event(const struct statuses *s);
/* The first n have been stepped. */
void statuses_remove(struct statuses *s, uint32_t n);

#endif
