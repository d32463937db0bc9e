/* A task that dies soon after it was started is "flapping": its successors have to wait, each one longer than the last.
 */
#include "core/tasks/flapping.h"

#include "core/tasks/stop_cause.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_messages.h"

#include <math.h>

/* The wait after a failure on a full disk. Without any, launches would fail in a tight loop. */
enum { FULL_DISK_WAIT_MS = 5000 };

int64_t truncated_backoff(struct sched *s, int64_t last, int64_t initial, int64_t max)
{
    int64_t h = last == 0 ? initial : last;
    int64_t next = h + llround(rng_unit(&s->rng) * (double)h);
    return next < max ? next : max;
}

/* A partition, the return from one and a change of health do not make a task young again. */
bool task_has_flapped(const struct sched *s, const struct task *t)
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

static bool follows_full_disk(const struct task *t)
{
    return t->n_events && task_event_facts(&t->events[0])->follows_full_disk;
}

/* Walks through the ancestors of t, without t itself, back to the first one that lived long enough or failed on a full
 * disk. */
static int64_t flapping_penalty(struct sched *s, const struct task *t)
{
    int64_t penalty = 0;
    const struct task *a = store_task(s->store, t->ancestor_id);
    while (a && !follows_full_disk(t) && task_has_flapped(s, a)) {
        int64_t next =
            truncated_backoff(s, penalty, s->config.initial_flapping_task_delay, s->config.max_flapping_task_delay);
        if (next == penalty) break;
        penalty = next;
        t = a;
        a = store_task(s->store, a->ancestor_id);
    }
    return penalty;
}

struct throttle throttle_after(struct sched *s, const struct task *ended)
{
    struct arena *a = &s->step.scratch;
    const struct api_task_config *config = ended->config->api;
    bool is_own_failure = task_stop_cause(ended) == STOP_OWN_FAILURE;
    int32_t delay_ms = config->is_service ? 0 : option_positive(task_option(config, OPTION_RETRY_DELAY));
    if (delay_ms >= MIN_RETRY_DELAY_MS && (is_own_failure || ended->status == API_SCHEDULE_STATUS_FAILED))
        return (struct throttle){ delay_ms, API_TASK_EVENT_NOTE_RETRY_DELAY,
                                  .message = arena_strf(a, MESSAGE_RETRY_DELAY "%d ms", delay_ms) };

    /* The machine is at fault, so the wait does not grow, and the task returns soon after there is space. */
    if (task_has_flapped(s, ended) && task_failed_on_full_disk(s, ended))
        return (struct throttle){ FULL_DISK_WAIT_MS, API_TASK_EVENT_NOTE_PENALTY,
                                  arena_strf(a, "Rescheduled in %d ms: the disk of %.*s was full", FULL_DISK_WAIT_MS,
                                             STR_ARG(ended->slave_host)),
                                  .follows_full_disk = true };

    long long penalty_ms = is_own_failure ? flapping_penalty(s, ended) : 0;
    if (penalty_ms <= 0) return (struct throttle){ 0 };
    return (struct throttle){ penalty_ms, API_TASK_EVENT_NOTE_PENALTY,
                              .message = arena_strf(a, MESSAGE_PENALTY "%lld ms for flapping", penalty_ms) };
}

bool throttle_is_retry_delay(const struct task *t)
{
    return task_last_note(t) == API_TASK_EVENT_NOTE_RETRY_DELAY;
}

/* A task from a backup may have no stored wait. */
int64_t throttle_ms(struct sched *s, const struct task *t)
{
    int64_t stored_ms = t->n_events ? task_event_facts(task_last_event(t))->wait_ms : 0;
    return stored_ms > 0 ? stored_ms : flapping_penalty(s, t);
}
