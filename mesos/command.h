/* What Mesos's command executor is told about a task besides its command. */
#ifndef AURORA_MESOS_COMMAND_H
#define AURORA_MESOS_COMMAND_H

#include "mesos/process.h"

/* The ports of the task as PORT0, PORT1, ..., PORT_<name> and PORTS. NULL if it has none. */
Mesos__Environment *command_port_environment(const struct task *t, struct arena *a);
/* The ports, the identity of the task, and with VARIABLES_FROM_MESOS the variables of the process. */
Mesos__Environment *command_environment(const struct process *p, struct arena *a);
/* NULL: the default of the agent. */
Mesos__KillPolicy *command_kill_policy(const struct api_command_task *c, struct arena *a);
/* A command check runs `script`, as the same user and in the same environment as `task_command`. NULL: no check. */
Mesos__HealthCheck *command_health_check(const struct process *p, struct str script,
                                         const Mesos__CommandInfo *task_command, struct arena *a);
/* Adds the secret variables of the process, after command_health_check(). */
void command_add_secrets(Mesos__CommandInfo *m, const struct process *p, struct arena *a);

#endif
