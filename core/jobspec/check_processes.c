/* The rules for the processes of an extended task: arguments, placeholders, sidecars and their resources. */
#include "core/jobspec/check.h"
#include "core/launch/placeholders.h"
#include "core/launch/task_group.h"

/* Mesos's least CPU share. */
enum { MIN_LIMIT_MILLI_CPUS = 10 };

/* ---- placeholders ---- */

bool check_placeholders(struct checked_task *t, const char *where, struct str text, enum placeholder_context context)
{
    struct jobspec_report *r = t->report;
    if (context != IN_PLAIN_FILE) report_near_placeholders(r, where, text);
    for (struct placeholder p; placeholder_next(&text, &p);) {
        bool is_secret = p.kind == PLACEHOLDER_SECRET, is_port = p.name.n && !is_secret;
        if (context == IN_PLAIN_FILE) {
            report_warning(r, NULL, "%s contains %s, which is expanded only with \"template\": true", where,
                           report_quote(r, p.whole));
            return true;
        }

        /* These limits bound the size of the expanded text. */
        if (++t->n_placeholders > LIMIT_TASK_PLACEHOLDERS ||
            (is_secret && ++t->n_secret_placeholders > LIMIT_TASK_SECRETS))
            return report_error(r, NULL, "%s: a job must have at most %d placeholders, and %d for secrets", where,
                                LIMIT_TASK_PLACEHOLDERS, LIMIT_TASK_SECRETS);
        if (is_port && !task_config_has_port(t->task, p.name))
            return report_error(r, NULL, "%s: %s names a port that is not in \"ports\"", where,
                                report_quote(r, p.whole));
        if (is_secret && context == IN_ARGUMENT)
            return report_error(r, NULL,
                                "%s: a secret in an argument would show in the process list; use \"secrets\" "
                                "or a template in \"files\"",
                                where);
        /* The name is not repeated: the user may have written the value there. */
        if (is_secret && !secret_name_valid(p.name))
            return report_error(r, NULL,
                                "%s: the name in %%secret:NAME%% must consist of letters, digits and \"_-.\" "
                                "and not start with a dot",
                                where);
    }
    return true;
}

/* ---- one process ---- */

static bool check_arguments(struct checked_task *t, const char *where, const struct str *words, uint32_t n,
                            bool *ret_has_shell)
{
    for (uint32_t i = 0; i < n; i++) {
        if (memchr(words[i].p, 0, words[i].n))
            return report_error(t->report, NULL, "%s must not contain a NUL character", where);
        if (!check_placeholders(t, where, words[i], IN_ARGUMENT)) return false;

        *ret_has_shell |= words[i].n > 1 && words[i].p[0] == '-' && words[i].p[words[i].n - 1] == 'c';
        if (!*ret_has_shell && names_port_variable(words[i]))
            report_warning(t->report, NULL, "%s: no shell expands %s; write %%port:NAME%%", where,
                           report_quote(t->report, words[i]));
    }
    return true;
}

/* Only the agent sees the image, so this goes by the first argument: a program, not an option or a subcommand. */
static bool starts_with_program(const struct api_command_task *c)
{
    static const char *const programs[] = { "sh",   "bash", "echo",   "env",     "cat",  "ls",  "sleep",
                                            "node", "npm",  "python", "python3", "ruby", "php", "java" };
    if (!c->n_arguments) return false;
    struct str first = c->arguments[0];
    for (size_t i = 0; i < sizeof(programs) / sizeof(*programs); i++)
        if (str_eq(first, str_c(programs[i]))) return true;
    return first.n && first.p[0] == '/' && strstr(first.p, "bin/");
}

/* The field that gives the process as a list of words, or NULL. */
static const char *field_with_words(const struct api_command_task *c)
{
    if (c->n_entrypoint) return "entrypoint";
    if (c->n_arguments) return "args";
    return NULL;
}

/* `where` is empty for the main process. */
static bool check_process(struct checked_task *t, const char *where, const struct api_command_task *c, bool has_image)
{
    struct jobspec_report *r = t->report;
    const char *field = field_with_words(c);
    if (field && c->command.p)
        return report_error(r, NULL,
                            "%s\"%s\" cannot be combined with \"command\"; put the arguments into the command, "
                            "or replace it by \"entrypoint\"",
                            where, field);
    if (!c->command.p && !has_image) return report_error(r, NULL, "%s\"command\" is required without an image", where);
    if (c->n_entrypoint && !str_trim(c->entrypoint[0]).n)
        return report_error(r, NULL, "%s\"entrypoint\" must start with a program", where);

    if (!t->plan->in_docker && !c->n_entrypoint && starts_with_program(c))
        report_warning(r, NULL,
                       "%sargs: with \"image\", %s does not replace the image's program, but becomes its argument; to "
                       "run it, use \"entrypoint\"",
                       where, report_quote(r, c->arguments[0]));

    if (!check_variables(t, where, c)) return false;

    const struct api_health_check *check = c->health_check;
    if (check && !check_arguments(t, arena_textf(r->arena, "%shealth.command", where), check->arguments,
                                  check->n_arguments, &(bool){ false }))
        return false;

    bool has_shell = false;
    return check_arguments(t, arena_textf(r->arena, "%sentrypoint", where), c->entrypoint, c->n_entrypoint,
                           &has_shell) &&
           check_arguments(t, arena_textf(r->arena, "%sargs", where), c->arguments, c->n_arguments, &has_shell) &&
           check_health_port(t, where, c->health_check);
}

/* ---- sidecars ---- */

static bool check_sidecar(struct checked_task *t, const struct api_sidecar *s)
{
    struct jobspec_report *r = t->report;

    /* The name becomes part of a Mesos task id and of a path. */
    if (!str_is_alnum_or(s->name, "_-") || s->name.n > LIMIT_SIDECAR_NAME_BYTES)
        return report_error(r, NULL, "sidecars: a name must have 1 to %d letters, digits, '_' and '-' (got %s)",
                            LIMIT_SIDECAR_NAME_BYTES, report_quote(r, s->name));
    const char *where = arena_textf(r->arena, "sidecar \"%s\": ", s->name.p);
    for (const struct api_sidecar *other = t->command->sidecars; other < s; other++)
        if (str_eq(other->name, s->name)) return report_error(r, NULL, "%sthe name is used twice", where);

    if (s->image.p && (!s->image.n || strcspn(s->image.p, " \t\n") != s->image.n))
        return report_error(r, NULL, "%s\"image\" must be a name such as \"nginx:1.27\" (got %s)", where,
                            report_quote(r, s->image));
    struct group_share share = group_sidecar_share(s);
    if (share.milli_cpus < 1 || share.ram_mb < 1)
        return report_error(r, NULL, "%s\"cpus\" must be at least 0.001, and \"ram\" at least 1 MB", where);
    if (s->n_secrets > LIMIT_TASK_SECRETS)
        return report_error(r, NULL, "%ssecrets must have at most %d entries (got %u)", where, LIMIT_TASK_SECRETS,
                            s->n_secrets);
    for (uint32_t i = 0; i < s->n_secrets; i++)
        if (!variable_name_valid(s->secrets_keys[i]) || !secret_name_valid(s->secrets[i]))
            return report_invalid_secret(r, where, s->secrets_keys[i]);

    struct api_command_task process = command_task_of_sidecar(s);
    return check_process(t, where, &process, s->image.p != NULL);
}

static bool check_sidecars(struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    if (c->n_sidecars && t->plan->in_docker)
        return report_error(t->report, NULL,
                            "sidecars cannot be combined with \"docker\", because a Mesos task group "
                            "cannot contain Docker containers; use \"image\"");
    if (c->n_sidecars > LIMIT_TASK_SIDECARS)
        return report_error(t->report, NULL, "sidecars must have at most %d entries (got %u)", LIMIT_TASK_SIDECARS,
                            c->n_sidecars);
    for (uint32_t i = 0; i < c->n_sidecars; i++)
        if (!check_sidecar(t, &c->sidecars[i])) return false;
    return true;
}

/* ---- resources ---- */

static bool check_resources(const struct checked_task *t)
{
    struct jobspec_report *r = t->report;
    struct group_share own = group_main_share(t->task, t->command), others = group_overhead(t->task, t->command);
    if (others.ram_mb && (own.milli_cpus < 1 || own.ram_mb < 1 || own.disk_mb < 1))
        return report_error(
            r, NULL,
            "\"cpus\", \"ram\" and \"disk\" must be greater than 0; TaskConfig.resources must exceed the "
            "%g CPUs, %lld MB of RAM and %lld MB of disk of the sidecars and their executor",
            (double)others.milli_cpus / 1000, (long long)others.ram_mb, (long long)others.disk_mb);

    const struct api_resource_limits *limits = t->command->limits;
    double least_cpus = (double)(own.milli_cpus > MIN_LIMIT_MILLI_CPUS ? own.milli_cpus : MIN_LIMIT_MILLI_CPUS) / 1000;
    if (limits && limits->has_cpus && !(limits->cpus >= least_cpus))
        return report_error(r, NULL, "limits.cpus must be at least \"cpus\" and 0.01 (got %g, and a request of %g)",
                            limits->cpus, (double)own.milli_cpus / 1000);
    if (limits && limits->has_ram_mb && limits->ram_mb < own.ram_mb)
        return report_error(r, NULL, "limits.ram must be at least \"ram\" (got %lld MB, and a request of %lld MB)",
                            (long long)limits->ram_mb, (long long)own.ram_mb);
    if (limits && (limits->cpus > INT32_MAX || limits->ram_mb > INT32_MAX))
        return report_error(r, NULL, "limits must be at most %d", INT32_MAX);
    return true;
}

/* ---- the task ---- */

static bool check_docker_entrypoint(const struct checked_task *t)
{
    const struct api_docker_container *docker = t->plan->in_docker ? t->task->container->docker : NULL;
    for (uint32_t i = 0; docker && t->command->n_entrypoint && i < docker->n_parameters; i++)
        if (str_eq(docker->parameters[i].name, STR("entrypoint")))
            return report_error(t->report, NULL, "\"entrypoint\" is also in \"docker.parameters\"; remove it there");
    return true;
}

bool check_extended_task(const struct launch_plan *plan, struct jobspec_report *report)
{
    const struct api_command_task *command = launch_command(plan);
    struct checked_task t = { .plan = plan, .task = plan->task, .command = command, .report = report };
    if (!check_port_details(&t) || !check_process(&t, "", command, plan->has_image) || !check_docker_entrypoint(&t) ||
        !check_sidecars(&t) || !check_resources(&t) || !check_files(&t) || !check_checksums(&t) ||
        !check_docker_volumes(&t) || !check_pull(&t) || !check_data_mounts(&t) || !check_storage(&t))
        return false;

    return plan->secrets.n <= LIMIT_TASK_SECRETS ||
           report_error(report, NULL, "a job must use at most %d secrets, with those of its files and sidecars",
                        LIMIT_TASK_SECRETS);
}
