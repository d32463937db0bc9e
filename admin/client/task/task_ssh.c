/* aurora task ssh and scp */
#include "admin/client/task/remote.h"
#include "admin/client/verbs.h"
#include "core/base/text.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

static void add_all(struct texts *args, const struct texts *more)
{
    for (uint32_t i = 0; i < more->n; i++) texts_add(args, more->v[i]);
}

/* ---- ssh ---- */

static struct {
    struct job_key key;
    struct texts tunnels;
    const char *command, *pid_file, *sidecar;
    bool container;
} o;

static const struct option ssh_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCE]", parse_instances_key, &o.key,
             "the instance (default: the first running one)"),
    GROUP(remote_option_table),
    VALUE("command", 'c', "COMMAND", parse_text, &o.command, "run this instead of a shell"),
    FLAG("container", 0, &o.container, "enter the task's container, as its user and with its variables"),
    VALUE("sidecar", 0, "NAME", parse_text, &o.sidecar, "enter the container of this sidecar"),
    VALUE("tunnels", 'L', "PORT:NAME", parse_texts, &o.tunnels,
          "forward a local port to the task's named port; may be repeated. To one server, it logs in as you "
          "and opens no shell"),
    VALUE("pid-file", 'p', "FILE", parse_text, &o.pid_file,
          "write the process id of ssh into this file; -: standard output"),
    OPTIONS_END,
};

static enum status add_tunnel(struct texts *args, const struct api_scheduled_task *t, const char *tunnel)
{
    const char *colon = strchr(tunnel, ':');
    int64_t local;
    if (!colon || !text_parse_i64((struct str){ tunnel, (uint32_t)(colon - tunnel) }, &local))
        return fail(STATUS_PARAMETER, "'%s' does not look like PORT:NAME, such as 8080:http", tunnel);
    int32_t port = remote_port(t, str_c(colon + 1));
    if (!port)
        return fail(STATUS_PARAMETER, "Task %.*s has no port named %s", STR_ARG(t->assigned_task->task_id), colon + 1);
    texts_add(args, "-L");
    texts_add(args, textf("%lld:%.*s:%d", (long long)local, STR_ARG(t->assigned_task->slave_host), port));
    return STATUS_OK;
}

static enum status write_pid(const char *path)
{
    if (strcmp(path, "-") == 0) {
        printf("%d\n", (int)getpid());
        return STATUS_OK;
    }

    FILE *f = fopen(path, "w");
    bool ok = f && fprintf(f, "%d", (int)getpid()) > 0;
    if (f && fclose(f) != 0) ok = false;
    return ok ? STATUS_OK : fail(STATUS_CRASH, "%s: %s", path, strerror(errno));
}

/* Only root can enter a container, so the default login is ssh's own, and not the role. */
static enum status add_container(struct texts *args, const struct cluster *c, const struct api_scheduled_task *t)
{
    const char *command = NULL;
    enum status st = remote_container_command(c, t, o.sidecar, o.command, &command);
    if (st) return st;
    texts_add(args, remote_options.user ? remote_address(t) : remote_host(t));
    texts_add(args, command);
    return STATUS_OK;
}

static enum status ssh(struct cluster *c)
{
    struct tasks tasks;
    struct texts args = { 0 };
    if (o.command && !o.key.has_instances) return fail(STATUS_PARAMETER, "--command requires an INSTANCE.");
    if (o.sidecar) o.container = true;
    if (o.container && remote_options.executor_sandbox)
        return fail(STATUS_PARAMETER, "--executor-sandbox cannot be combined with --container or --sidecar.");
    enum status st = remote_tasks(c, &o.key, &tasks);
    if (!st && !tasks.n) st = fail(STATUS_PARAMETER, "Job %s not found, or the instance is not running.", o.key.text);
    if (st) return st;
    texts_add(&args, "ssh");
    /* Output that is redirected gets no terminal, which would change the bytes of a dump. */
    if (!o.container || (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO))) texts_add(&args, "-t");
    add_all(&args, &remote_options.ssh);
    for (uint32_t i = 0; i < o.tunnels.n && !st; i++) st = add_tunnel(&args, tasks.v, o.tunnels.v[i]);
    if (st) return st;
    bool is_one_server = !str_eq(tasks.v->assigned_task->slave_host, str_c(remote_host(tasks.v)));
    if (o.container) {
        st = add_container(&args, c, tasks.v);
    } else if (o.tunnels.n && !o.command && is_one_server) {
        /* A role has no login there, and no other user may enter its sandbox, so ssh only keeps the tunnels open. */
        texts_add(&args, "-N");
        texts_add(&args, remote_options.user ? remote_address(tasks.v) : remote_host(tasks.v));
    } else {
        texts_add(&args, remote_address(tasks.v));
        texts_add(&args, remote_command(c, tasks.v, o.command ? o.command : "bash"));
    }
    texts_add(&args, NULL);
    if (!st && o.pid_file) st = write_pid(o.pid_file);
    return st ? st : remote_exec(&args);
}

const struct verb task_ssh = {
    .name = "ssh",
    .summary = "Open a shell in the sandbox of an instance",
    .description = "The exit status is that of ssh. It needs a login on the agent, and slave_root in clusters.json if "
                   "the work directory of the agents is not /var/lib/mesos. 'aurora task exec' needs neither, and has "
                   "the task's variables. Where Mesos cannot run that, use --container: it logs in as you instead of "
                   "the role, and needs sudo on the agent.",
    .options = ssh_options,
    .run_in = ssh,
};

/* ---- scp ---- */

static struct {
    struct texts sources, scp;
    const char *to;
    bool executor_sandbox;
} s;

static const struct option scp_options[] = {
    SEVERAL_ARGUMENTS("SOURCE", parse_texts, &s.sources,
                      "source files; a task's files are written CLUSTER/ROLE/ENV/NAME/INSTANCE:PATH"),
    ARGUMENT("DEST", parse_text, &s.to, "the destination, in the same form"),
    VALUE("scp-options", 0, "OPTIONS", parse_words, &s.scp, "more options for scp, separated by spaces"),
    FLAG("executor-sandbox", 0, &s.executor_sandbox, "use the executor's directory"),
    OPTIONS_END,
};

/* Without the slashes at its end. */
static struct str plain_path(const char *path)
{
    struct str p = str_c(*path ? path : ".");
    while (p.n > 1 && p.p[p.n - 1] == '/') p.n--;
    return p;
}

/* Adds a place for scp. Paths of a task begin in its sandbox. */
static enum status add_place(struct texts *args, const char *place)
{
    const char *colon = strchr(place, ':');
    if (!colon) {
        texts_add(args, place);
        return STATUS_OK;
    }
    struct job_key key = { 0 };
    struct cluster *c;
    struct tasks tasks;
    const char *name = arena_str(&client.arena, (struct str){ place, (uint32_t)(colon - place) }).p;
    if (!is_instances_key(name, &key) || key.n_instances != 1)
        return fail(STATUS_PARAMETER, "'%s' does not look like CLUSTER/ROLE/ENV/NAME/INSTANCE", name);
    if (colon[1] == '~') return fail(STATUS_PARAMETER, "'%s': a path of a task cannot begin with '~'.", colon + 1);
    enum status st = cluster_find(key.cluster, &c);
    if (!st) st = remote_tasks(c, &key, &tasks);
    if (!st && !tasks.n) st = fail(STATUS_PARAMETER, "Job or instance %s not found", name);
    if (st) return st;
    struct str path = plain_path(colon + 1);
    const char *folder = *path.p == '/' ? "" : remote_sandbox(c, tasks.v, s.executor_sandbox);
    texts_add(args, textf("%s:%s%s%.*s", remote_address(tasks.v), folder, *folder ? "/" : "", STR_ARG(path)));
    return STATUS_OK;
}

static enum status scp(void)
{
    struct texts args = { 0 };
    enum status st = STATUS_OK;
    texts_add(&args, "scp");
    add_all(&args, &s.scp);
    for (uint32_t i = 0; i < s.sources.n && !st; i++) st = add_place(&args, s.sources.v[i]);
    if (!st) st = add_place(&args, s.to);
    texts_add(&args, NULL);
    return st ? st : remote_exec(&args);
}

const struct verb task_scp = {
    .name = "scp",
    .summary = "Copy files from and to instances",
    .description = "Paths of an instance are relative to its sandbox. The exit status is that of scp.",
    .options = scp_options,
    .run = scp,
};
