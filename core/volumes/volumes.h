/* The persistent volumes of instances whose job has `data`.
 *
 *     CREATING   an agent has been chosen
 *     READY      a task has started on it. An offer proves nothing: the master offers it before the agent has it
 *     DELETING   a user has called deleteVolume
 *     DELETED    its agent has made an offer without it
 *
 * Mesos reports no result of RESERVE, CREATE, DESTROY or UNRESERVE. So the intent is stored first, and compared with
 * each offer. Placement sends the operations (core/placement/volumes/data.h). The rules:
 *
 * - A task is launched only on a volume that is in the offer. Mesos offers it as soon as the last task is terminal,
 *   while the agent still destroys the container, and never reports that. So the launch waits for -volume_reuse_delay.
 * - A creation is retried only with the same id on the same agent, where Mesos rejects a second volume.
 * - A volume grows between two tasks, by what its offer lacks, so a retry adds nothing twice. The record has the size
 *   of the last offer. No volume shrinks.
 * - Only a volume whose record says DELETING or DELETED is destroyed. Ids are random, so a record from an old backup
 *   cannot name a newer volume.
 * - A reservation without a volume holds no data, and is always given back.
 * - Records may be missing, after an older leader or a restored backup. The labels of a reservation name its instance,
 *   so an offered volume is adopted. One that is not offered is inferred from the stored tasks. No volume is created
 *   until both have had their chance, while a full agent may hide one, or while an unknown task may hold one. */
#ifndef AURORA_CORE_VOLUMES_VOLUMES_H
#define AURORA_CORE_VOLUMES_VOLUMES_H

#include "core/sched/sched_impl.h"
#include "core/store/volume_records.h"
#include "core/thrift/task_data.h"

extern const struct sched_feature volumes_feature;

/* Asks Mesos for all its tasks, once for each registration. The unknown ones are killed, which frees their volumes. */
void volumes_find_holders(struct sched *s);
/* Why the instance may not get a volume now, in the step's scratch memory; unset: it may. */
struct str volume_creation_obstacle(struct sched *s, const struct config *config, int32_t instance);
/* What the volume lacks of the task's `data.size`; 0: nothing. */
int64_t volume_shortfall_mb(const struct api_persistent_volume *v, const struct api_task_config *task);
/* Whether -volumes_need_quota forbids the config's role so much more in volumes. */
bool volumes_exceed_quota(const struct sched *s, const struct config *config, int64_t more_mb);
/* Stores the intent to create a volume on the offer's agent. */
const struct api_persistent_volume *volume_begin(struct sched *s, const struct config *config, int32_t instance,
                                                 const struct offer *o);
/* A task with this config is launched on the volume, which takes over its quota class. */
void volume_on_launch(struct sched *s, const struct api_persistent_volume *v, const struct config *config);
void volume_mark_deleted(struct sched *s, const struct api_persistent_volume *v);
/* Its disk is gone. If it is the instance's volume, its data is awaited (restore.h). */
void volume_mark_lost(struct sched *s, const struct api_persistent_volume *v);

/* Brings the records in line with the offer. */
void volumes_on_offer(struct sched *s, const struct offer *o);
/* For how much longer processes of its last task may be left on a volume that is offered; 0: there are none. */
int64_t volume_busy_ms(const struct sched *s, const struct api_persistent_volume *v);
/* Ends that wait, for a volume whose last task is known to have left no process. */
void volume_note_unused(struct sched *s, const struct api_persistent_volume *v);
/* Whether Mesos has offered the volume since its last launch, so that no task holds it. */
bool volume_was_offered(const struct sched *s, const struct api_persistent_volume *v);
/* The entry of the offer that is this volume; NULL: none. */
const struct offer_volume *volume_in_offer(const struct api_persistent_volume *v, const struct offer *o);
/* Whether the entry must go back to the agent: a deleted volume, or a reservation without a volume. */
bool volume_is_unwanted(const struct sched *s, const struct offer_volume *offered);

/* The task that runs on the volume, or is on its way to or from it; NULL: none. */
const struct task *volume_user(const struct store *s, const struct api_persistent_volume *v);
/* Whether it is not idle, or its job has no tasks now and would start on it. */
bool volume_is_wanted(const struct store *s, const struct api_persistent_volume *v);
/* The config that tells how the job has used its volumes; NULL: none is left. */
const struct api_task_config *volumes_last_config(const struct store *s, const struct api_job_key *job);
/* Whether a task of another job may hold it. Java Aurora launches tasks on any volume that it is offered. */
bool volume_may_be_taken(const struct sched *s, const struct api_persistent_volume *v);
/* Whether it is reserved for another role than -mesos_role. It can then be neither used nor destroyed. */
bool volume_has_other_role(const struct sched *s, const struct api_persistent_volume *v);

void volume_set_quota_class(struct api_persistent_volume *v, enum quota_class class);
/* Whether volumes of this class count toward the quota of production, although their tasks do not. */
static inline bool volume_needs_quota(const struct sched *s, enum quota_class class)
{
    return s->config.volumes_need_quota && class == QUOTA_NON_PROD_SHARED;
}
/* What the role's volumes add to the usage of its configs in this class. */
int64_t volumes_quota_mb(const struct sched *s, struct str role, enum quota_class class);

#endif
