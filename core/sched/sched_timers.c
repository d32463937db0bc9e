/* Timers of the engine: one heap for each of enum timer_needs. */
#include "core/base/limits.h"
#include "core/sched/sched_impl.h"

void sched_timer_set(struct sched *s, struct sched_timer *t, enum timer_needs needs, int64_t delay_ms,
                     sched_timer_fn fire)
{
    sched_timer_cancel(s, t);
    if (delay_ms < 0) delay_ms = 0;
    if (delay_ms > LIMIT_TIMER_DELAY_MS) delay_ms = LIMIT_TIMER_DELAY_MS;
    t->needs = needs;
    t->fire = fire;
    timers_set(&s->timers[needs], &t->timer, s->mono_ms + delay_ms);
}

void sched_timer_cancel(struct sched *s, struct sched_timer *t)
{
    timers_cancel(&s->timers[t->needs], &t->timer);
}

/* The heap with the earliest deadline, of those that may run now. */
static struct timers *next_heap(const struct sched *s)
{
    struct timers *first = (struct timers *)&s->timers[TIMER_NEEDS_NOTHING];
    struct timers *framework = (struct timers *)&s->timers[TIMER_NEEDS_FRAMEWORK];
    return s->registered && timers_next(framework) < timers_next(first) ? framework : first;
}

int64_t sched_timers_next(const struct sched *s)
{
    return timers_next(next_heap(s));
}

bool sched_timers_run_one(struct sched *s)
{
    struct timer *t = timers_pop(next_heap(s), s->mono_ms);
    if (!t) return false;
    struct sched_timer *st = container_of(t, struct sched_timer, timer);
    if (st->fire) st->fire(s, st);
    return true;
}
