/* Questions about the tasks of a job that several verbs ask. */
#ifndef AURORA_ADMIN_CLIENT_LIB_TASKS_H
#define AURORA_ADMIN_CLIENT_LIB_TASKS_H

#include "admin/client/lib/keys.h"
#include "admin/client/lib/rpc.h"

struct tasks {
    struct api_scheduled_task *v; /* by instance; of one instance, the newest first */
    uint32_t n;
};

void tasks_sort(struct tasks *l);
/* Whether the state is one of a task that has not ended. */
bool status_is_active(enum api_schedule_status s);
/* The tasks of a job; of the instances in the key, if it has some. Without their configs' executor data, unless
 * with_data. */
enum status tasks_of_job(struct cluster *c, const struct job_key *key, bool only_active, bool with_data,
                         struct arena *a, struct tasks *ret);

/* A query for the tasks in these states, a set of core/store/task_status.h. */
struct api_task_query tasks_in_states(uint32_t states);
/* The tasks that fit the query, without executor data, in the scheduler's order. */
enum status tasks_query(struct cluster *c, struct api_task_query *q, struct arena *a, struct tasks *ret);

/* Asks getJobStatus. *ret is NULL if the job does not exist. */
enum status job_status_find(struct cluster *c, struct api_job_key job, struct arena *a,
                            const struct api_job_status_result **ret);

/* The amounts of CPUs, RAM, disk and GPUs. `all` may be NULL. */
struct api_resource resources_sum(const struct api_resource_aggregate *all);

/* The newest event of the task; an empty one if it has none. */
const struct api_task_event *task_last_event(const struct api_scheduled_task *t);
/* Waits until the tasks of the job, or of the instances in the key, run (or have ended already), or until all have
 * ended. STATUS_TIMEOUT, without a message, after patience_ms; 0: waits for ever. */
enum status tasks_wait(struct cluster *c, const struct job_key *key, bool until_ended, int64_t patience_ms);
/* The values of --wait-until. */
#define WAIT_UNTIL "PENDING,RUNNING,FINISHED"
enum status tasks_wait_until(struct cluster *c, const struct job_key *key, const char *state);
/* The key with the instances of these tasks. */
struct job_key tasks_instances(const struct job_key *key, const struct tasks *l);
/* Prints "Invalid instance parameter" and returns STATUS_PARAMETER if an instance of the key is not active. */
enum status check_instances(const struct job_key *key, const struct tasks *active);
/* What --dry-run says: "Would kill instances 0-2 of devcluster/www/prod/hello." */
void print_instances_plan(const char *verb, const struct job_key *instances);
/* All jobs that fit the pattern, cluster by cluster, sorted. Asks nothing if the pattern names a single job. */
struct found_job {
    struct cluster *cluster;
    struct api_job_key key;
    const char *text; /* "cluster/role/environment/name" */
    bool may_be_cron;
};
struct job_list {
    struct found_job *v; /* in client.arena */
    uint32_t n;
};
enum status jobs_that_fit(const struct job_pattern *p, struct job_list *ret);

#endif
