#include "mesos/command.h"

#include "mesos/proto.h"
#include "mesos/task_files.h"

#include "core/base/text.h"
#include "core/launch/script.h"
#include "core/launch/variables.h"
#include "core/thrift/job_key.h"

/* ---------------- environment ---------------- */

static void add_variable(Mesos__Environment *e, struct str name, struct str value, struct arena *a)
{
    Mesos__Environment__Variable *v = proto_new(&mesos__environment__variable__descriptor, a);
    v->name = proto_str(name, a);
    v->value = proto_str(value, a);
    e->variables[e->n_variables++] = v;
}

static int32_t listen_port(const struct task *t, const struct assigned_port *p)
{
    return command_task_listen_port(launch_command(config_plan(t->config)), p->name, p->port);
}

/* Agents do not tell a command its ports. Thermos knows them from the AssignedTask, which a command does not get.
 * PORT0, PORT1, ... and PORTS are the names that Marathon uses. */
static void add_ports(Mesos__Environment *e, const struct task *t, struct arena *a)
{
    struct buf all = { 0 };
    for (uint32_t i = 0; i < t->n_ports; i++) {
        struct str port = arena_strf(a, "%d", listen_port(t, &t->ports[i]));
        add_variable(e, arena_strf(a, "PORT%u", i), port, a);
        add_variable(e, command_task_port_variable(t->ports[i].name, a), port, a);
        buf_addf(&all, "%s%.*s", i ? "," : "", STR_ARG(port));
    }
    if (t->n_ports) add_variable(e, STR("PORTS"), str_c(buf_cstr(&all)), a);
    buf_release(&all);
}

enum { IDENTITY_VARIABLES = 3 };

static void add_identity(Mesos__Environment *e, const struct task *t, struct arena *a)
{
    add_variable(e, STR("AURORA_JOB_KEY"), job_key_text(t->config->api->job, a), a);
    add_variable(e, STR("AURORA_INSTANCE"), arena_strf(a, "%d", t->instance_id), a);
    add_variable(e, STR("AURORA_HOST"), t->slave_host.p ? t->slave_host : STR(""), a);
}

/* With the ports, and with capacity for n more variables. */
static Mesos__Environment *environment_new(const struct task *t, size_t n, struct arena *a)
{
    Mesos__Environment *m = proto_new(&mesos__environment__descriptor, a);
    m->variables = ARENA_ARRAY(a, Mesos__Environment__Variable *, 2 * (size_t)t->n_ports + 1 + n);
    add_ports(m, t, a);
    return m;
}

Mesos__Environment *command_port_environment(const struct task *t, struct arena *a)
{
    return t->n_ports ? environment_new(t, 0, a) : NULL;
}

Mesos__Environment *command_environment(const struct process *p, struct arena *a)
{
    struct variable_list own = { 0 };
    if (p->plan->variables == VARIABLES_FROM_MESOS) {
        struct placeholder_values values = task_placeholder_values(p->task, a);
        own = variables_public(p->planned, &values, a);
    }

    Mesos__Environment *m = environment_new(p->task, (size_t)IDENTITY_VARIABLES + own.n, a);
    add_identity(m, p->task, a);
    for (uint32_t i = 0; i < own.n; i++) add_variable(m, own.v[i].name, own.v[i].value, a);
    return m;
}

/* ---------------- secrets ---------------- */

static Mesos__Environment__Variable *secret_variable(struct str name, struct str value, struct arena *a)
{
    Mesos__Environment__Variable *v = proto_new(&mesos__environment__variable__descriptor, a);
    v->name = proto_str(name, a);
    v->has_type = true;
    v->type = MESOS__ENVIRONMENT__VARIABLE__TYPE__SECRET;
    v->secret = proto_new(&mesos__secret__descriptor, a);
    v->secret->has_type = true;
    v->secret->type = MESOS__SECRET__TYPE__VALUE;
    v->secret->value = proto_new(&mesos__secret__value__descriptor, a);
    v->secret->value->data = (ProtobufCBinaryData){ value.n, (uint8_t *)proto_str(value, a) };
    return v;
}

void command_add_secrets(Mesos__CommandInfo *m, const struct process *p, struct arena *a)
{
    if (!p->secrets.n) return;
    struct placeholder_values values = task_placeholder_values(p->task, a);
    values.secrets = p->secrets;
    struct variable_list secrets = variables_secret(p->planned, &values, a);
    if (!secrets.n) return;

    /* A new list, because the health check shares the old one, and the master publishes health checks in /state. */
    const Mesos__Environment *plain = m->environment;
    Mesos__Environment *e = m->environment = proto_new(&mesos__environment__descriptor, a);
    e->variables = ARENA_ARRAY(a, Mesos__Environment__Variable *, plain->n_variables + secrets.n);
    for (size_t i = 0; i < plain->n_variables; i++) e->variables[e->n_variables++] = plain->variables[i];

    for (uint32_t i = 0; i < secrets.n; i++) {
        struct str name = secrets.v[i].name;
        if (p->plan->variables == VARIABLES_FROM_SCRIPT) name = arena_strf(a, SCRIPT_SECRET_PREFIX "%s", name.p);
        e->variables[e->n_variables++] = secret_variable(name, secrets.v[i].value, a);
    }
}

/* ---------------- kill policy and health check ---------------- */

Mesos__KillPolicy *command_kill_policy(const struct api_command_task *c, struct arena *a)
{
    double secs = c->has_kill_grace_secs ? c->kill_grace_secs : COMMAND_TASK_DEFAULT_GRACE_SECS;
    Mesos__KillPolicy *m = proto_new(&mesos__kill_policy__descriptor, a);
    m->grace_period = proto_new(&mesos__duration_info__descriptor, a);
    m->grace_period->nanoseconds = (int64_t)(secs * 1e9);
    return m;
}

/* Mesos checks from inside the task's network. */
static uint32_t port_number(const struct task *t, const struct api_command_task *c)
{
    struct str port;
    int64_t number;
    if (!command_task_port(c->health_check, &port)) return 0;
    for (uint32_t i = 0; i < t->n_ports; i++)
        if (str_eq(t->ports[i].name, port)) return (uint32_t)listen_port(t, &t->ports[i]);
    return text_parse_i64(port, &number) ? (uint32_t)number : 0;
}

static void set_command(Mesos__HealthCheck *m, struct str command, const Mesos__CommandInfo *task_command,
                        struct arena *a)
{
    m->type = MESOS__HEALTH_CHECK__TYPE__COMMAND;
    m->command = proto_new(&mesos__command_info__descriptor, a);
    m->command->has_shell = m->command->shell = true;
    m->command->value = proto_str(command, a);
    m->command->user = task_command->user;
    m->command->environment = task_command->environment;
}

/* An image need not have a shell. On the host, the script gives the program the variables of the job's command. */
static void set_arguments(Mesos__CommandInfo *m, const struct process *p, struct arena *a)
{
    const struct api_health_check *h = p->planned->command.health_check;
    const char *shell[] = { "/bin/sh", "-c", m->value, "sh" };
    size_t n_shell = p->planned->has_image ? 0 : sizeof(shell) / sizeof(*shell);
    m->arguments = ARENA_ARRAY(a, char *, n_shell + h->n_arguments);
    for (size_t i = 0; i < n_shell; i++) m->arguments[m->n_arguments++] = (char *)shell[i];

    struct placeholder_values values = task_placeholder_values(p->task, a);
    for (uint32_t i = 0; i < h->n_arguments; i++)
        m->arguments[m->n_arguments++] = proto_str(placeholders_expand(h->arguments[i], &values, a), a);

    /* Mesos takes the program as `value` and again as argv[0]. Its Docker executor takes it only once. */
    m->shell = false;
    m->value = m->arguments[0];
    if (p->plan->in_docker) {
        m->arguments++;
        m->n_arguments--;
    }
}

static void set_http(Mesos__HealthCheck *m, const struct process *p, const Mesos__CommandInfo *task_command,
                     struct arena *a)
{
    const struct api_http_check *http = p->planned->command.health_check->http;
    uint32_t port = port_number(p->task, &p->planned->command);

    /* The command executor's own check cannot send headers. `job run` avoids that launch, or warns of it. */
    struct str fragment = p->plan->kind == LAUNCH_IMAGE ? (struct str){ 0 } : p->planned->check_fragment;
    struct str path = fragment.p ? arena_strf(a, "%.*s%s", STR_ARG(http->path), fragment.p) : http->path;

    /* Without an image or a group, a command check can run the agent's curl, so headers need nothing of the agent. */
    if (fragment.p && p->plan->kind == LAUNCH_HOST) {
        struct str url = arena_strf(a, "%.*s://127.0.0.1:%u%s", STR_ARG(http->scheme), port, path.p);
        set_command(m, script_of_http_check(url, a), task_command, a);
        m->command->environment = NULL;
        return;
    }

    m->type = MESOS__HEALTH_CHECK__TYPE__HTTP;
    m->http = proto_new(&mesos__health_check__httpcheck_info__descriptor, a);
    m->http->port = port;
    m->http->path = proto_str(path, a);
    m->http->scheme = proto_str(http->scheme, a);
}

static void set_times(Mesos__HealthCheck *m, const struct api_health_check *h)
{
    m->has_delay_seconds = m->has_interval_seconds = m->has_timeout_seconds = m->has_grace_period_seconds = true;
    m->delay_seconds = h->delay_secs;
    m->interval_seconds = h->interval_secs;
    m->timeout_seconds = h->timeout_secs;
    m->grace_period_seconds = h->grace_period_secs;
    m->has_consecutive_failures = true;
    m->consecutive_failures = (uint32_t)h->max_consecutive_failures + 1;
}

Mesos__HealthCheck *command_health_check(const struct process *p, struct str script,
                                         const Mesos__CommandInfo *task_command, struct arena *a)
{
    const struct task *t = p->task;
    const struct api_command_task *c = &p->planned->command;
    const struct api_health_check *h = c->health_check;
    if (!h) return NULL;
    Mesos__HealthCheck *m = proto_new(&mesos__health_check__descriptor, a);
    m->has_type = true;
    if (check_runs_command(h)) set_command(m, script, task_command, a);
    if (h->has_arguments) set_arguments(m->command, p, a);

    /* `docker exec` has the variables of the container. These would go to its client, which is root on the host. */
    if (m->command && p->plan->in_docker) m->command->environment = NULL;
    if (h->http) set_http(m, p, task_command, a);
    if (h->tcp) {
        m->type = MESOS__HEALTH_CHECK__TYPE__TCP;
        m->tcp = proto_new(&mesos__health_check__tcpcheck_info__descriptor, a);
        m->tcp->port = port_number(t, c);
    }
    set_times(m, h);
    return m;
}
