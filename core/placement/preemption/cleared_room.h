/* The room that an earlier leader has cleared for a task of a draining host. The drain resumes only when all offers
 * are in, so until then a wait keeps that room from pending tasks. The drain would otherwise preempt a second time. */
#ifndef AURORA_CORE_PLACEMENT_PREEMPTION_CLEARED_ROOM_H
#define AURORA_CORE_PLACEMENT_PREEMPTION_CLEARED_ROOM_H

#include "core/base/map.h"
#include "core/sched/sched_impl.h"

/* `all` begins zeroed. It needs the replay of the PREEMPTING and PENDING tasks. */
void cleared_room_on_task_changed(struct sched *s, struct map *all, const struct task_changed *c);
void cleared_room_release(struct sched *s, struct map *all);

#endif
