/* For core/volumes/ only. */
#ifndef AURORA_CORE_VOLUMES_VOLUMES_IMPL_H
#define AURORA_CORE_VOLUMES_VOLUMES_IMPL_H

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/base/uuid.h"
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
    struct map idle;           /* struct idle_volume */
    struct sched_timer sweep;  /* set while there may be records of deleted volumes */
    struct map measured;       /* struct measured_volume; the oldest report comes first */
    struct sched_timer expiry; /* of those */
};

/* The last check of an idle volume (volume_check.h). Zero-initialized. */
struct volume_check {
    enum { CHECK_NONE, CHECK_RUNNING, CHECK_PASSED, CHECK_FAILED } state;
    char attempt[UUID_SIZE]; /* ends the id of its task */
    struct buf script;       /* the result holds only for this one */
    struct buf failure;      /* of the last attempt that has ended, for the job's users; empty: none */
    int64_t backoff_ms;
    int64_t retry_ms; /* on the monotonic clock; while it runs, when its result counts as lost */
};

/* volume_check.c */
void volume_check_release(struct volume_check *check);
/* Takes the result of a check from an update of its task, and ignores other updates. */
void volume_check_on_status(struct sched *s, const struct status_update *u);

/* volume_use.c */
void volume_use_on_report(struct sched *s, struct str lines);
/* The record has been saved. */
void volume_use_on_record(struct sched *s, const struct api_persistent_volume *v);

/* volumes.c */
/* The volume has been offered, and may be used after busy_ms. Only the first call since its last launch counts. */
void volume_note_idle(struct sched *s, struct str id, int64_t busy_ms);
/* NULL unless the volume has been offered since its last launch. */
struct volume_check *volume_check_of(const struct sched *s, struct str id);
/* Stores a copy, with the present time as that of its last change. */
const struct api_persistent_volume *volume_save(struct sched *s, struct api_persistent_volume v);
/* Stores the record as it is. It must be in the step's scratch memory. */
void volume_record(struct sched *s, struct api_persistent_volume *v);
void volume_forget(struct sched *s, const struct api_persistent_volume *v);
/* A record with a new id and no state. */
struct api_persistent_volume volume_draft(struct sched *s, const struct config *config, int32_t instance);
/* Gives up the task that awaits the volume's agent, if the volume has been offered. Mesos never reports the tasks of an
 * agent that returns with a new id. */
void volume_dismiss_user(struct sched *s, const struct api_persistent_volume *v);
/* The agent of the task has reported that it has started. */
void volume_on_task_started(struct sched *s, const struct task *t);
/* Brings the inherited records up to date, and removes those of deleted volumes in due time. */
void volumes_sweep(struct sched *s, struct sched_timer *t);
/* Forgets which volumes have been offered. */
void volumes_forget_offers(struct sched *s);

#endif
