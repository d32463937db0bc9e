/* The executor data of a task of CommandExecutor: a shell command, or a JSON object (CommandTask in the IDL).
 *
 * An older leader would pass an object with unknown fields to the shell. A task that needs this release therefore has
 * the executor name COMMAND_EXECUTOR_V2: older leaders load it, and cannot launch it. jobspec_name_executor() chooses
 * the name; all other code treats the two alike. */
#ifndef AURORA_CORE_THRIFT_COMMAND_TASK_H
#define AURORA_CORE_THRIFT_COMMAND_TASK_H

#include "core/thrift/thrift.h"

#include "api.gen.h"

#define COMMAND_EXECUTOR STR("CommandExecutor")
#define COMMAND_EXECUTOR_V2 STR("CommandExecutorV2")

/* The name under which an executor is configured. */
static inline struct str executor_configured_name(struct str name)
{
    return str_eq(name, COMMAND_EXECUTOR_V2) ? COMMAND_EXECUTOR : name;
}
/* x may be NULL. */
static inline bool executor_runs_command(const struct api_executor_config *x)
{
    return x && str_eq(executor_configured_name(x->name), COMMAND_EXECUTOR);
}
/* Empty if x is NULL. The arena gets the bytes if they have to be joined. */
static inline struct str executor_data(const struct api_executor_config *x, struct arena *a)
{
    return x ? long_str_join(x->data, a) : STR("");
}
/* x may be NULL. */
static inline size_t executor_data_bytes(const struct api_executor_config *x)
{
    return x ? x->data.str.n : 0;
}
/* Whether the task may have the fields that 0.2.0 lacks. Without decoding anything, so other jobs pay nothing. */
static inline bool task_is_extended(const struct api_task_config *t)
{
    return t->executor_config && str_eq(t->executor_config->name, COMMAND_EXECUTOR_V2);
}

/* From SIGTERM to SIGKILL, without killGraceSecs. */
#define COMMAND_TASK_DEFAULT_GRACE_SECS 5
/* Without maxConsecutiveFailures. */
enum { CHECK_DEFAULT_FAILURES = 2 };

/* Fills in the defaults of a health check. ERR_INVALID, with the reason in err_text unless that is NULL, for an object
 * that is not a valid CommandTask. Whether the task has the ports is for command_task_port() to say. */
int command_task_read(struct str data, struct arena *a, struct api_command_task *ret, struct buf *err_text);

/* Decodes the data of an extended task. Returns false, with *ret zeroed, for any other task and for invalid data. */
bool command_task_read_extended(const struct api_task_config *t, struct arena *a, struct api_command_task *ret);
/* What a sidecar runs, in the form of a main process. It has no ports and no kill grace period. */
struct api_command_task command_task_of_sidecar(const struct api_sidecar *s);
/* The details of a named port, or NULL if it has none. */
const struct api_port_details *command_task_port_details(const struct api_command_task *c, struct str name);
/* Whether a port is mapped, which gives the task a network of its own. */
bool command_task_maps_ports(const struct api_command_task *c);
/* The port to listen on, for $PORT_name, %port:NAME% and health checks: the container port if there is one. */
int32_t command_task_listen_port(const struct api_command_task *c, struct str name, int32_t host_port);

/* Whether the data is a CommandTask as JSON, and not a shell command. */
bool command_task_is_json(struct str data);

bool task_config_has_port(const struct api_task_config *t, struct str name);
/* The environment variable of a named port: "PORT_http_admin" for "http-admin". */
struct str command_task_port_variable(struct str name, struct arena *a);
/* The port of an HTTP or TCP check: the name of a port of the task, or a number. */
bool command_task_port(const struct api_health_check *h, struct str *ret_port);

/* Whether it is a command check, with or without a shell. It may be NULL. */
static inline bool check_runs_command(const struct api_health_check *check)
{
    return check && (check->command.p || check->has_arguments);
}
/* Whether the check of the main process or of a sidecar passes the test. */
bool command_task_has_check(const struct api_command_task *command, bool (*test)(const struct api_health_check *));

/* At a launch, it separates the path of a check from its headers: core/launch/check_headers.h. */
#define CHECK_HEADERS_MARK "#aurora-headers="
/* Whether the check of the main process or of a sidecar has `headers`. */
bool command_task_has_check_headers(const struct api_command_task *command);
/* The index of the header with this name, in any letter case; -1: there is none. */
int http_check_find_header(const struct api_http_check *http, struct str name);
/* The rule that the headers break, as in "must have ...", or NULL. */
const char *http_check_headers_problem(const struct api_http_check *http, struct arena *a);

/* Gives the task a new executor config, so that one which it shares with another task stays as it is. */
void task_set_executor(struct api_task_config *task, struct str name, struct long_str data, struct arena *a);

#endif
