#include "admin/client/task/remote.h"

#include "core/platform/network/addresses/range.h"
#include "core/launch/script.h"
#include "core/launch/task_members.h"
#include "net/url.h"
#include "scripts.gen.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define THERMOS "AuroraExecutor"
/* The usual folder of agents, for a cluster that clusters.json does not describe. */
#define DEFAULT_ROOT "/var/lib/mesos"
#define PACKAGE_ROOT "/var/lib/aurora-mesos/agent" /* that of the package aurora-mesos */
#define DEFAULT_RUN "latest"

struct remote_options remote_options;

const struct option remote_option_table[] = {
    VALUE("ssh-user", 'l', "USER", parse_text, &remote_options.user, "log in as this user (default: the role)"),
    VALUE("ssh-options", 0, "OPTIONS", parse_words, &remote_options.ssh, "more options for ssh, separated by spaces"),
    FLAG("executor-sandbox", 0, &remote_options.executor_sandbox, "use the executor's directory"),
    OPTIONS_END,
};

bool parse_words(const char *text, void *to, struct buf *why)
{
    for (const char *p = text + strspn(text, " "); *p; p += strspn(p, " ")) {
        uint32_t n = (uint32_t)strcspn(p, " ");
        parse_texts(arena_str(&client.arena, (struct str){ p, n }).p, to, why);
        p += n;
    }
    return true;
}

static const char *scheduler_url; /* of the cluster of the last remote_tasks(); may be NULL */

/* Other users choose roles, and agents their host names. ssh must not read either as an option, nor pass shell syntax
 * to a ProxyCommand. */
static enum status check_address(const struct api_scheduled_task *t)
{
    const char *address = remote_address(t);
    struct str host = str_c(remote_host(t));
    bool ok = *address != '-' && *host.p != '-';
    for (uint32_t i = 0; i < host.n; i++) ok = ok && (isalnum((unsigned char)host.p[i]) || strchr("._-:[]", host.p[i]));
    if (ok) return STATUS_OK;
    return fail(STATUS_PARAMETER, "'%s' is not a valid user and host for ssh.", address);
}

enum status remote_tasks(struct cluster *c, const struct job_key *key, struct tasks *ret)
{
    enum status st = tasks_of_job(c, key, true, true, &client.arena, ret);
    scheduler_url = c->url;
    uint32_t n = 0;
    for (uint32_t i = 0; !st && i < ret->n; i++)
        if (ret->v[i].assigned_task->slave_host.n) ret->v[n++] = ret->v[i];
    for (uint32_t i = 0; !st && i < n; i++) st = check_address(&ret->v[i]);
    if (!st) ret->n = n;
    return st;
}

/* Thermos puts the files of its processes into a folder of their own. The names of the folders of other executors may
 * have any prefix. */
const char *remote_sandbox(const struct cluster *c, const struct api_scheduled_task *t, bool executor_sandbox)
{
    const struct api_executor_config *e = t->assigned_task->task->executor_config;
    bool thermos = !e || str_eq(e->name, STR(THERMOS));
    return textf("%s/slaves/*/frameworks/*/executors/%s%.*s/runs/%s%s", c->slave_root ? c->slave_root : DEFAULT_ROOT,
                 thermos ? "thermos-" : "*", STR_ARG(t->assigned_task->task_id),
                 c->slave_run_directory ? c->slave_run_directory : DEFAULT_RUN,
                 thermos && !executor_sandbox ? "/sandbox" : "");
}

int32_t remote_port(const struct api_scheduled_task *t, struct str name)
{
    const struct api_assigned_task *a = t->assigned_task;
    for (uint32_t i = 0; i < a->n_assigned_ports; i++)
        if (str_eq(a->assigned_ports_keys[i], name)) return a->assigned_ports[i];
    return 0;
}

/* The value of a variable; false if it has none, and stays as it is. */
static bool add_variable(struct buf *out, const struct api_scheduled_task *t, struct str name)
{
    static const char ports[] = "thermos.ports[";
    uint32_t n = sizeof(ports) - 1;
    if (str_eq(name, STR("thermos.task_id"))) {
        buf_add_str(out, t->assigned_task->task_id);
    } else if (str_eq(name, STR("mesos.instance"))) {
        buf_addf(out, "%d", t->assigned_task->instance_id);
    } else {
        bool is_port = name.n > n && memcmp(name.p, ports, n) == 0 && name.p[name.n - 1] == ']';
        int32_t port = is_port ? remote_port(t, (struct str){ name.p + n, name.n - n - 1 }) : 0;
        if (port) buf_addf(out, "%d", port);
        return port != 0;
    }
    return true;
}

static const char *replace_variables(const struct api_scheduled_task *t, const char *command)
{
    struct buf out = { 0 };
    for (const char *p = command; *p; p++) {
        const char *end = p[0] == '{' && p[1] == '{' ? strstr(p, "}}") : NULL;
        if (end && add_variable(&out, t, (struct str){ p + 2, (uint32_t)(end - p) - 2 }))
            p = end + 1;
        else
            buf_addc(&out, *p);
    }
    return buf_take(&out, &client.arena).p;
}

const char *remote_command(const struct cluster *c, const struct api_scheduled_task *t, const char *command)
{
    const char *sandbox = remote_sandbox(c, t, remote_options.executor_sandbox);
    return textf("cd %s || exit;%s", sandbox, replace_variables(t, command));
}

static const struct launch_process *find_process(const struct launch_plan *plan, const char *sidecar)
{
    if (!sidecar) return &plan->processes[0];
    for (uint32_t i = 1; i < plan->n_processes; i++)
        if (str_eq(plan->processes[i].sidecar, str_c(sidecar))) return &plan->processes[i];
    return NULL;
}

enum status remote_container_command(const struct cluster *c, const struct api_scheduled_task *t, const char *sidecar,
                                     const char *command, const char **ret)
{
    struct arena *a = &client.arena;
    struct str id = t->assigned_task->task_id;
    const struct launch_plan *plan = launch_plan_make(t->assigned_task->task, a);
    const struct launch_process *process = find_process(plan, sidecar);
    if (!script_launch_word(plan))
        return fail(STATUS_PARAMETER, "--container does not work for a job with its own executor.");
    if (!process) return fail(STATUS_PARAMETER, "Task %.*s has no sidecar named %s", STR_ARG(id), sidecar);

    struct str words[] = { STR("/bin/sh"), STR("-c"), str_c(replace_variables(t, command ? command : "")) };
    uint32_t n_words = command ? sizeof(words) / sizeof(*words) : 0;

    struct buf out = { 0 };
    add_shell_word(&out, "exec $(test \"$(id -u)\" = 0 || echo sudo) bash -c ",
                   STR(SCRIPT_ENTER_TASK SCRIPT_ENTER_CONTAINER));
    add_shell_word(&out, " aurora ", id);
    add_shell_word(&out, " ", member_task_id(id, process->sidecar, a));
    add_shell_word(&out, " ", str_c(script_launch_word(plan)));
    add_shell_word(&out, " ", script_of_session(plan, process, words, n_words, (struct str){ 0 }, a));
    if (c->slave_root)
        add_shell_word(&out, " ", str_c(c->slave_root));
    else
        buf_adds(&out, " " PACKAGE_ROOT " " DEFAULT_ROOT);
    *ret = buf_take(&out, a).p;
    return STATUS_OK;
}

const char *remote_host(const struct api_scheduled_task *t)
{
    /* The agent of one server is named 127.0.0.1, which on another machine is not the server. */
    struct str host = t->assigned_task->slave_host;
    struct url_server scheduler;
    if (!host_is_loopback(host) || !url_read_server(str_c(scheduler_url), &scheduler))
        return arena_str(&client.arena, host).p;
    bool is_here = host_is_loopback(scheduler.host) || str_eq(scheduler.host, STR("localhost")) ||
                   str_eq(scheduler.host, STR("::1"));
    return arena_str(&client.arena, is_here ? host : scheduler.host).p;
}

const char *remote_address(const struct api_scheduled_task *t)
{
    const struct api_assigned_task *a = t->assigned_task;
    const char *role = a->task->job ? a->task->job->role.p : "";
    return textf("%s@%s", remote_options.user ? remote_options.user : role, remote_host(t));
}

enum status remote_exec(const struct texts *args)
{
    fflush(stdout);
    execvp(args->v[0], (char *const *)(uintptr_t)args->v);
    return fail(STATUS_CRASH, "%s: %s", args->v[0], strerror(errno));
}
