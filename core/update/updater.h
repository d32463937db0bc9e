/* One direction of a job update. An updater changes the instances group by group, in small pieces of work.
 *
 * All that it knows follows from the stored update with its events and from the stored tasks. A new updater therefore
 * goes on where the last one has stopped, be it after a pause, after a fail-over, or after Java Aurora has led. */
#ifndef AURORA_CORE_UPDATE_UPDATER_H
#define AURORA_CORE_UPDATE_UPDATER_H

#include "core/replace/wait_kind.h"
#include "core/sched/sched_impl.h"

struct active_update; /* core/update/engine.h */
struct updater;

/* The update must stay stored as long as the updater exists. Returns NULL if its strategy is not valid. */
struct updater *updater_new(struct sched *s, const struct api_job_update_details *d, bool forward, int when_blocked,
                            struct active_update *owner);
void updater_free(struct sched *s, struct updater *u);

enum updater_progress {
    UPDATER_BUSY,          /* there is more to do at once */
    UPDATER_WAITS,         /* until it calls update_wake() */
    UPDATER_PAUSES,        /* the next group must wait until somebody resumes the update */
    UPDATER_CANARIES_DONE, /* the other instances must wait for the promotion */
    UPDATER_DONE,
    UPDATER_FAILED, /* too many instances have failed, or, on the way forward, the progress deadline has passed */
};
/* Looks at one instance, or at a few events, and acts on them. */
enum updater_progress updater_work(struct sched *s, struct updater *u);
/* After UPDATER_FAILED: whether a rollback follows, and the message of the update's event. */
bool updater_rolls_back(struct sched *s, const struct updater *u);
struct str updater_failure(const struct sched *s, const struct updater *u, struct arena *a);
/* Describes the first few instances in progress; unset if there are none. */
struct str updater_waiting_for(const struct sched *s, const struct updater *u, struct arena *a);
/* Whether it cannot even ask the gate, for lack of a secret, of quota or of room. */
bool updater_is_stuck(const struct updater *u);
/* How many instances the job should have now, for its availability limits. */
int64_t updater_size_at_gate(const struct sched *s, const struct updater *u, int64_t final_size);

/* The task of an instance has changed. */
void updater_task_changed(struct sched *s, struct updater *u, const struct task *t);
/* See update_has_started_well() and update_wait(). */
bool updater_has_started_well(const struct sched *s, const struct updater *u);
struct wait_state updater_wait(const struct sched *s, const struct updater *u);

#endif
