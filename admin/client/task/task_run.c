/* aurora task run */
#include "admin/client/lib/output.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/task/remote.h"
#include "admin/client/verbs.h"
#include "core/base/alloc.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* Any other exit status of ssh is that of the command. */
enum { SSH_FAILED = 255 };

static struct {
    struct job_key key;
    const char *command;
    int threads;
    bool check;
} o = { .threads = 1 };

static const struct option options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCES]", parse_instances_key, &o.key, "the job, or some of its instances"),
    ARGUMENT("COMMAND", parse_text, &o.command, "a shell command"),
    VALUE("threads", 't', "N", parse_count, &o.threads,
          "the number of instances to run it on concurrently (default: 1)"),
    FLAG("check", 0, &o.check, "exit with status 4 if it fails on an instance"),
    GROUP(remote_option_table),
    OPTIONS_END,
};

/* An ssh that runs. */
struct run {
    pid_t pid;
    int output;
    const char *host;
    int32_t instance;
    struct buf line; /* the beginning of one */
};

static void start(struct run *r, const struct cluster *c, const struct api_scheduled_task *t)
{
    int ends[2];
    struct texts args = { 0 };
    static const char *const first[] = { "ssh", "-n", "-q" };
    for (unsigned i = 0; i < 3; i++) texts_add(&args, first[i]);
    for (uint32_t i = 0; i < remote_options.ssh.n; i++) texts_add(&args, remote_options.ssh.v[i]);
    texts_add(&args, remote_address(t));
    texts_add(&args, remote_command(c, t, o.command));
    texts_add(&args, NULL);
    fflush(stdout);
    if (pipe(ends) < 0) abort();
    *r = (struct run){ .pid = fork(),
                       .output = ends[0],
                       .host = t->assigned_task->slave_host.p,
                       .instance = t->assigned_task->instance_id };
    if (r->pid == 0) {
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        close(ends[0]);
        close(ends[1]);
        _exit((int)remote_exec(&args));
    }
    close(ends[1]);
}

static unsigned n_failed;

/* With --json: a line of output, or else the exit status. */
static void print_record(const struct run *r, const char *line, int status)
{
    struct buf out = { 0 };
    buf_addf(&out, "{\"instance\":%d,\"host\":", r->instance);
    json_write_string(&out, str_c(r->host), JSON_PLAIN);
    buf_addf(&out, line ? ",\"line\":" : ",\"exit\":%d", status);
    if (line) json_write_string(&out, str_c(line), JSON_PLAIN);
    buf_addc(&out, '}');
    print_buf(&out);
}

static void print_line(struct run *r)
{
    if (client.json)
        print_record(r, buf_cstr(&r->line), 0);
    else
        printf("%s:  %s\n", r->host, buf_cstr(&r->line));
    buf_reset(&r->line);
}

/* Prints what has come. Returns false at the end. */
static bool read_output(struct run *r)
{
    char data[4096];
    ssize_t n = read(r->output, data, sizeof(data));
    for (ssize_t i = 0; i < n; i++) {
        if (data[i] == '\n')
            print_line(r);
        else
            buf_addc(&r->line, data[i]);
    }
    fflush(stdout);
    return n > 0 || (n < 0 && errno == EINTR);
}

static void end(struct run *r)
{
    int status = 0;
    if (r->line.len) print_line(r);
    buf_release(&r->line);
    close(r->output);
    if (r->pid < 0 || waitpid(r->pid, &status, 0) < 0) status = -1;
    status = WIFEXITED(status) ? WEXITSTATUS(status) : SSH_FAILED;
    n_failed += status != 0;
    if (client.json) print_record(r, NULL, status);
    if (status)
        warn("%s: %s with status %d", r->host, status == SSH_FAILED ? "ssh has failed" : "the command exited", status);
}

/* A pass: waits for output, reads it, and removes those that have ended. */
static uint32_t serve(struct run *v, uint32_t n)
{
    struct pollfd *fds = xcalloc(n, sizeof(*fds));
    uint32_t left = 0;
    for (uint32_t i = 0; i < n; i++) fds[i] = (struct pollfd){ v[i].output, POLLIN, 0 };
    poll(fds, n, -1);
    for (uint32_t i = 0; i < n; i++) {
        if (!fds[i].revents || read_output(&v[i]))
            v[left++] = v[i];
        else
            end(&v[i]);
    }
    free(fds);
    return left;
}

static enum status run(struct cluster *c)
{
    struct tasks tasks;
    terminal_allow_raw_pipes();
    enum status st = remote_tasks(c, &o.key, &tasks);
    if (st) return st;
    if (!tasks.n) warn("No instance is running.");
    uint32_t n = 0, max = (uint32_t)o.threads < tasks.n ? (uint32_t)o.threads : tasks.n;
    struct run *runs = xcalloc(max + 1, sizeof(*runs));
    for (uint32_t next = 0; n || next < tasks.n; n = serve(runs, n))
        while (n < max && next < tasks.n) start(&runs[n++], c, &tasks.v[next++]);
    free(runs);
    return o.check && (n_failed || !tasks.n) ? STATUS_FAILED : STATUS_OK;
}

const struct verb task_run = {
    .name = "run",
    .summary = "Run a command in sandboxes over SSH; 'task exec' needs no SSH",
    .description =
        "Prints the command's output, with the host name before each line. In the command, {{mesos.instance}}, "
        "{{thermos.task_id}} and {{thermos.ports[NAME]}} are replaced. Without --check, the exit status is 0 even if "
        "the command fails. It needs ssh, and slave_root in clusters.json if the work directory of the agents is not "
        "/var/lib/mesos; 'aurora task exec' needs neither.",
    .options = options,
    .run_in = run,
};
