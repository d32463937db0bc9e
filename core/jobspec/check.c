/* Finds mistakes in a task that the types of the RPC do not prevent. A task that can run in spite of the mistake gets a
 * warning, because earlier releases and Aurora accept it. */
#include "core/jobspec/check.h"

#include "core/base/map.h"
#include "core/json/jsonin.h"
#include "core/thrift/command_task.h"

static const char *describe_stored_values(const struct field *f, struct arena *a)
{
    double scale = f->scale > 0 ? f->scale : 1;
    if (f->type->is_numeric)
        return arena_textf(a, "a whole number from %.0f to %.0f", f->min * scale, field_max(f) * scale);
    if (!f->choices) return f->type->expected;

    struct buf text = { 0 };
    for (struct str rest = str_c(f->choices); rest.n;) {
        struct str stored = str_cut(&rest, ','), name = str_cut(&stored, '=');
        buf_adds(&text, text.len ? ", " : "one of ");
        buf_add_str(&text, stored.n ? stored : name);
    }
    return buf_take(&text, a).p;
}

/* The metadata is sorted, so entries with the same key are adjacent. */
static void check_options(const struct api_task_config *task, struct jobspec_report *r)
{
    for (uint32_t i = 0; i < task->n_metadata && r->n_warnings < LIMIT_JOB_WARNINGS; i++) {
        const struct api_metadata *m = &task->metadata[i];
        struct str name = m->key;
        if (!strip_prefix(&name, OPTION_PREFIX) || metadata_is_part_of_field(m)) continue;

        const struct field *f = field_of_metadata(m->key);
        const char *key = report_quote(r, m->key);
        struct scalar unused;
        if (strip_prefix(&name, "prefer."))
            report_warning(r, NULL, "metadata %s has no values, and is ignored", key);
        else if (!f)
            report_warning(r, NULL, "metadata %s is not an option of this scheduler, and is ignored", key);
        else if (!field_decode_metadata(f, m->value, &unused))
            report_warning(r, NULL, "metadata %s must be %s (got %s)", key, describe_stored_values(f, r->arena),
                           report_quote(r, m->value));
        else if (i && str_eq(m->key, m[-1].key))
            report_warning(r, NULL, "metadata %s has several values, of which only one applies", key);
    }
}

static bool is_unsatisfiable(const struct api_task_constraint *rule)
{
    if (rule->limit && rule->limit->limit < 1) return true;
    return rule->value && !rule->value->negated && !rule->value->n_values;
}

static void check_constraints(const struct api_task_config *task, struct jobspec_report *r)
{
    for (uint32_t i = 0; i < task->n_constraints && r->n_warnings < LIMIT_JOB_WARNINGS; i++) {
        const struct api_task_constraint *rule = task->constraints[i].constraint;
        struct str name = task->constraints[i].name;
        if (!rule)
            report_warning(r, NULL, "constraint %s has neither values nor a limit", report_quote(r, name));
        else if (is_unsatisfiable(rule))
            report_warning(r, NULL, "no agent can satisfy constraint %s", report_quote(r, name));
    }
}

static void check_port_variables(const struct api_task_config *task, const struct api_command_task *command,
                                 struct jobspec_report *r)
{
    struct port {
        struct map_link by_variable; /* first member */
        struct str name;
    };
    struct map ports = { 0 };
    for (uint32_t i = 0; i < task->n_resources && !r->error.text.p; i++) {
        struct str name = task->resources[i].named_port;
        if (!name.p) continue;

        struct str variable = command_task_port_variable(name, r->arena);
        struct port *port = (struct port *)map_find(&ports, variable);
        if (port) {
            report_error(r, NULL, "Ports %s and %s would both set the variable %s; rename one of them.",
                         report_quote(r, port->name), report_quote(r, name), report_quote(r, variable));
        } else {
            port = ARENA_NEW(r->arena, struct port);
            port->name = name;
            map_add(&ports, &port->by_variable, variable);
        }
    }

    for (uint32_t i = 0; i < command->n_environment; i++)
        if (map_find(&ports, command->environment_keys[i]))
            report_warning(r, NULL, "environment variable %s hides the port that the scheduler assigns",
                           report_quote(r, command->environment_keys[i]));
    map_clear(&ports);
}

/* Data without the field `command` goes to the shell, to which {"name": is never a useful command. */
static bool starts_like_json_object(struct str data, struct arena *a)
{
    struct jsonin in = { .p = (const uint8_t *)data.p, .end = (const uint8_t *)data.p + data.n, .a = a, .gson = true };
    struct str name;
    return jsonin_accept(&in, '{') && jsonin_borrow_string(&in, &name) == 0 && jsonin_accept(&in, ':');
}

bool jobspec_check_task(const struct api_task_config *task, struct jobspec_report *report)
{
    if (!check_per_agent(task, report) || !check_secrets(task, report) || !check_docker_owner(task, report))
        return false;
    if (!check_routes(task, report) || !check_backup(task, report) || !check_scratch(task, report)) return false;
    check_options(task, report);
    check_constraints(task, report);
    check_docker_parameters(task, report);
    for (uint32_t i = 0; i < task->n_task_links; i++) report_near_placeholders(report, "links", task->task_links[i]);

    const struct api_executor_config *executor = task->executor_config;
    if (executor && !executor_runs_command(executor)) return true;

    struct api_command_task command = { 0 };
    struct str data = executor_data(executor, report->arena);
    if (data.n && !command_task_is_json(data) && starts_like_json_object(data, report->arena))
        return report_error(report, NULL,
                            "Invalid data for executor 'CommandExecutor': an object must be valid JSON with the field "
                            "\"command\" (got %s)",
                            report_quote(report, data));
    if (command_task_read(data, report->arena, &command, NULL) != 0) return true;

    check_port_variables(task, &command, report);
    check_shell_commands(task, &command, report);
    check_variable_names(task, &command, report);
    if (!check_shell_place(task, &command, report)) return false;
    if (!check_stop_signal(task, &command, report) || !check_restart_after(task, report)) return false;
    if (task_is_extended(task)) check_extended_task(launch_plan_make(task, report->arena), report);
    return !report->error.text.p;
}
