#include "mesos/local/master/alarms.h"

void alarm_start(struct timers *ts, struct alarm *a, int64_t at_ms, void (*fn)(void *arg), void *arg)
{
    a->fn = fn;
    a->arg = arg;
    timers_set(ts, &a->timer, at_ms);
}

void alarm_stop(struct timers *ts, struct alarm *a)
{
    timers_cancel(ts, &a->timer);
}

void alarms_run(struct timers *ts, int64_t now_ms, size_t max)
{
    struct timer *t;
    while (max-- && (t = timers_pop(ts, now_ms))) {
        struct alarm *a = (struct alarm *)t;
        a->fn(a->arg);
    }
}
