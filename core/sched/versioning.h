/* Records a version whenever a job is created, updated, scheduled or scaled, and prunes the versions of jobs of which
 * nothing else is stored. */
#ifndef AURORA_CORE_SCHED_VERSIONING_H
#define AURORA_CORE_SCHED_VERSIONING_H

#include "core/sched/command.h"
#include "core/store/job_versions.h"

extern const struct sched_feature versioning_feature;

/* A job of n such tasks. It points to the task. */
struct api_job_configuration job_of_tasks(const struct api_task_config *task, int32_t n);

/* The version that the command deploys, without its number. It points into the job and the command's arguments. */
struct api_stored_job_version *version_draft(struct command *c, struct api_job_configuration job);
/* Gives the draft the next number, and stores it. */
void version_record(struct sched *s, struct api_stored_job_version *draft);
/* The same for a prepared transaction: returns the operation in storage form, or NULL if there is nothing to store. */
struct api_op *version_op(const struct sched *s, struct api_stored_job_version *draft, struct arena *a);
/* To be called before a deployment changes the job. If the job is not its current version, as after an upgrade from
 * Aurora or after addInstances, its present state is recorded, so that the deployment can be reverted. */
void version_record_baseline(struct sched *s, const struct api_job_key *key);
/* Marks the version of an update that has terminated without success. */
void version_record_failure(struct sched *s, const struct api_job_update_key *update, enum api_job_update_status how);

/* The newest version that was not rolled back, or NULL. */
const struct api_stored_job_version *version_current(const struct job_versions *all);
bool version_matches(const struct api_stored_job_version *v, const struct api_job_configuration *job);

/* The cron template, or else the instances that are not being killed. job.task_config is NULL if there is neither. */
struct deployed_job {
    struct api_job_configuration job;
    bool is_mixed; /* the instances have several configs; job.task_config is one of them */
};
struct deployed_job job_as_deployed(const struct sched *s, const struct api_job_key *key);

#endif
