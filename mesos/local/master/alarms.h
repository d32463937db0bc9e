/* Functions that are called at a given time. The time comes from the caller, so that tests can run on virtual time. */
#ifndef AURORA_MESOS_LOCAL_ALARMS_H
#define AURORA_MESOS_LOCAL_ALARMS_H

#include "core/base/timers.h"

#include <stddef.h>

/* A member of the object that it belongs to. A zeroed alarm is not set. It must be stopped before its memory is
 * freed. */
struct alarm {
    struct timer timer; /* first, so that the timer's address is the alarm's */
    void (*fn)(void *arg);
    void *arg;
};

/* Sets or moves the alarm: alarms_run() calls fn once, at or after at_ms. */
void alarm_start(struct timers *ts, struct alarm *a, int64_t at_ms, void (*fn)(void *arg), void *arg);
void alarm_stop(struct timers *ts, struct alarm *a);
static inline bool alarm_is_set(const struct alarm *a)
{
    return timer_is_set(&a->timer);
}
/* Calls the functions that are due at now_ms, at most `max`, including those that they set for now or earlier. */
void alarms_run(struct timers *ts, int64_t now_ms, size_t max);

#endif
