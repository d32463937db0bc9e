/* The rules for `docker.init` and `process_group`, and warnings for a job that should set them. */
#include "core/jobspec/check.h"

static bool check_docker_init(const struct api_task_config *task, bool init, struct jobspec_report *r)
{
    const struct api_docker_container *docker = task->container ? task->container->docker : NULL;
    if (!docker) return report_error(r, NULL, "\"docker.init\" requires \"docker\"");

    for (uint32_t i = 0; i < docker->n_parameters; i++)
        if (str_eq(docker->parameters[i].name, STR("init")))
            return report_error(r, NULL, "\"docker.init\" is also in \"docker.parameters\"; remove it there");

    if (!init && str_eq(task_option(task, OPTION_PROCESS_GROUP), STR("0")))
        return report_error(
            r, NULL, "\"docker.init\" and \"process_group\" cannot both be false, because process 1 leads a group");
    return true;
}

/* `where` starts the messages. */
static void warn_of_doubts(const char *where, struct shell_choice choice, struct jobspec_report *r)
{
    if (choice.doubts_init)
        report_warning(
            r, NULL,
            "%scommand: only some branches end in exec, so none is process 1; set \"docker.init\" to false if "
            "the program must be, and otherwise to true",
            where);
    if (choice.doubts_group)
        report_warning(
            r, NULL,
            "%scommand: its shell leads a process group, so in a program that replaces it setpgid() fails, and "
            "setsid ends the task early; set \"process_group\" to false for such a program, and otherwise to true",
            where);
}

bool check_shell_place(const struct api_task_config *task, const struct api_command_task *command,
                       struct jobspec_report *r)
{
    if (command->has_docker_init && !check_docker_init(task, command->docker_init, r)) return false;

    bool has_shell = command->command.n > 0;
    warn_of_doubts("", shell_choose_place(task, command), r);
    for (uint32_t i = 0; i < command->n_sidecars && i < LIMIT_TASK_SIDECARS; i++) {
        struct api_command_task process = command_task_of_sidecar(&command->sidecars[i]);
        const char *where = arena_textf(r->arena, "sidecar %s: ", report_quote(r, command->sidecars[i].name));
        warn_of_doubts(where, shell_choose_place(task, &process), r);
        has_shell |= process.command.n > 0;
    }

    if (!has_shell && task_option(task, OPTION_PROCESS_GROUP).p)
        report_warning(r, NULL, "field \"process_group\" has no effect without \"command\"");
    return true;
}
