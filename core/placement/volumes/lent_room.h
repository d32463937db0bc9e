/* The room of a rehearsal (core/platform/backup/transfer/README.md) is only lent to it. */
#ifndef AURORA_CORE_PLACEMENT_VOLUMES_LENT_ROOM_H
#define AURORA_CORE_PLACEMENT_VOLUMES_LENT_ROOM_H

#include "core/sched/sched_impl.h"

/* Whether a pending task or a successor waits for the room of the rehearsal that has this volume. */
bool lent_room_is_wanted(struct sched *s, const struct api_persistent_volume *v);

#endif
