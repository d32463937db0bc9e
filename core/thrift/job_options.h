/* Options of batch jobs, cron jobs and updates. They travel as metadata, like those of availability_options.h. */
#ifndef AURORA_CORE_THRIFT_JOB_OPTIONS_H
#define AURORA_CORE_THRIFT_JOB_OPTIONS_H

#include "core/thrift/availability_options.h"

/* In TaskConfig.metadata: milliseconds for which one attempt of a batch task may run. */
#define OPTION_TIME_LIMIT "aurora.time_limit_ms"
/* In TaskConfig.metadata: milliseconds from a failed attempt of a batch task to the next. Less than the minimum counts
 * as absent, since the delay replaces the protection against flapping. */
#define OPTION_RETRY_DELAY "aurora.retry_delay_ms"
#define MIN_RETRY_DELAY_MS 1000
/* In TaskConfig.metadata: the IANA time zone of the cron schedule. */
#define OPTION_TIME_ZONE "aurora.time_zone"
/* In TaskConfig.metadata: 1 if a failed run does not need attention. */
#define OPTION_ONE_OFF "aurora.one_off"
/* In TaskConfig.metadata: 1 if each command leads a process group and a session, 0 if none does. */
#define OPTION_PROCESS_GROUP "aurora.process_group"
/* In TaskConfig.metadata: the name of the signal that replaces SIGTERM for the main process. */
#define OPTION_STOP_SIGNAL "aurora.stop_signal"
/* In TaskConfig.metadata: 1 if UNLIMITED_FAILURES in a check stands for "unlimited". Under any release, Mesos never
 * reaches that number. */
#define OPTION_HEALTH_UNLIMITED "aurora.health.unlimited"
#define UNLIMITED_FAILURES INT32_MAX
/* In TaskConfig.metadata: milliseconds after which an unhealthy instance is restarted. */
#define OPTION_RESTART_AFTER "aurora.health.restart_after_ms"
/* In TaskConfig.metadata: who owns the sandbox and the volume of a Docker task. Without it, the role does. */
#define OPTION_DOCKER_OWNER "aurora.docker.owner"
#define DOCKER_OWNER_EXECUTOR_USER "EXECUTOR_USER"
/* In TaskConfig.metadata: the patterns of the field `allow`, with commas between them. */
#define OPTION_ALLOW "aurora.allow"
/* In TaskConfig.metadata: `pull`, if it concerns only releases. */
#define OPTION_PULL "aurora.pull"
#define PULL_AT_RELEASE "release"
#define PULL_ONCE "once"
/* In JobUpdateRequest.metadata: the number of updated instances after which the update waits for its promotion. */
#define OPTION_CANARY "aurora.canary"
/* In JobUpdateRequest.metadata: how many of a million requests the new version may fail. */
#define OPTION_MAX_ERROR_RATE "aurora.max_errors_per_million"
/* In JobUpdateRequest.metadata, and so in the version: the most extra instances of an update or a drain. */
#define OPTION_SURGE "aurora.surge"
/* In TaskConfig.metadata, as "true": the job has one instance on each eligible agent. Its instanceCount is 1. */
#define OPTION_PER_AGENT "aurora.per_agent"

static inline struct str task_option(const struct api_task_config *task, const char *key)
{
    return task ? metadata_value(task->metadata, task->n_metadata, str_c(key)) : (struct str){ 0 };
}

static inline bool task_is_per_agent(const struct api_task_config *task)
{
    return str_eq(task_option(task, OPTION_PER_AGENT), STR("true"));
}

static inline bool task_has_ports(const struct api_task_config *task)
{
    for (uint32_t i = 0; i < task->n_resources; i++)
        if (task->resources[i].named_port.p) return true;
    return false;
}

static inline bool metadata_is_pull(const struct api_metadata *m)
{
    if (!str_eq(m->key, STR(OPTION_PULL))) return false;
    return str_eq(m->value, STR(PULL_AT_RELEASE)) || str_eq(m->value, STR(PULL_ONCE));
}

static inline bool task_is_one_off(const struct api_task_config *task)
{
    return option_positive(task_option(task, OPTION_ONE_OFF)) > 0;
}

/* Whether a check of the task, which may be NULL, has `failures: unlimited`. */
static inline bool health_check_only_marks(const struct api_task_config *task, const struct api_health_check *check)
{
    if (!check || check->max_consecutive_failures != UNLIMITED_FAILURES) return false;
    return task_option(task, OPTION_HEALTH_UNLIMITED).p != NULL;
}

static inline bool image_is_for_docker(const struct api_task_config *task)
{
    return task->container && task->container->docker;
}

#endif
