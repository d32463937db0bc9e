/* A task that dies soon after it was started is "flapping": its successors have to wait, each one longer than the last.
 */
#include "core/sched/sched_impl.h"
#include "core/sched/stop_cause.h"

#include <math.h>

int64_t truncated_backoff(struct sched *s, int64_t last, int64_t initial, int64_t max)
{
    int64_t h = last == 0 ? initial : last;
    int64_t next = h + llround(rng_unit(&s->rng) * (double)h);
    return next < max ? next : max;
}

/* Whether t failed by itself soon after it got as far as it did. A partition, the return from one and a change of
 * health do not make a task young again. */
static bool flapped(const struct sched *s, const struct task *t)
{
    if (task_stop_cause(t) != STOP_OWN_FAILURE) return false;

    uint32_t seen = 0;
    int64_t active_ms = INT64_MIN;
    for (uint32_t i = 0; i < t->n_events; i++) {
        const struct task_event *e = &t->events[i];
        if (!status_in(e->status, TASKS_ACTIVE & ~ST(PARTITIONED) & ~seen)) continue;
        seen |= STATUS_BIT(e->status);
        if (e->timestamp_ms > active_ms) active_ms = e->timestamp_ms;
    }
    return seen && task_last_event_ms(t) - active_ms < s->config.flapping_task_threshold;
}

/* Walks through the ancestors of t, without t itself, back to the first one that lived long enough. */
int64_t flapping_penalty(struct sched *s, const struct task *t)
{
    int64_t penalty = 0;
    const struct task *a = store_task(s->store, t->ancestor_id);
    while (a && flapped(s, a)) {
        int64_t next =
            truncated_backoff(s, penalty, s->config.initial_flapping_task_delay, s->config.max_flapping_task_delay);
        if (next == penalty) break;
        penalty = next;
        a = store_task(s->store, a->ancestor_id);
    }
    return penalty;
}
