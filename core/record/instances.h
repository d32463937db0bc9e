/* Which instances a job has. task_is_instance() is the rule. The record stores its result for a service, and so still
 * knows the instances of a job that is stopped: each of them may own a volume. */
#ifndef AURORA_CORE_RECORD_INSTANCES_H
#define AURORA_CORE_RECORD_INSTANCES_H

#include "core/sched/sched_impl.h"

/* Instance ids. */
struct instance_set {
    struct api_range *v; /* in ascending order */
    uint32_t n;
    int32_t count; /* of the ids in all ranges */
};

/* Whether the active task stands for an instance of its job. */
bool task_is_instance(const struct sched *s, const struct task *t);
/* The tasks for which that holds, by instance, in the step's scratch memory. */
struct task_list job_instance_tasks(struct sched *s, const struct api_job_key *key);
/* Their number. `j` may be NULL. */
int32_t job_size(const struct sched *s, const struct job *j);
/* Their ids, in `a`. Visits all tasks only if the ids have gaps. */
struct instance_set job_instances(const struct sched *s, const struct job *j, struct arena *a);

/* A copy in `a`. For a job with one instance per agent, see JobRecord.instanceIds. */
struct instance_set record_instances(const struct api_job_record *r, struct arena *a);
bool record_has_instance(const struct api_job_record *r, int32_t id);

/* One more than the highest id. */
int32_t instance_set_end(const struct instance_set *set);

#endif
