/* The names that Mesos sees for the parts of an instance. A member is one of the Mesos tasks of a group: the main
 * process, which has the id of the Aurora task and of the executor, or a sidecar. */
#ifndef AURORA_CORE_LAUNCH_TASK_MEMBERS_H
#define AURORA_CORE_LAUNCH_TASK_MEMBERS_H

#include "core/base/arena.h"

/* Begins the message of a task that a sidecar has ended. The sidecar's name and a colon follow. */
#define MESSAGE_SIDECAR "Sidecar "
/* Begins the id of a short Mesos task that opens or checks a volume. The volume's id follows, and for a check a dot
 * and an id of the attempt. */
#define VOLUME_OPENER_PREFIX "aurora-volume."

/* With an unset sidecar, the id of the main process. */
static inline struct str member_task_id(struct str task_id, struct str sidecar, struct arena *a)
{
    return sidecar.p ? arena_strf(a, "%.*s.%.*s", STR_ARG(task_id), STR_ARG(sidecar)) : arena_str(a, task_id);
}

/* The id of the Aurora task, which has no dot. *ret_sidecar is unset for the main process. */
static inline struct str member_id_split(struct str id, struct str *ret_sidecar)
{
    const char *dot = id.n ? memchr(id.p, '.', id.n) : NULL;
    uint32_t n = dot ? (uint32_t)(dot - id.p) : id.n;
    *ret_sidecar = dot ? (struct str){ dot + 1, id.n - n - 1 } : (struct str){ 0 };
    return (struct str){ id.p, n };
}

#endif
