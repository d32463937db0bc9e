/* Quota: what the production tasks of a role may use together. Tasks for dedicated hosts do not count.
 *
 * Each check answers the command with INVALID_REQUEST and the missing resources, and returns false, if the role's quota
 * does not suffice. Configurations must be in storage form. */
#ifndef AURORA_CORE_QUOTA_QUOTA_H
#define AURORA_CORE_QUOTA_QUOTA_H

#include "core/sched/command.h"

/* For `n` more instances of a job that is not a cron job. They are those of `ids` that have no active task. */
bool quota_allows_instances(struct command *c, const struct api_task_config *task, int64_t n,
                            const struct api_range *ids, uint32_t n_ids);
/* For the update of a job, which takes the place of one that is in progress. */
bool quota_allows_update(struct command *c, const struct api_job_update *update);
/* For a new cron template, which takes the place of the job's present one. */
bool quota_allows_cron(struct command *c, const struct api_job_configuration *job);

/* Whether the job's update may replace a task now. Either side may be NULL. This check has no command to reject. */
bool quota_allows_step(struct sched *s, const struct job *j, const struct task *present, const struct config *target);

/* Whether the role has the quota for n more tasks that no command has asked for. */
bool quota_has_room(const struct sched *s, const struct config *config, int64_t n);
/* The same if the role used this much in addition. */
bool quota_has_room_beside(const struct sched *s, const struct config *config, int64_t n, struct usage taken);

/* What a role uses in a class. Jobs that are being created, and the replacements of tasks that an update has killed,
 * count as if they were there: together they must not exceed the quota either. */
struct usage quota_used(const struct sched *s, struct str role, enum quota_class class);
/* Zero for NULL, which is the quota of a role that has none. */
struct usage quota_amount(const struct api_resource_aggregate *quota);

/* What volumes take of a quota beyond the usage of configs: idle ones (core/store/volume_records.h), and with
 * -volumes_need_quota those of tiers that need no quota otherwise. A volume counts until it is deleted.
 *
 * Returns the volumes that these instances would use with this config, and which the quota counts already, less what
 * they have above its `data.size`. The disk is negative for a config that lowers that field. */
struct usage idle_volumes_reused(const struct sched *s, const struct api_task_config *task,
                                 const struct api_range *instances, uint32_t n);

/* usage_stats.c */
extern const struct sched_feature usage_stats_feature;
void usage_stats_role_changed(struct sched *s, struct str role);

/* cmd_quota.c */
/* An amount for the response of c. */
struct api_resource_aggregate *quota_aggregate(struct command *c, struct usage u);
void cmd_get_quota(struct command *c);
void cmd_set_quota(struct command *c);

#endif
