#include "mesos/process.h"

#include "mesos/command.h"
#include "mesos/container.h"
#include "mesos/proto.h"
#include "mesos/script_cache.h"
#include "mesos/task_files.h"

#include "core/base/logline.h"
#include "core/launch/size.h"
#include "core/launch/variables.h"
#include "core/store/task.h"

/* The entrypoint, if the job has one, and then the arguments. */
static void set_arguments(Mesos__CommandInfo *m, const struct process *p, struct arena *a)
{
    const struct api_command_task *c = &p->planned->command;
    struct placeholder_values values = task_placeholder_values(p->task, a);
    m->arguments = ARENA_ARRAY(a, char *, (size_t)c->n_entrypoint + c->n_arguments);
    for (uint32_t i = 0; i < c->n_entrypoint; i++)
        m->arguments[m->n_arguments++] = proto_str(placeholders_expand(c->entrypoint[i], &values, a), a);
    for (uint32_t i = 0; i < c->n_arguments; i++)
        m->arguments[m->n_arguments++] = proto_str(placeholders_expand(c->arguments[i], &values, a), a);
}

/* Mesos takes the program as `value` and again as argv[0]. Docker takes it as a parameter. */
static void replace_entrypoint(Mesos__TaskInfo *info, const struct process *p, struct arena *a)
{
    Mesos__CommandInfo *m = info->command;
    if (!m->n_arguments) return;
    if (p->plan->in_docker) {
        container_add_parameter(info->container, STR("entrypoint"), str_c(m->arguments[0]), a);
        m->arguments++;
        m->n_arguments--;
    } else {
        m->value = m->arguments[0];
    }
}

/* As parameters they reach the container without entering the environment of a root process on the host. */
static void give_variables_to_docker(Mesos__ContainerInfo *container, const struct process *p, struct arena *a)
{
    struct placeholder_values values = task_placeholder_values(p->task, a);
    struct variable_list own = variables_public(p->planned, &values, a);
    for (uint32_t i = 0; i < own.n; i++) {
        struct str pair = arena_strf(a, "%.*s=%.*s", STR_ARG(own.v[i].name), STR_ARG(own.v[i].value));
        container_add_parameter(container, STR("env"), pair, a);
    }
    if (p->plan->has_secrets_file) container_add_parameter(container, STR("env-file"), STR(DOCKER_SECRETS_FILE), a);
}

/* For `docker.init`. A command has our script as its init; an entrypoint gets Docker's. */
static void choose_docker_init(Mesos__ContainerInfo *container, const struct api_command_task *c, struct arena *a)
{
    bool needs_dockers = c->docker_init && !c->command.p;
    container_add_parameter(container, STR("init"), str_c(needs_dockers ? "true" : "false"), a);
}

void process_choose_docker_signal(Mesos__ContainerInfo *container, const struct launch_plan *plan, struct arena *a)
{
    if (!plan->in_docker || !plan->stop_signal) return;
    container_add_parameter(container, STR("stop-signal"), str_c(plan->stop_signal->name), a);
}

/* Unset unless the process has a command check. */
static struct str check_script(const struct process *p, struct arena *a)
{
    const struct api_health_check *check = p->planned->command.health_check;
    if (!check_runs_command(check)) return (struct str){ 0 };
    if (!p->plan->check_is_root || p->policy->allow_root) return fitting_check_script(p->plan, p->planned, a);

    /* The job was stored while the flag admitted it. Without any check, it would never become healthy. */
    logline(LOG_WARN, "health-check-disabled", "task=%s reason=command-check-with-image", log_value(p->task->id).text);
    return STR("exit 0");
}

void process_describe(Mesos__TaskInfo *info, const struct process *p, struct arena *a)
{
    const struct api_command_task *c = &p->planned->command;
    Mesos__CommandInfo *m = info->command = proto_new(&mesos__command_info__descriptor, a);

    /* A command that names no user runs as the user of the framework, which is root. Under Docker, this user only
     * fetches and owns the sandbox. */
    if (!p->policy->as_executor_user && p->plan->owner == OWNER_ROLE) m->user = proto_str(p->plan->task->job->role, a);
    if (p->plan->always_pulls && info->container) container_pull_always(info->container);
    if (p->plan->in_docker && c->has_docker_init) choose_docker_init(info->container, c, a);
    process_choose_docker_signal(info->container, p->plan, a);

    m->has_shell = true;
    m->shell = c->command.p != NULL;
    if (m->shell) {
        m->value = (char *)script_cache_get(p, a).p;
    } else {
        set_arguments(m, p, a);
        if (c->has_entrypoint) replace_entrypoint(info, p, a);
    }

    m->environment = command_environment(p, a);
    info->kill_policy = command_kill_policy(c, a);
    info->health_check = command_health_check(p, check_script(p, a), m, a);
    if (p->plan->variables == VARIABLES_FROM_DOCKER)
        give_variables_to_docker(info->container, p, a);
    else if (!task_downloads_variables(p->task))
        command_add_secrets(m, p, a);
}
