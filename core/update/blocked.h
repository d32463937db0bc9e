/* What keeps a deployment waiting: an old task, or a lack of room, and whose stop would end that. core/placement
 * decides what fits. */
#ifndef AURORA_CORE_UPDATE_BLOCKED_H
#define AURORA_CORE_UPDATE_BLOCKED_H

#include "core/sched/sched_impl.h"

/* Jobs that will be stopped in any case. */
struct leavers {
    const struct api_job_key **v;
    uint32_t n;
};

/* Whether the job cannot go on for lack of room, quota or a secret. */
bool job_is_blocked(struct sched *s, const struct api_job_key *key);
/* A leaver on an agent where the blocked job fits only without the leavers; NULL: stopping them would not help. */
const struct api_job_key *job_find_blocker(struct sched *s, const struct api_job_key *key, struct leavers leavers);
/* Whether the deployment would neither be rejected for quota, nor lose its default surge for lack of room. */
bool job_has_room_now(struct sched *s, const struct api_deploy_request *request);
/* Whether a task of the job has handed its instance over (handover.c), and has not terminated. */
bool job_has_lingering_task(struct sched *s, const struct api_job_key *key);

#endif
