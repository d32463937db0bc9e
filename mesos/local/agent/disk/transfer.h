/* The scheduler's tasks that need aurora-volume, which mesos-local has built in. */
#ifndef AURORA_MESOS_LOCAL_AGENT_TRANSFER_H
#define AURORA_MESOS_LOCAL_AGENT_TRANSFER_H

#include "mesos/local/agent/container/engine.h"
#include "mesos/local/agent/run.h"

/* With this first argument, mesos-local is aurora-volume. */
#define TRANSFER_MODE "--as-aurora-volume"

/* For such a task, replaces `argv`, fills the empty `env`, and returns true. */
bool transfer_command(const struct run *run, const struct engine *engine, struct words *argv, struct words *env);

#endif
