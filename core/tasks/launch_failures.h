/* Why a task with an image, files, sidecars or mapped ports did not start, where Mesos's message does not say it. */
#ifndef AURORA_CORE_TASKS_LAUNCH_FAILURES_H
#define AURORA_CORE_TASKS_LAUNCH_FAILURES_H

#include "core/sched/sched_impl.h"

/* Sentences that name the likely remedy, such as a flag of the agent. NULL if there is none. */
const char *launch_advice(const struct status_update *u, const struct task *t);
/* Whether an agent has come back without the task's container, as after a reboot. That is not the task's fault. */
bool launch_lost_its_container(const struct status_update *u, const struct task *t, int64_t now_ms);
/* Whether the update says that the agent could not launch a task which asks for so little that its job cannot be the
 * cause. */
bool launch_failed_by_agent(const struct status_update *u, const struct task *t);
/* Whether the task has terminated because Mesos could not download one of its files. */
bool launch_failed_to_fetch(const struct task *t);
/* Whether the update says that the agent lacks the Docker image, and could not pull it. */
bool launch_failed_to_pull(const struct status_update *u);
/* The same for a task that has terminated. */
bool launch_lacked_image(const struct task *t);
/* Whether the task has terminated because its agent or Docker had no disk space to start it. */
bool launch_lacked_space(const struct task *t);
/* Whether the agent could not fetch the task's files from the previous leader, or download_fall_back(), which it calls,
 * has a remedy. Neither is the task's fault. */
bool launch_lost_its_leader(struct sched *s, const struct status_update *u, const struct task *t);

#endif
