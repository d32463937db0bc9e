/* The checks of a Mesos master, with its error messages. Each function returns true if the check passes, and otherwise
 * appends the reason to err_text. */
#ifndef AURORA_MESOS_LOCAL_VALIDATE_H
#define AURORA_MESOS_LOCAL_VALIDATE_H

#include "mesos/local/master/resources.h"

#include "mesos/scheduler.pb-c.h"

/* Checks the id of a framework, task or executor. */
bool validate_id(const char *id, struct buf *err_text);
/* Checks roles, id and failover_timeout. A failed SUBSCRIBE is answered with the reason. */
bool validate_framework_info(const Mesos__FrameworkInfo *info, struct buf *err_text);
/* Checks that a call has the parts that its type requires. The master drops a failed call without an answer. */
bool validate_call(const Mesos__Scheduler__Call *call, struct buf *err_text);

bool validate_resource_list(Mesos__Resource *const *v, size_t n, struct buf *err_text);
/* Checks the resources of all tasks of an operation. If one is invalid, all tasks fail. */
bool validate_operation(const Mesos__Offer__Operation *op, struct buf *err_text);

enum task_known { TASK_NOT_KNOWN, TASK_KNOWN, TASK_KNOWN_UNREACHABLE };

/* What validate_launch() checks a task against. */
struct launch_context {
    struct res_table *table;
    const char *framework_id;
    const char *agent_id;
    const char *role; /* the role to which the offer was allocated */
    const struct res *available;
    enum task_known (*known)(const char *task_id, void *arg);
    /* Returns the packed ExecutorInfo if the framework runs an executor with this id on the agent. Otherwise unset. */
    struct str (*executor)(const char *executor_id, void *arg);
    void *arg;
};

/* Checks one task of an operation that has passed validate_operation(). On success, *ret_total contains the resources
 * of the task and, if it needs a new one, of its executor. The caller releases it. */
bool validate_launch(const struct launch_context *c, const Mesos__TaskInfo *task, struct res *ret_total,
                     struct buf *err_text);

/* The same for a LAUNCH_GROUP. If it fails, all of its tasks do. */
bool validate_group(const struct launch_context *c, const Mesos__Offer__Operation__LaunchGroup *op,
                    struct res *ret_total, struct buf *err_text);

/* The checks that single tasks and groups have in common. */
bool validate_task_info(const struct launch_context *c, const Mesos__TaskInfo *t, struct buf *err_text);
bool validate_limits(const struct launch_context *c, const Mesos__TaskInfo *t, struct buf *err_text);
bool validate_executor(const struct launch_context *c, const Mesos__ExecutorInfo *e, struct buf *err_text);

/* False if a task of a group has limits of its own, and not those of the whole group. */
bool task_info_shares_cgroups(const Mesos__TaskInfo *t);

/* Appends the bytes by which two ExecutorInfos are compared. They include the framework id that the master fills in. */
void executor_identity(const Mesos__ExecutorInfo *e, const char *framework_id, struct buf *out);

#endif
