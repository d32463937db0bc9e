/* Obtains the values of secrets before a group's tasks are placed. While one is missing, the tasks stay PENDING and
 * preempt nothing. Values live only in the pending group and in its launches, never in the store.
 *
 * One read is in flight at a time, so a directory that hangs occupies one thread at most. */
#ifndef AURORA_CORE_PLACEMENT_SECRETS_H
#define AURORA_CORE_PLACEMENT_SECRETS_H

#include "core/sched/sched_impl.h"

struct group;

struct group_secrets {
    struct secret_list list;
    struct str error; /* of the last read; unset: it succeeded */
    struct arena arena;
    int64_t fresh_until_ms;
    bool unused;               /* no attempt has used the last read */
    struct group *prev, *next; /* in the queue; prev is NULL outside it */
};

struct secret_reads {
    struct group *queue;
    struct group *reading; /* the head of the queue while it is read; NULL if that group is gone */
    uint64_t id;
    struct sched_timer timeout; /* set while a read is in flight */
};

/* Whether the group may be placed now. If not, a read is queued, whose success wakes the group. */
bool secrets_ready(struct sched *s, struct group *g);
void secrets_on_read(struct sched *s, const struct secret_read *result);
void secrets_forget_group(struct sched *s, struct group *g);

#endif
