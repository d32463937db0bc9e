/* Which of two holds on an agent is served first if they do not fit together. */
#ifndef AURORA_CORE_PLACEMENT_FIT_HOLD_ORDER_H
#define AURORA_CORE_PLACEMENT_FIT_HOLD_ORDER_H

#include "core/placement/fit/holds.h"

/* A total order, so that holds which do not fit together never wait for each other. */
bool hold_comes_before(const struct hold *a, const struct hold *b);
/* Whether the first hold is that of an instance that returns to its place, and the second that of a newcomer which
 * could not preempt it: a wait, a rollback, or a successor that is larger or from another host. If the newcomer lacks a
 * part of its room, it must not make up for that there. */
bool hold_returns_before(const struct hold *place, const struct hold *other);
/* In a group, too, a newcomer leaves an instance its place. That one would otherwise take the place of a third. */
bool hold_is_used_before(const struct hold *a, const struct hold *b);

#endif
