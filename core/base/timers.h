/* Deadlines in one binary heap, ordered by time and then by when they were set. A timer is a member of the object that
 * it belongs to (container_of finds that); a zeroed one is not set. Anything else that has an order can wait here
 * too: `due_ms` is only compared. */
#ifndef AURORA_CORE_BASE_TIMERS_H
#define AURORA_CORE_BASE_TIMERS_H

#include <stdbool.h>
#include <stdint.h>

struct timer {
    int64_t due_ms;
    uint32_t pos; /* 1 + index in the heap; 0 = not set */
};

struct timers {
    struct timer_entry *heap;
    uint32_t n, cap;
    uint64_t seq;
    /* The first place of the heap is free. Who has been called by a timer often sets the next one, which then goes
     * there and need not pass all the others. */
    bool first_is_free;
};

/* Sets or moves. */
void timers_set(struct timers *ts, struct timer *t, int64_t due_ms);
void timers_cancel(struct timers *ts, struct timer *t);
static inline bool timer_is_set(const struct timer *t)
{
    return t->pos != 0;
}
/* The next one, or NULL. */
struct timer *timers_first(const struct timers *ts);
/* The first deadline; INT64_MAX if no timer is set. */
int64_t timers_next(const struct timers *ts);
/* Removes and returns the first timer that is due at now_ms, or NULL. */
struct timer *timers_pop(struct timers *ts, int64_t now_ms);
/* Frees the heap; the timers belong to their owners. */
void timers_release(struct timers *ts);

#endif
