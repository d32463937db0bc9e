#include "mesos/local/agent/disk/transfer.h"

#include "mesos/local/agent/container/container.h"
#include "mesos/local/agent/network/gateway.h"
#include "mesos/agent/transfer/program.h"

#include "core/launch/transfer_task.h"

#include "scripts.gen.h"

#include <unistd.h>

static const char *engines_to_try(const struct engine *e)
{
    if (e->program) return e->program;
    if (strcmp(e->wanted, "none") == 0) return "";
    return strcmp(e->wanted, "auto") == 0 ? "docker podman" : e->wanted;
}

/* Tells a dump where its task runs. No process has the id 0. */
static void add_entered_task(const struct run *run, const struct engine *engine, const char *id, struct words *env)
{
    const struct run *entered = runner_runs(run->r);
    while (entered && strcmp(entered->info->task_id->value, id) != 0) entered = entered->next;
    if (entered && entered->container) {
        words_addf(env, "AURORA_TRANSFER_ENGINE=%s", engine->program);
        words_addf(env, "AURORA_TRANSFER_CONTAINER=%s", container_name(entered->container));
        return;
    }
    bool is_alive = entered && run_is_running(entered);
    words_addf(env, "AURORA_TRANSFER_PID=%d", is_alive ? entered->process.pid : 0);
    if (!is_alive) return;

    const struct sandbox *s = &entered->sandbox;
    words_addf(env, "AURORA_TRANSFER_OWNER=%u:%u", s->has_user ? s->uid : geteuid(), s->has_user ? s->gid : getegid());
}

bool transfer_command(const struct run *run, const struct engine *engine, struct words *argv, struct words *env)
{
    if (!str_has_prefix(str_c(run->info->task_id->value), TRANSFER_TASK_PREFIX)) return false;
    const char *script = run->info->command->value, *call = strstr(script, TRANSFER_COMMAND);
    const char *program = engine->own_program;
    if (!call) return false;

    words_release(argv);
    WORDS_ADD(argv, "sh", "-c");
    words_addf(argv, "%.*s%saurora_transfer \"$@\"", (int)(call - script), script, SCRIPT_TRANSFER);
    WORDS_ADD(argv, "sh", program);
    words_addf(argv, "%s/volumes/%u", run->config->work_dir, task_agent_number(run->task));
    WORDS_ADD(argv, engines_to_try(engine));
    words_addf(argv, "%s%s", engine->prefix, run_container_id(run));
    WORDS_ADD(argv, ENGINE_EMPTY_IMAGE);
    gateway_add_program(program, argv);

    /* The engine finds its settings through the variables of mesos-local. */
    for (char **variable = run->env; *variable; variable++) {
        if (str_has_prefix(str_c(*variable), "AURORA_TRANSFER_")) WORDS_ADD(env, *variable);
        if (str_has_prefix(str_c(*variable), TRANSFER_TASK "="))
            add_entered_task(run, engine, *variable + strlen(TRANSFER_TASK "="), env);
    }
    for (char **variable = environ; *variable; variable++) WORDS_ADD(env, *variable);
    if (run->config->fetch_ca) words_addf(env, "AURORA_TRANSFER_CAS=%s", run->config->fetch_ca);
    return true;
}
