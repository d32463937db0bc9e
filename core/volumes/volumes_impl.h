/* For core/volumes/ only. */
#ifndef AURORA_CORE_VOLUMES_VOLUMES_IMPL_H
#define AURORA_CORE_VOLUMES_VOLUMES_IMPL_H

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/volumes/volumes.h"

struct volumes {
    struct store_walk walk;   /* through the tasks that this leader has inherited */
    struct sched_timer infer; /* set until the walk is over */
    int64_t searched_ms;      /* when offers and unknown tasks will have been reported; 0: Mesos has not been asked */
    struct map unknown_tasks; /* struct unknown_task */
    uint32_t n_awaited;       /* unknown tasks whose termination the search waits for */
    struct {
        struct sched_timer timer; /* set until no full agent can hide a volume */
        struct buf passed;        /* the last host that hides none; empty: none so far */
        struct buf silent;        /* the next host, while the search waits for its offer; else empty */
    } hosts;
    struct map idle;          /* struct idle_volume */
    struct sched_timer sweep; /* set while there may be records of deleted volumes */
};

/* volumes.c */
/* Stores a copy, with the present time as that of its last change. */
const struct api_persistent_volume *volume_save(struct sched *s, struct api_persistent_volume v);
void volume_forget(struct sched *s, const struct api_persistent_volume *v);
/* A record with a new id and no state. */
struct api_persistent_volume volume_draft(struct sched *s, const struct config *config, int32_t instance);
/* The agent of the task has reported that it has started. */
void volume_on_task_started(struct sched *s, const struct task *t);
/* Brings the inherited records up to date, and removes those of deleted volumes in due time. */
void volumes_sweep(struct sched *s, struct sched_timer *t);
/* Forgets which volumes have been offered. */
void volumes_forget_offers(struct sched *s);

#endif
