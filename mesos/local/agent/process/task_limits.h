/* The limits that a command meets on a real agent, and the words in which the agent reports them. */
#ifndef AURORA_MESOS_LOCAL_TASK_LIMITS_H
#define AURORA_MESOS_LOCAL_TASK_LIMITS_H

#include "core/base/buf.h"
#include "mesos/local/agent/process/guard.h"
#include "mesos/local/master/master.h"

/* Whether Linux would reject the argument in which the command executor passes a command and its whole environment,
 * as NAME=value, to its launcher. */
bool launch_argument_too_long(const Mesos__CommandInfo *command, char *const *environment);

struct task_limits {
    uint64_t memory_bytes; /* 0: none */
    double cpus;           /* 0: none */
    double requested_cpus;
    int oom_score_adj;
};

/* Those of the task's cgroup: its limits or else its request, and what its executor adds. */
struct task_limits task_limits_of(const struct task *t, const Mesos__TaskInfo *info);

uint64_t session_memory_bytes(const struct memory_census *c, int session);
/* Appends the message of the isolator cgroups/mem. */
void memory_limit_text(uint64_t limit_bytes, uint64_t used_bytes, struct buf *message);

#endif
