/* Variables that would not reach a shell command as the job sets them. */
#include "core/jobspec/check.h"
#include "core/launch/task_secrets.h"

/* Completes "the variable ...", or returns NULL. */
static const char *problem_with_name(struct str name)
{
    if (!variable_name_valid(name))
        return "is dropped by most shells, which pass on only names of letters, digits and '_'";
    if (str_eq(name, STR("IFS")) || str_eq(name, STR("OPTIND")) || str_eq(name, STR("PPID")))
        return "is overwritten by the shell";
    if (str_has_prefix(name, "aurora_")) return "may be overwritten by the script that starts the command";
    return NULL;
}

static void check_name(struct jobspec_report *r, const char *where, struct str name)
{
    const char *problem = problem_with_name(name);
    if (!problem || r->n_warnings == LIMIT_JOB_WARNINGS) return;
    report_warning(r, NULL, "%sthe variable %s %s; rename it, or set it within \"command\" with env(1)", where,
                   report_quote(r, name), problem);
}

/* Without a command, no shell comes between Mesos and the image's entrypoint. */
void check_variable_names(const struct api_task_config *task, const struct api_command_task *command,
                          struct jobspec_report *r)
{
    if (command->command.p) {
        struct secret_list secrets = task_secrets(task, r->arena);
        for (uint32_t i = 0; i < command->n_environment; i++) check_name(r, "", command->environment_keys[i]);
        for (uint32_t i = 0; i < secrets.n; i++) check_name(r, "", secrets.v[i].variable);
    }

    for (uint32_t k = 0; k < command->n_sidecars && k < LIMIT_TASK_SIDECARS; k++) {
        const struct api_sidecar *s = &command->sidecars[k];
        if (!s->command.p) continue;
        const char *where = arena_strf(r->arena, "sidecar %s: ", report_quote(r, s->name)).p;
        for (uint32_t i = 0; i < s->n_environment; i++) check_name(r, where, s->environment_keys[i]);
        for (uint32_t i = 0; i < s->n_secrets; i++) check_name(r, where, s->secrets_keys[i]);
    }
}
