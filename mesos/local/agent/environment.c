#include "mesos/local/agent/environment.h"

#include "mesos/local/agent/container/container_options.h"

static void set_all(struct words *e, const Mesos__Environment *own)
{
    for (size_t i = 0; own && i < own->n_variables; i++)
        if (own->variables[i]->value) words_set_variable(e, own->variables[i]->name, own->variables[i]->value);
}

/* As Mesos's default resolver, which knows only secrets that carry their value. */
static void set_secrets(struct words *e, const Mesos__Environment *own)
{
    for (size_t i = 0; own && i < own->n_variables; i++) {
        const Mesos__Secret *secret = own->variables[i]->secret;
        if (!secret || !secret->value) continue;
        struct buf value = { 0 };
        buf_add(&value, secret->value->data.data, secret->value->data.len);
        words_set_variable(e, own->variables[i]->name, buf_cstr(&value));
        buf_release(&value);
    }
}

/* The Docker containerizer sets few variables, and secret ones arrive empty. */
static char **docker_environment(const Mesos__Environment *own, const char *sandbox)
{
    struct words e = { 0 };
    words_addf(&e, "MESOS_CONTAINER_NAME=mesos-%s", strrchr(sandbox, '/') + 1);
    words_set_variable(&e, "MESOS_SANDBOX", SANDBOX_IN_IMAGE);
    for (size_t i = 0; own && i < own->n_variables; i++)
        words_set_variable(&e, own->variables[i]->name, own->variables[i]->value ? own->variables[i]->value : "");
    return e.v;
}

char **environment_new(const struct task *t, const Mesos__TaskInfo *info, const char *sandbox)
{
    if (task_info_is_docker(info)) return docker_environment(info->command->environment, sandbox);
    struct words e = { 0 };
    char agent[UPID_TEXT_MAX];
    task_agent_pid(t, agent);
    if (!task_info_image(info)) words_set_variable(&e, "PATH", ENVIRONMENT_PATH);
    words_set_variable(&e, "LIBPROCESS_PORT", "0");
    words_set_variable(&e, "MESOS_FRAMEWORK_ID", task_framework_id(t));
    words_set_variable(&e, "MESOS_EXECUTOR_ID", task_executor_id(t));
    words_set_variable(&e, "MESOS_DIRECTORY", sandbox);
    words_set_variable(&e, "MESOS_SANDBOX", task_info_image(info) ? SANDBOX_IN_IMAGE : sandbox);
    words_set_variable(&e, "MESOS_SLAVE_ID", task_agent_id(t));
    words_set_variable(&e, "MESOS_SLAVE_PID", agent);
    words_set_variable(&e, "MESOS_AGENT_ENDPOINT", strchr(agent, '@') + 1);
    words_set_variable(&e, "MESOS_CHECKPOINT", "1");
    words_set_variable(&e, "MESOS_HTTP_COMMAND_EXECUTOR", "0");
    words_set_variable(&e, "MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", "5secs");
    words_set_variable(&e, "MESOS_RECOVERY_TIMEOUT", "15mins");
    words_set_variable(&e, "MESOS_SUBSCRIPTION_BACKOFF_MAX", "2secs");
    set_secrets(&e, info->command->environment);
    set_all(&e, info->command->environment);
    words_set_variable(&e, "MESOS_ALLOCATION_ROLE", task_role(t));
    return e.v;
}
