/* What lets an agent download the files of a starting task (mesos/task_files.h).
 *
 * The key that signs the URLs is stored, so that they stay valid through a failover. The URL of a task's secrets is
 * the exception: Mesos's fetcher writes it into the task's stderr, so it works once, and only the leader that launched
 * the task can know whether it has been used. */
#ifndef AURORA_CORE_TASKS_DOWNLOADS_H
#define AURORA_CORE_TASKS_DOWNLOADS_H

#include "core/sched/sched.h"

/* The states in which the fetcher may run. */
#define TASKS_FETCHING (ST(ASSIGNED) | ST(STARTING))

/* Whether the URL of the task's secrets would work. Once false, it stays false. */
bool download_of_secrets_is_open(const struct sched *s, struct str task_id);
/* Closes that URL, and returns whether it was open. */
bool download_of_secrets_take(struct sched *s, struct str task_id);

#endif
