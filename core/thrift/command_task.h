/* The executor data of a task of CommandExecutor: a shell command, or a JSON object (CommandTask in the IDL) that has
 * the member `command`. */
#ifndef AURORA_CORE_THRIFT_COMMAND_TASK_H
#define AURORA_CORE_THRIFT_COMMAND_TASK_H

#include "core/thrift/thrift.h"

#include "api.gen.h"

/* From SIGTERM to SIGKILL, without killGraceSecs. */
#define COMMAND_TASK_DEFAULT_GRACE_SECS 5

/* Fills in the defaults of a health check. ERR_INVALID, with the reason in err_text unless that is NULL, for an object
 * that is not a valid CommandTask. Whether the task has the ports is for command_task_port() to say. */
int command_task_read(struct str data, struct arena *a, struct api_command_task *ret, struct buf *err_text);

/* Whether the data is a CommandTask as JSON, and not a shell command. */
bool command_task_is_json(struct str data);

bool task_config_has_port(const struct api_task_config *t, struct str name);
/* The environment variable of a named port: "PORT_http_admin" for "http-admin". */
struct str command_task_port_variable(struct str name, struct arena *a);
/* The port of an HTTP or TCP check: the name of a port of the task, or a number. */
bool command_task_port(const struct api_health_check *h, struct str *ret_port);
/* True for a task with an image of any kind. Mesos runs its executor as root on the host. That process inherits the
 * task's environment, and starts command checks without changing to the task's user. */
bool command_task_has_root_executor(const struct api_task_config *t);

#endif
