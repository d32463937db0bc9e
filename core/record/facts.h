/* What a job is now, by its record. An unknown job has no config, and all else is false for it. */
#ifndef AURORA_CORE_RECORD_FACTS_H
#define AURORA_CORE_RECORD_FACTS_H

#include "core/record/record.h"

/* A cron job exists until it is descheduled, a job with one instance per agent until it is stopped or killed, and any
 * other job while one of its tasks is active. */
bool job_exists(const struct sched *s, const struct api_job_key *key);
/* Whether the job is a service or a cron job that should run. */
bool job_is_live(struct sched *s, const struct api_job_key *key);
bool job_runs_batch(struct sched *s, const struct api_job_key *key);
/* Whether a cron job has a run in progress with another config than that of its schedule. */
bool job_runs_other_version(const struct sched *s, const struct api_job_key *key);

/* Whether its active update is one that a release has started. */
bool job_has_released_update(const struct sched *s, const struct api_job_key *key);

/* That of its present version, valid during the step; NULL: it has none. */
const struct api_task_config *job_config(struct sched *s, const struct api_job_key *key);
bool job_has_data(struct sched *s, const struct api_job_key *key);
bool job_is_database(struct sched *s, const struct api_job_key *key);
/* Whether it is a service with data, or was one when it was stopped. */
bool job_is_data_service(struct sched *s, const struct api_job_key *key);

/* `job` is the text of its key. NULL: it belongs to no application. */
const struct api_application_member *job_membership(const struct sched *s, struct str job);

#endif
