/* What the commands on jobs check before they change anything. A check that fails has already filled in the answer. */
#ifndef AURORA_CORE_JOBS_CHECKS_H
#define AURORA_CORE_JOBS_CHECKS_H

#include "core/jobs/validate.h"
#include "core/record/facts.h"
#include "core/sched/command.h"

/* The caller's name, "UNSECURE" without authentication. */
struct str command_user(const struct command *c);

/* A valid, normalized copy of the job that the client sent. NULL, after an answer with `prefix` and the reason, if it
 * is not valid. */
struct api_job_configuration *job_accept(struct command *c, const struct api_job_configuration *sent,
                                         const char *prefix);
/* Validates a normalized task that comes without a job, and fills in its defaults. */
bool task_accept(struct command *c, struct api_task_config *task, int32_t instance_count);
/* The stored form of a valid config, with a reference. NULL, after an answer, if it cannot be stored. */
struct config *config_accept(struct command *c, const struct api_task_config *task);
/* Whether this process leads, and the job is neither being created nor updated. */
bool job_not_updating(struct command *c, const struct api_job_key *key);
/* The same, and there is room for one more long command. */
bool job_may_change(struct command *c, const struct api_job_key *key);
/* The message for a change of a job update is not too long. */
bool audit_message_ok(struct command *c, struct str message);
/* Whether no other request is in the middle of changing the job's tasks. */
bool job_is_settled(struct command *c, const struct api_job_key *key);
/* -max_tasks_per_job */
bool job_size_ok(struct command *c, int64_t instances);

/* The key is valid, the store is ready, and it has something of the job, if only a version. */
bool job_is_known(struct command *c, const struct api_job_key *key);
/* Returns false, with an error in the response, if job_exists(). */
bool job_is_new(struct command *c, const struct api_job_key *key);
/* The active tasks of a job, by instance, in the step's scratch memory; if n > 0, only those with these instance ids.
 */
struct task_list job_active_tasks(struct sched *s, const struct api_job_key *key, const int32_t *ids, uint32_t n);

/* Kills all active tasks of a job for a feature, in later steps (cmd_jobs.c). `planned` is stored as the cause of the
 * stops; 0: a user has asked for them. */
void job_kill(struct sched *s, const struct api_job_key *key, struct str message, const char *cause,
              enum api_stop_cause planned);

/* unplaceable.c */
/* Returns false, with an error in the response, if -reject_unplaceable_jobs is set and it is certain that an instance
 * of this valid job could never start. A job that only has to wait for other tasks is allowed. */
bool job_can_be_placed(struct command *c, const struct api_job_configuration *job);

/* docker_owner.c */
/* For every call: gives the task -executor_user if its job has had that owner. */
void docker_owner_keep(struct command *c, struct api_task_config *task);
/* For a job file: also if the role has owned nothing of the job. The task need not be valid. */
void docker_owner_choose(struct command *c, struct api_task_config *task);

#endif
