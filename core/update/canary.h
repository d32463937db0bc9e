/* An update with canaries pauses once, when that many instances have passed their watch. The pause is an ordinary one,
 * recognized by its message, so Aurora's clients and older leaders can resume it. */
#ifndef AURORA_CORE_UPDATE_CANARY_H
#define AURORA_CORE_UPDATE_CANARY_H

#include "core/store/store.h"

/* Stored, so it must never change. */
#define MESSAGE_CANARY_PAUSE "The canaries have passed their watch. Promote the update or roll it back."
/* Of the last event of an instance that has not shown whether the version works. Stored too. */
#define AGENT_HAS_LEFT STR("Its agent has left, or is being drained.")
#define AGENT_IS_FULL STR("Its agent has no room for it. It gets the version when there is room.")

static inline bool instance_event_is_skip(const struct api_job_instance_update_event *e)
{
    return str_eq(e->message, AGENT_HAS_LEFT) || str_eq(e->message, AGENT_IS_FULL);
}

/* Whether the update's version may go to instances that the update does not watch: one has passed its watch, and no
 * promotion is due. */
bool canary_has_passed(const struct api_job_update_details *d);
/* How many instances may be updated before the promotion; 0 if there is no such limit, or no longer. */
int32_t canary_limit(const struct api_job_update_details *d);
bool canary_awaits_promotion(const struct api_job_update_details *d);
/* For an update that awaits its promotion: names a canary that is unhealthy or has failed, if there is one. */
struct str canary_report(const struct store *store, const struct api_job_update_details *d, struct arena *a);

#endif
