/* The rules for fixed and mapped ports. */
#include "core/jobspec/check.h"
#include "core/launch/placeholders.h"

enum { FIRST_UNPRIVILEGED_PORT = 1024 };

static bool is_port(int64_t number)
{
    return number >= 1 && number <= UINT16_MAX;
}

static bool is_udp(const struct api_port_details *port)
{
    return port && str_eq(port->protocol, STR("udp"));
}

static bool check_port(const struct checked_task *t, const struct api_port_details *port)
{
    struct jobspec_report *r = t->report;
    const char *name = report_quote(r, port->name);
    if (!port->name.p || !task_config_has_port(t->task, port->name))
        return report_error(r, NULL, "ports: %s is not among the task's named ports", name);
    if ((port->has_host && !is_port(port->host)) || (port->has_container && !is_port(port->container)))
        return report_error(r, NULL, "ports: the numbers of %s must be from 1 to 65535", name);
    if (port->protocol.p && !is_udp(port) && !str_eq(port->protocol, STR("tcp")))
        return report_error(r, NULL, "ports: the protocol of %s must be \"tcp\" or \"udp\" (got %s)", name,
                            report_quote(r, port->protocol));

    for (const struct api_port_details *other = t->command->ports; other < port; other++) {
        if (str_eq(other->name, port->name)) return report_error(r, NULL, "ports: %s is described twice", name);
        /* One number may serve both protocols, as it does for DNS. */
        if (port->has_host && other->host == port->host && is_udp(other) == is_udp(port))
            return report_error(r, NULL, "ports: %s and %s have the same host port %d", report_quote(r, other->name),
                                name, port->host);
    }

    int32_t listens = command_task_listen_port(t->command, port->name, port->host);
    if (listens && listens < FIRST_UNPRIVILEGED_PORT && !t->plan->in_docker && !str_eq(t->task->job->role, STR("root")))
        report_warning(r, NULL,
                       "ports: the task runs as its role, which usually cannot listen on port %d; let it listen on "
                       "a \"container\" port from 1024, or use \"docker\"",
                       listens);
    return true;
}

/* In a network of the task's own, a port that is not mapped would be unreachable. */
static bool check_own_network(const struct checked_task *t)
{
    struct jobspec_report *r = t->report;
    for (uint32_t i = 0; i < t->task->n_resources; i++) {
        struct str name = t->task->resources[i].named_port;
        const struct api_port_details *port = name.p ? command_task_port_details(t->command, name) : NULL;
        if (name.p && !(port && port->has_container))
            return report_error(r, NULL,
                                "ports: %s requires \"container\", because another port gives the task a "
                                "network of its own",
                                report_quote(r, name));
    }

    const struct api_docker_container *docker = t->plan->in_docker ? t->task->container->docker : NULL;
    for (uint32_t i = 0; docker && i < docker->n_parameters; i++)
        if (str_eq(docker->parameters[i].name, STR("net")) || str_eq(docker->parameters[i].name, STR("network")))
            return report_error(r, NULL,
                                "ports: \"container\" selects Docker's bridge network; remove the parameter %s",
                                report_quote(r, docker->parameters[i].name));
    return true;
}

bool check_port_details(const struct checked_task *t)
{
    const struct api_command_task *c = t->command;
    if (c->n_ports > LIMIT_TASK_PORT_DETAILS)
        return report_error(t->report, NULL, "ports: at most %d may have details (got %u)", LIMIT_TASK_PORT_DETAILS,
                            c->n_ports);
    for (uint32_t i = 0; i < c->n_ports; i++)
        if (!check_port(t, &c->ports[i])) return false;
    return !command_task_maps_ports(c) || check_own_network(t);
}

bool check_health_port(const struct checked_task *t, const char *where, const struct api_health_check *health)
{
    struct jobspec_report *r = t->report;
    struct str port;
    int64_t number;
    if (!health || !command_task_port(health, &port)) return true;
    if (text_parse_i64(port, &number) ? !is_port(number) : !task_config_has_port(t->task, port))
        return report_error(r, NULL, "%shealth: the task has no port %s", where, report_quote(r, port));
    if (is_udp(command_task_port_details(t->command, port)))
        return report_error(r, NULL,
                            "%shealth: Mesos cannot check the UDP port %s; use a TCP port or \"health.command\"", where,
                            report_quote(r, port));
    return true;
}

/* Percent signs are common in commands, so only the name of a port shows that a placeholder was meant. */
static void check_shell_command(const struct api_task_config *task, const char *where, const char *field,
                                struct str text, struct jobspec_report *r)
{
    struct placeholder p;
    for (uint32_t n = 0; n < LIMIT_TASK_PLACEHOLDERS && placeholder_next(&text, &p); n++) {
        if ((p.kind != PLACEHOLDER_PORT && p.kind != PLACEHOLDER_HOST_PORT) || !task_config_has_port(task, p.name))
            continue;
        const char *instead = "use it in a template file";
        if (p.kind == PLACEHOLDER_PORT)
            instead = arena_textf(r->arena, "write $%s", command_task_port_variable(p.name, r->arena).p);
        report_warning(r, NULL, "%s%s: %s is not expanded in a shell command; %s", where, field,
                       report_quote(r, p.whole), instead);
        return;
    }
}

static void check_commands_of(const struct api_task_config *task, const char *where, const struct api_command_task *c,
                              struct jobspec_report *r)
{
    check_shell_command(task, where, "command", c->command, r);
    if (c->health_check) check_shell_command(task, where, "health.command", c->health_check->command, r);
}

void check_shell_commands(const struct api_task_config *task, const struct api_command_task *command,
                          struct jobspec_report *r)
{
    check_commands_of(task, "", command, r);
    for (uint32_t i = 0; i < command->n_sidecars && i < LIMIT_TASK_SIDECARS; i++) {
        struct api_command_task process = command_task_of_sidecar(&command->sidecars[i]);
        const char *where = arena_textf(r->arena, "sidecar %s: ", report_quote(r, command->sidecars[i].name));
        check_commands_of(task, where, &process, r);
    }
}

void check_docker_parameters(const struct api_task_config *task, struct jobspec_report *r)
{
    const struct api_docker_container *docker = task->container ? task->container->docker : NULL;
    for (uint32_t i = 0; docker && i < docker->n_parameters && r->n_warnings < LIMIT_JOB_WARNINGS; i++) {
        struct str name = docker->parameters[i].name, value = docker->parameters[i].value;
        bool is_for_shell = str_eq(name, STR("health-cmd"));
        if (value.n && !is_for_shell && (names_port_variable(value) || strstr(value.p, "%port:")))
            report_warning(r, NULL,
                           "docker.parameters: %s reaches Docker as it is, without the port number; to publish a port, "
                           "write \"ports\": {\"http\": {\"container\": 80}}",
                           report_quote(r, value));
    }
}
