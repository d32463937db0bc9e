/* What lets an agent download the files of a starting task (mesos/task_files.h).
 *
 * The key that signs the URLs is stored, so that they stay valid through a failover. The URL of a task's secrets is
 * the exception: Mesos's fetcher writes it into the task's stderr, so it works once, and only the leader that launched
 * the task can know whether it has been used. */
#ifndef AURORA_CORE_TASKS_DOWNLOADS_H
#define AURORA_CORE_TASKS_DOWNLOADS_H

#include "core/sched/sched.h"

struct config;

/* The states in which the fetcher may run. */
#define TASKS_FETCHING (ST(ASSIGNED) | ST(STARTING))

/* Stores the key unless there is one. For the launch of a task that is not stored. */
void download_store_key(struct sched *s);

/* Opens the URL of the secrets of a task that is not stored. The caller must close it. */
void download_open(struct sched *s, struct str task_id);
/* Whether the URL of the task's secrets would work. Once false, it stays false. */
bool download_of_secrets_is_open(const struct sched *s, struct str task_id);
/* Closes that URL, and returns whether it was open. */
bool download_of_secrets_take(struct sched *s, struct str task_id);

/* Whether the task will download its secret variables on this host. Otherwise Mesos passes them, or it has none. */
bool download_is_chosen(const struct sched *s, const struct task *t, struct str host);
/* Call it when the task's fetch has failed. Returns whether its agent has not reached us for its variables, and the
 * next task gets them through Mesos: earlier releases ran such a job without that connection. */
bool download_fall_back(struct sched *s, const struct task *t);

/* Agents can verify the server of the downloads only in this period of the wall clock. `text` says so without a final
 * period, and is copied. Until the first call there is no certificate. */
void download_set_certificate(struct sched *s, int64_t from_ms, int64_t until_ms, const char *text);
/* Why a task of this config could not fetch what it needs, now or within ahead_ms; unset if it could. */
struct str download_obstacle(const struct sched *s, const struct config *config, int64_t ahead_ms, struct arena *a);

#endif
