/* The active job updates, and the work on those that are rolling. For core/update only. */
#ifndef AURORA_CORE_UPDATE_ENGINE_H
#define AURORA_CORE_UPDATE_ENGINE_H

#include "core/replace/wait_kind.h"
#include "core/sched/sched_impl.h"

/* Stores the event, whose state must be allowed, and begins or ends the work on the update. It may repeat the present
 * state if it has whenBlocked. */
void update_apply_event(struct sched *s, const struct api_job_update_details *d, struct api_job_update_event e);

/* Moves an active update to this state, if that transition is allowed. */
void update_steer(struct sched *s, const struct api_job_update_details *d, enum api_job_update_status to,
                  struct str user, struct str message);

/* Whether the update depends on pulses, and the last one is too long ago. */
bool update_misses_pulse(const struct sched *s, const struct api_job_update_details *d);
/* Returns false if the update is not active or needs no pulses. */
bool update_pulse(struct sched *s, const struct api_job_update_key *key);

/* What the update is waiting for, as a sentence; unset if it has ended, or if this process does not lead. */
struct str update_waiting_for(const struct sched *s, const struct api_job_update_details *d, struct arena *a);
/* Whether the job has a rolling update that is stuck. */
bool update_is_stuck(const struct sched *s, const struct job *j);
/* Whether the job has an update of a release after which no old task serves, and whose new tasks have started well. */
bool update_has_started_well(const struct sched *s, const struct job *j);
/* What the job's active update is waiting for. */
struct wait_state update_wait(const struct sched *s, const struct job *j);

/* Removes the statistics of a job that has no tasks any more. */
void update_remove_stats(struct sched *s, const struct api_job_key *job);

/* ---- for the updaters ---- */

struct active_update;
/* Its updater has something to do. */
void update_wake(struct sched *s, struct active_update *a);

/* ---- events.c ---- */

/* Stores that the update has a new state. user and message may be unset. */
void update_event(struct sched *s, const struct api_job_update_details *d, struct api_job_update_event e);
/* `note` may be 0. The event gets its message. */
void update_instance_event(struct sched *s, const struct api_job_update_details *d, int32_t instance,
                           enum api_job_update_action action, enum api_update_event_note note);

/* Creates the counters, so that they are 0 before the first event. */
void update_events_init(struct sched *s);
/* That of the latest event that has one; 0 for an update that startJobUpdate or an earlier release has begun. */
int update_when_blocked(const struct api_job_update_details *d);

#endif
