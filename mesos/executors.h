/* The executors that tasks may name. They come from flags and from the file of -custom_executor_config.
 *
 *   AuroraExecutor    Thermos. Exists only if thermos_executor_path is set.
 *   CommandExecutor   Not in Aurora. executorConfig.data is a shell command, which Mesos's own command executor runs
 *                     (TaskInfo.command), so that a plain Mesos cluster is enough. It has no overhead.
 *   other names       an ExecutorInfo of the file */
#ifndef AURORA_MESOS_EXECUTORS_H
#define AURORA_MESOS_EXECUTORS_H

#include "core/base/buf.h"
#include "core/launch/plan.h"
#include "core/sched/sched.h"

#include "mesos/mesos.pb-c.h"

#define EXECUTOR_THERMOS "AuroraExecutor"
#define EXECUTOR_COMMAND "CommandExecutor"

struct executor {
    struct str name;
    struct str task_prefix;          /* the executor's id is this prefix and the task's id */
    const Mesos__ExecutorInfo *info; /* without the id; NULL for CommandExecutor */
    Mesos__Volume **volumes;         /* mounted in every container of this executor */
    size_t n_volumes;
    struct launch_policy policy;
};

/* The values of flags. A string is unset if its flag is absent. */
struct executors_config {
    struct str thermos_executor_path, thermos_executor_flags;
    struct str thermos_executor_resources; /* URIs, separated by commas */
    bool thermos_home_in_sandbox, commands_as_executor_user;
    struct launch_policy policy; /* of all executors; its string is not copied */
    milli thermos_cpus, thermos_ram_mb;
    struct str global_container_mounts; /* host:container:ro or :rw, separated by commas; for AuroraExecutor */
    struct str custom_executor_config;  /* content of the file */
};

struct executors;

/* Copies the configuration. ERR_INVALID, with a message for the operator in err_text. */
int executors_new(const struct executors_config *c, struct executors **ret, struct buf *err_text);
void executors_free(struct executors *e);

/* NULL if there is no executor of this name. */
const struct executor *executors_find(const struct executors *e, struct str name);
/* What the core must know about the executors, for sched_config. Valid as long as e. */
struct executor_setting *executors_settings(const struct executors *e, uint32_t *ret_n);

#endif
