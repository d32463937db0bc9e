/* What volumes take of a quota beyond the usage of configs: idle ones (core/store/volume_records.h), and with
 * -volumes_need_quota those of tiers that need no quota otherwise. A volume counts until it is deleted. */
#ifndef AURORA_CORE_QUOTA_IDLE_VOLUMES_H
#define AURORA_CORE_QUOTA_IDLE_VOLUMES_H

#include "core/sched/sched_impl.h"

/* The volumes that these instances would use with this config, and which the quota counts already, less what
 * they have above its `data.size`. The disk is negative for a config that lowers that field. */
struct usage idle_volumes_reused(const struct sched *s, const struct api_task_config *task,
                                 const struct api_range *instances, uint32_t n);

#endif
