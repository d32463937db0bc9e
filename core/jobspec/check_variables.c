/* The rules for the variables of a job. */
#include "core/base/map.h"
#include "core/jobspec/check.h"
#include "core/launch/variables.h"

/* ---- names that would not reach a shell command as the job sets them ---- */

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
        for (uint32_t i = 0; i < command->n_templates; i++) check_name(r, "", command->templates_keys[i]);
        for (uint32_t i = 0; i < secrets.n; i++) check_name(r, "", secrets.v[i].variable);
    }

    for (uint32_t k = 0; k < command->n_sidecars && k < LIMIT_TASK_SIDECARS; k++) {
        const struct api_sidecar *s = &command->sidecars[k];
        if (!s->command.p) continue;
        const char *where = arena_textf(r->arena, "sidecar %s: ", report_quote(r, s->name));
        for (uint32_t i = 0; i < s->n_environment; i++) check_name(r, where, s->environment_keys[i]);
        for (uint32_t i = 0; i < s->n_templates; i++) check_name(r, where, s->templates_keys[i]);
        for (uint32_t i = 0; i < s->n_secrets; i++) check_name(r, where, s->secrets_keys[i]);
    }
}

/* ---- `env` and `env_file` of one process of an extended task ---- */

static void warn_of_placeholders(const struct checked_task *t, const char *where, const struct api_command_task *c)
{
    struct jobspec_report *r = t->report;
    for (uint32_t i = 0; i < c->n_environment && r->n_warnings < LIMIT_JOB_WARNINGS; i++) {
        struct str value = c->environment[i];
        if (placeholder_next(&value, &(struct placeholder){ 0 }))
            report_warning(r, NULL, "%senv: placeholders are not expanded in %s; write {\"template\": \"...\"}", where,
                           report_quote(r, c->environment_keys[i]));
    }
}

/* A variable that travels with the secrets may become a line of DOCKER_SECRETS_FILE. */
static bool check_variable(const struct checked_task *t, const char *where, struct env_variable variable,
                           bool is_secret)
{
    struct jobspec_report *r = t->report;
    if (!env_file_name_valid(variable.name))
        return report_error(r, NULL, "%s: the name must consist of letters, digits and \"_.-\"", where);
    if (strlen(variable.value.p) != variable.value.n)
        return report_error(r, NULL, "%s must not contain a NUL character", where);
    if (is_secret && t->plan->in_docker && strpbrk(variable.value.p, "\r\n"))
        return report_error(r, NULL,
                            "%s must be one line, because Docker gets it with the secrets; make it a string in "
                            "\"env\", or a template in \"files\"",
                            where);
    return true;
}

/* The name of a template that another variable has too, or unset. */
static struct str repeated_template(const struct api_command_task *c, struct arena *a)
{
    struct map names = { 0 };
    struct str repeated = { 0 };
    for (uint32_t i = 0; i < c->n_templates; i++) {
        if (map_find(&names, c->templates_keys[i]))
            repeated = c->templates_keys[i];
        else
            map_add(&names, ARENA_NEW(a, struct map_link), c->templates_keys[i]);
    }
    for (uint32_t i = 0; i < c->n_environment; i++)
        if (map_find(&names, c->environment_keys[i])) repeated = c->environment_keys[i];

    map_clear(&names);
    return repeated;
}

static bool check_templates(struct checked_task *t, const char *where, const struct api_command_task *c)
{
    struct jobspec_report *r = t->report;
    if (c->n_templates > LIMIT_TASK_PLACEHOLDERS)
        return report_error(r, NULL, "%senv must have at most %d templates (got %u)", where, LIMIT_TASK_PLACEHOLDERS,
                            c->n_templates);

    for (uint32_t i = 0; i < c->n_templates; i++) {
        struct env_variable template = { c->templates_keys[i], c->templates[i] };
        const char *name = arena_textf(r->arena, "%senv: %s", where, report_quote(r, template.name));
        if (!check_variable(t, name, template, placeholders_name_secret(template.value))) return false;
        if (!check_placeholders(t, name, template.value, IN_TEMPLATE)) return false;
    }

    struct str repeated = repeated_template(c, r->arena);
    if (repeated.p) return report_error(r, NULL, "%senv: %s must have one value", where, report_quote(r, repeated));
    return true;
}

static bool check_env_file(const struct checked_task *t, const char *where, const struct api_env_file *file)
{
    struct jobspec_report *r = t->report;
    if ((file->secret.p != NULL) == file->has_values)
        return report_error(r, NULL, "%senv_file: an entry must have either \"secret\" or \"values\"", where);

    /* The name is not repeated: the user may have written the value there. */
    if (file->secret.p && !secret_name_valid(file->secret))
        return report_error(r, NULL,
                            "%senv_file: the name of a secret must consist of letters, digits and \"_-.\" and not "
                            "start with a dot",
                            where);
    if (file->n_values > LIMIT_SECRET_VARIABLES)
        return report_error(r, NULL,
                            "%senv_file: a file before a secret must have at most %d variables (got %u); list it last",
                            where, LIMIT_SECRET_VARIABLES, file->n_values);

    for (uint32_t i = 0; i < file->n_values; i++) {
        const char *name = arena_textf(r->arena, "%senv_file: %s", where, report_quote(r, file->values_keys[i]));
        if (!check_variable(t, name, (struct env_variable){ file->values_keys[i], file->values[i] }, true))
            return false;
    }
    return true;
}

bool check_variables(struct checked_task *t, const char *where, const struct api_command_task *c)
{
    warn_of_placeholders(t, where, c);
    if (c->n_env_files > LIMIT_TASK_ENV_FILES)
        return report_error(t->report, NULL, "%senv_file must have at most %d entries (got %u)", where,
                            LIMIT_TASK_ENV_FILES, c->n_env_files);
    for (uint32_t i = 0; i < c->n_env_files; i++)
        if (!check_env_file(t, where, &c->env_files[i])) return false;
    return check_templates(t, where, c);
}
