/* How long the successor of a task waits before it becomes pending. The wait is decided once, and stored in the
 * successor's THROTTLED event, so that every leader keeps what was announced. */
#ifndef AURORA_CORE_TASKS_FLAPPING_H
#define AURORA_CORE_TASKS_FLAPPING_H

#include "core/sched/sched_impl.h"

struct throttle {
    int64_t ms; /* 0: the task need not wait, and the other fields are unset */
    enum api_task_event_note note;
    struct str message;     /* in the step's scratch arena */
    bool follows_full_disk; /* core/tasks/full_disks.c */
};
/* For the successor of a terminal task. */
struct throttle throttle_after(struct sched *s, const struct task *ended);
/* The whole wait of a THROTTLED task. */
int64_t throttle_ms(struct sched *s, const struct task *t);
/* Whether a THROTTLED task waits for the retry delay of its job, and not because it is flapping. */
bool throttle_is_retry_delay(const struct task *t);
/* Whether t failed by itself soon after it got as far as it did. */
bool task_has_flapped(const struct sched *s, const struct task *t);

/* full_disks.c */
extern const struct sched_feature full_disks_feature;

/* For a task that has terminated in this step. */
bool task_failed_on_full_disk(const struct sched *s, const struct task *t);

#endif
