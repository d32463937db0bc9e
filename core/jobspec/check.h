/* The parts of jobspec_check_task() for the fields of an extended task. Each returns false after an error. */
#ifndef AURORA_CORE_JOBSPEC_CHECK_H
#define AURORA_CORE_JOBSPEC_CHECK_H

#include "core/jobspec/field.h"
#include "core/launch/plan.h"

struct checked_task {
    const struct launch_plan *plan;
    const struct api_task_config *task;
    const struct api_command_task *command;
    struct jobspec_report *report;
    uint32_t n_placeholders, n_secret_placeholders; /* so far */
};

/* check_processes.c */
bool check_extended_task(const struct launch_plan *plan, struct jobspec_report *report);
enum placeholder_context { IN_ARGUMENT, IN_TEMPLATE, IN_PLAIN_FILE };
/* `where` starts the messages. */
bool check_placeholders(struct checked_task *t, const char *where, struct str text, enum placeholder_context context);

/* check_ports.c */
bool check_port_details(const struct checked_task *t);
/* For the health check of the main process or of a sidecar, which may be NULL. */
bool check_health_port(const struct checked_task *t, const char *where, const struct api_health_check *health);
static inline bool names_port_variable(struct str text)
{
    return text.n && (strstr(text.p, "$PORT_") || strstr(text.p, "${PORT_"));
}
/* Only warnings, for any task. */
void check_shell_commands(const struct api_task_config *task, const struct api_command_task *command,
                          struct jobspec_report *report);
void check_docker_parameters(const struct api_task_config *task, struct jobspec_report *report);

/* check_variables.c */
/* For the main process or a sidecar. */
bool check_variables(struct checked_task *t, const char *where, const struct api_command_task *c);
/* Only warnings, for any task. */
void check_variable_names(const struct api_task_config *task, const struct api_command_task *command,
                          struct jobspec_report *report);

/* check_images.c: `pull`, `registry`, `docker.owner`, `data.mounts` and `data.scratch` */
bool check_docker_owner(const struct api_task_config *task, struct jobspec_report *report); /* for any task */
bool check_pull(const struct checked_task *t);
bool check_data_mounts(const struct checked_task *t);
bool check_scratch(const struct api_task_config *task, struct jobspec_report *r); /* for any task */

/* check_shell_place.c: `docker.init` and `process_group`, for any task. */
bool check_shell_place(const struct api_task_config *task, const struct api_command_task *command,
                       struct jobspec_report *report);

/* type_lifecycle.c, for any task. */
bool check_stop_signal(const struct api_task_config *task, const struct api_command_task *command,
                       struct jobspec_report *report);
bool check_restart_after(const struct api_task_config *task, struct jobspec_report *report);

/* check_storage.c */
bool check_storage(const struct checked_task *t);

/* check_files.c */
/* What besides `files` and `storage` uses this path of the sandbox, or NULL. */
const char *sandbox_path_user(const struct checked_task *t, struct str path);
/* `at` may be NULL. */
bool check_file_count(struct jobspec_report *r, const struct node *at, uint32_t count);
bool check_files(struct checked_task *t);
bool check_checksums(const struct checked_task *t);
bool check_docker_volumes(const struct checked_task *t);

#endif
